// Reads an acceptor's log, which may be torn or damaged.
#pragma once

#include "synod/actors/acceptor/log/log_segments.hpp"
#include "synod/actors/role/progress.hpp"

#include <functional>
#include <string>
#include <vector>

namespace synod {

/// Receives intact records in order, including segment starts.
using record_visitor = std::function<void(record_kind, const block_ptr&, const record_position&)>;

/// Consecutive records that were durable, and are now invalid or unreadable.
struct log_damage {
  std::string text; ///< names the file, the offset and the records
  doubt lost;
};

/// Records that were durable, and that the disk does not deliver now. They may be intact, so no file stores this doubt.
struct unreadable_records {
  doubt lost;
  uint64_t first_segment = 0;          ///< this segment and the later ones must stay while the doubt lasts
  std::vector<record_position> blocks; ///< whose reads have failed
  caf::error failure;                  ///< of one of those reads
};

struct scanned_log {
  bool has_extent = false;
  std::vector<uint64_t> segments;  ///< the existing ones that are not released
  std::vector<caf::error> missing; ///< files that are missing, shortened or cannot be opened, and `unknown_end`
  caf::error unknown_end;          ///< set if an unreadable block may hold records that follow `last`
  std::vector<log_damage> damage;  ///< includes the unreadable records
  unreadable_records unreadable;
  std::string torn; ///< file and offset of a torn write; empty if there is none

  log_mark last;                    ///< the last record of the log, which may be damaged; its doubt excludes `unreadable`
  std::optional<size_t> end_offset; ///< in the segment of that record; `nullopt` if the record is damaged
  size_t proven_offset = 0;         ///< nothing proves that the records from here to `end_offset` are durable
};

/// Passes every intact record of the log to `visit`. Returns an error if the log belongs to another node or has another format.
/// Changes no files. Blocks.
///
/// A missing record is *damage* if the mark or a later record proves that it was durable. The scan continues after damage. The
/// next intact header, or else the mark, bounds the lost votes. A read error loses only the records in its block.
///
/// Any other missing record is part of a *torn* write, and ends the log. Intact records after it go to `visit_torn`, if that is
/// set. Records with lower numbers are leftovers in a reused segment, and are ignored.
///
/// An unreadable record is never torn, because it may be an acknowledged vote. Unless an intact record follows it and it was
/// durable, nothing bounds such votes, and the log has an `unknown_end`.
///
/// Bounds: the records of one write are held in memory. At most 4 GiB of invalid records are checksummed, because a crafted value
/// could otherwise prevent the acceptor from starting.
caf::expected<scanned_log> scan_log(disk& files, log_segments& segments, const record_visitor& visit,
                                    const progress& reading = {}, const record_visitor& visit_torn = {});

/// Returns an error that names a missing or shortened file of the log in `directory`. Reads only the first records, and leaves
/// other errors to `scan_log`.
caf::error missing_log_file(disk& files, const std::filesystem::path& directory);

/// Returns the log's `unknown_end`, which `is_unreadable`, and leaves other errors to `scan_log`. Reads only the segments from
/// the mark on, unless that fails. Blocks.
caf::error unreadable_log_end(disk& files, log_segments::options of);

} // namespace synod
