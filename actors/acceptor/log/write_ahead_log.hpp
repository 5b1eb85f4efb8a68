// The acceptor's write-ahead log.
#pragma once

#include "synod/actors/acceptor/log/log_recovery.hpp"
#include "synod/actors/role/diagnostics/simulator_hooks.hpp"

#include <deque>
#include <memory>
#include <optional>
#include <vector>

namespace synod {

/// Makes an acceptor's records durable in the order of appending. The log consists of segments (log_segments.hpp) of records
/// (role/records/record.hpp), and is replayed and repaired at startup (log_recovery.hpp).
///
/// Only `open` and `settle` do I/O. Otherwise the log returns disk work, and the caller reports its completion. At most one write
/// is in flight. Records appended meanwhile share the next write and its sync (group commit). A write never crosses a segment
/// boundary, so only the last segment can have a torn end. The next segment is prepared in advance, so that writes rarely wait
/// for it. Segments that are no longer needed are released and reused.
///
/// If the disk is too full for a new segment, the caller retries later. Meanwhile `has_space` rations the existing segments.
///
/// Bounds: the queue holds only truncation records and records whose replies are pending. One segment is prepared ahead, and
/// `max_free` are kept for reuse.
class write_ahead_log {
public:
  static constexpr auto& max_free = shrinkable<"log: free segments", 8, 1>();

  /// The number and position assigned to a record.
  struct appended_record {
    record_number number;
    record_position where;
  };

  /// Opens and replays a log. Returns an error if it is unusable. `files` must outlive the log and its disk work. Blocks.
  static caf::expected<std::unique_ptr<write_ahead_log>> open(disk& files, log_segments::options opts,
                                                              const record_visitor& visit, const progress& on_progress = {});

  /// Returns whether a record can be appended without waiting for disk space. This is always true unless the disk is `full` or a
  /// segment could not be created. Then the record must fit into an existing segment. Pvalues may fill half of the last segment
  /// and promises three quarters. The rest is reserved for truncation records, which free space.
  bool has_space(record_kind kind, size_t content_bytes, bool full) const;
  /// Queues a record. It is durable once `durable()` reaches its number.
  appended_record append(record_kind kind, const block_ptr& content);

  // Each `next_` function returns work to submit to the disk. When the work completes, call the function declared after it. After
  // any failure other than a full disk, the log must not be used again.

  /// Returns the appended records, or `nullopt` if there are none, if a write is in flight, or if their segment is not prepared.
  std::optional<disk::records> next_write();
  void written();
  /// Reports that the write has failed because the disk is full, which happens if the file system copies on write. The write
  /// stays in flight, and no record has space meanwhile.
  void write_failed() { is_write_refused_ = awaits_repetition_ = true; }
  /// Returns the write again, once after each `write_failed`, or else `nullopt`.
  std::optional<disk::records> repeat_write();
  /// Returns the preparation of the next segment, or `nullopt` if it is done, in flight, or waits for `try_segment_again`.
  std::optional<disk_work> next_segment();
  void segment_prepared();
  /// Reports that the preparation failed because the disk is full. It is repeated after `try_segment_again`.
  void segment_failed();
  void try_segment_again() { awaits_retry_ = false; }
  /// Returns whether the last completed preparation or write failed.
  bool lacks_space() const { return lacks_segment_ || is_write_refused_; }
  /// While the disk is full, the log keeps only one free segment for reuse.
  void set_disk_full(bool full) { max_free_ = full ? 1 : max_free; }
  /// Marks the segments before `segment` as unneeded, or all segments for `nullopt`. The segment being written is always kept.
  void release_before(std::optional<uint64_t> segment);
  /// Returns the release of unneeded segments, or `nullopt` if there are none, or if a release or preparation is in flight.
  std::optional<disk_work> next_release();
  void released();
  /// Reports that the release has failed because the disk is full. It is repeated after `try_release_again`.
  void release_failed();
  void try_release_again() { is_release_refused_ = false; }

  /// Writes and syncs all appended records. Blocks.
  caf::error settle();

