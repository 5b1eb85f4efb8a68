// Replays and repairs an acceptor's log at startup.
#pragma once

#include "synod/actors/acceptor/log/log_segments.hpp"
#include "synod/actors/role/progress.hpp"

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace synod {

/// The end of a recovered log. All records before it are durable, and no remains of a torn write follow it.
struct log_end {
  record_number sequence = 0; ///< of the last record
  uint64_t first_segment = 1;
  uint64_t segment = 1; ///< the last segment
  size_t segment_bytes = 0;
  size_t offset = 0; ///< of the next record in the last segment
  std::unique_ptr<disk::file> file;
  std::string cut; ///< describes the torn write that was removed; empty if there was none
};

/// Returns whether an invalid record with this header is probably the torn or damaged record `expected`, and not unused space.
/// A torn write may keep only the first half of a header, because a sector can end anywhere in it.
bool resembles_record(const record_header& header, record_number expected);

/// Replays a log, finds its end and repairs it. Use each object once. All functions block.
///
/// Recovery repairs the effects of a crash:
/// - Records after the last sync may be intact, missing or torn, in any combination. They were never acknowledged. The log ends
///   before the first invalid record; the rest is zeroed, synced and reported.
/// - Intact records that may be unsynced are rewritten and synced before the acceptor uses them.
/// - A final segment without its own `SegmentStart` was prepared but not used. It is removed.
/// - Segments before the extent were released. They are removed.
/// - Records with lower numbers after the end are leftovers in a reused segment. They are ignored.
///
/// Recovery refuses a damaged log, with an error that names the file and any offset:
/// - A record is invalid, although a later record states that it was durable.
/// - Data is missing before the last segment, or a segment is shorter than it was created.
/// - The extent file, or a segment within the extent, is missing.
///
/// After a crash, a flipped bit in the last write is indistinguishable from a torn write. After a clean shutdown, the `closed`
/// record removes this ambiguity.
///
/// Bounds: at most `max_scanned_bytes` of apparent records after the end are checksummed. Otherwise a crafted value could prevent
/// the acceptor from starting.
class log_recovery {
public:
  /// Receives all records in order, including segment starts, but not `closed` records.
  using visitor = std::function<void(record_kind, const block_ptr&, const record_position&)>;

  log_recovery(disk& files, log_segments& segments, progress on_progress = {})
    : files_{files}, segments_{segments}, progress_{std::move(on_progress)} {}

  static constexpr uint64_t max_scanned_bytes = uint64_t{4} << 30;

  /// Replays and repairs the log, or creates it if there is none.
  caf::expected<log_end> run(const visitor& visit);

  /// The result of `inspect`. `cut` describes the torn write that `run` would remove.
  struct summary {
    uint64_t first_segment = 0;
    uint64_t last_segment = 0; ///< with records
    record_number records = 0;
    std::string cut;
    size_t end_offset = 0; ///< of the last record, in `last_segment`
  };
  /// Replays the log like `run`, but changes no files.
  caf::expected<summary> inspect(const visitor& visit);

private:
  /// A record boundary.
  struct cursor {
    size_t index = 0; // in numbers_
    size_t offset = 0;
  };

  caf::error replay(const visitor& visit);
  caf::expected<bool> replay_segment(const visitor& visit, size_t index);
  caf::error replay_record(const record_view& found, cursor at, size_t file_bytes, const visitor& visit);
  caf::error find_segments();
  caf::error create_log();
  caf::error scan_tail();
  caf::error scan_tail(size_t index, size_t begin);
  caf::error remove_unused();
  caf::expected<log_end> repair_end();
  caf::error repair(disk::file& last);
  caf::error write_first_record();

  disk& files_;
  log_segments& segments_;
  progress progress_;             // estimated from segment sizes
  std::vector<uint64_t> numbers_; // of the existing segments
  cursor end_;
  record_number sequence_ = 0;
  record_number durable_ = 0;                               // the highest `durable` field so far
  bool closed_ = false;                                     // the last record marks a clean shutdown
  std::deque<std::pair<record_number, size_t>> not_synced_; // number and offset of each record above durable_
  uint64_t scanned_bytes_ = 0;                              // checksummed after the end
  bool has_extent_ = false;                                 // the extent file exists
  log_segments::extent extent_;
  log_end result_;
};

} // namespace synod
