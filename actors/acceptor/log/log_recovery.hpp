// Replays and repairs an acceptor's log at startup.
#pragma once

#include "synod/actors/acceptor/log/log_scan.hpp"

#include <memory>

namespace synod {

/// The end of a recovered log. All records before it are durable and marked, and no remains of a torn write follow it.
struct log_end {
  log_mark last;
  uint64_t first_segment = 1;
  size_t offset = 0; ///< of the next record in the last segment
  std::unique_ptr<disk::file> file;
  std::string cut; ///< describes the torn write that was removed; empty if there was none
  std::vector<log_damage> damage;
  unreadable_records unreadable;
};

/// Replays a log (`scan_log`) and prepares it for appending, or creates it if there is none. Returns an error if a file is
/// missing or shortened, or if the end is unreadable. The log is then unchanged. Blocks.
///
/// - A torn write was never acknowledged. Its remains are zeroed.
/// - Intact records that may be unsynced are rewritten and synced before the acceptor uses them.
/// - Damaged records are never overwritten, and their numbers are never used again. The mark stores the doubt about them.
/// - The same holds for unreadable records, but their doubt is not stored, because the next start may find them intact.
/// - Segments that were released, or prepared but not used, are removed.
caf::expected<log_end> recover_log(disk& files, log_segments& segments, const record_visitor& visit, const progress& reading);

} // namespace synod