  /// Returns the number up to which all records are durable.
  record_number durable() const { return durable_.record; }
  /// Returns the summary of all appended records, including damaged and released ones.
  const log_state& state() const { return state_; }
  bool writing() const { return writing_.has_value(); }
  /// Returns the normal segment size. A large record gets a larger segment.
  size_t segment_bytes() const { return segments_->segment_bytes(); }
  uint64_t last_segment() const { return last_.number; }
  const std::filesystem::path& directory() const { return segments_->directory(); }
  /// Returns the approximate size of the segments that are not released.
  uint64_t kept_bytes() const { return (last_.number - first_segment_) * segments_->segment_bytes() + offset_; }

  /// Returns work that reads durable records into `into`, in the order of `where`.
  disk_work read(std::vector<record_position> where, std::shared_ptr<std::vector<block_ptr>> into) const;

  /// Returns work that stores the mark for the records that are durable now.
  disk_work mark() const;

  /// Returns the damage that recovery has found.
  const std::vector<log_damage>& damage() const { return damage_; }
  /// Returns the doubt at the start, which includes damage in released segments, and unreadable records.
  doubt lost() const;
  /// Returns whether records of kept slots were unreadable at the start. Their segments are not released.
  bool lacks_unreadable_records() const { return unreadable_.lost.max_slot >= durable_.state.first_kept; }
  /// Returns work that reads the next of the unreadable blocks. The work fails if it can read the block, because only a restart
  /// replays the records. Requires `lacks_unreadable_records`.
  disk_work retry_unreadable();
  /// Returns a description of the torn write that recovery removed, or an empty string if there was none.
  const std::string& cut() const { return cut_; }

private:
  using file_ptr = std::shared_ptr<disk::file>;

  struct queued_record {
    record_number number;
    record_kind kind;
    block_ptr content;
    record_position where;
    log_state before;
  };

  struct written_batch {
    std::vector<queued_record> records;
    std::vector<record_header> headers;
  };

  struct segment {
    uint64_t number = 0;
    size_t bytes = 0;
  };

  write_ahead_log(disk& files, std::shared_ptr<log_segments> segments, log_end end);
  bool segment_exists(uint64_t segment) const { return segment == open_segment_ || segment == prepared_.number; }
  void enter_next(size_t record);
  appended_record enqueue(record_kind kind, const block_ptr& content);
  disk::records to_write() const;

  disk& files_;
  std::shared_ptr<log_segments> segments_;
  std::string cut_;
  std::vector<log_damage> damage_;
  unreadable_records unreadable_;
  size_t retries_ = 0; // of unreadable blocks

  // where the next record goes
  segment last_;
  size_t offset_;
  record_number sequence_; // of the last record
  log_state state_;
  std::deque<segment> entered_; // segments that have queued records but no write so far
  std::vector<queued_record> queue_;

  // disk state
  uint64_t open_segment_;  // the segment of the latest write
  file_ptr file_;          // of open_segment_
  file_ptr previous_file_; // closed later, in the disk's thread
  log_mark durable_;
  std::optional<log_mark> writing_;      // the last record of the write in flight
  std::shared_ptr<written_batch> batch_; // of that write
  bool is_write_refused_ = false;        // until a repetition succeeds
  bool awaits_repetition_ = false;
  bool is_release_refused_ = false;
  segment prepared_; // number 0 if there is none
  segment preparing_;
  std::shared_ptr<file_ptr> opened_; // the file that the last preparation opened
  bool lacks_segment_ = false;       // the last preparation failed
  bool awaits_retry_ = false;        // no preparation until `try_segment_again`
  uint64_t max_free_ = max_free;
  uint64_t first_segment_;                // earlier segments are unneeded
  uint64_t released_before_;              // earlier segments are durably released
  uint64_t releasing_before_ = 0;         // target of the release in flight, or 0
  uint64_t first_free_;                   // the first released segment whose file still exists
  uint64_t first_undeleted_ = UINT64_MAX; // of a release that is in flight or has failed
};

} // namespace synod
