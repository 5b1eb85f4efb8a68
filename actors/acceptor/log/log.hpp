// The acceptor's write-ahead log.
#pragma once

#include "synod/actors/acceptor/log/recovery.hpp"

#include <deque>
#include <memory>
#include <optional>
#include <vector>

namespace synod {

/// An acceptor's records, durable in the order in which they were appended: segments (segments.hpp) of records (record.hpp),
/// read and mended at a start (recovery.hpp).
///
/// It writes nothing itself: it tells what is to be done at the disk, and is told when that is done. Appends collect while a
/// write is under way; the next write takes all of them, with one sync (group commit). At most one write is under way, and none
/// reaches over the end of a segment: a segment is begun when the one before it is durable, so only the last one may end torn.
/// The segment behind the last one is prepared beforehand, so that a write seldom waits for it. Segments that are not needed any
/// more are released, whole ones, and used again.
///
/// A segment that cannot be made for want of room ends nothing: it is tried again, and meanwhile what there is is used sparingly
/// (`has_room`).
///
/// Bounds: what waits for its write is what was appended and not answered; one segment is prepared ahead, `max_free` wait to be
/// used again.
class write_ahead_log {
public:
  static constexpr uint64_t max_free = 8; ///< segments

  /// Where a record is, or will be.
  struct placed {
    record_number number;
    record_position where;
  };

  /// Opens and replays a log; blocks. What is wrong with it is the error. `files` outlives the log and all its works.
  static caf::expected<std::unique_ptr<write_ahead_log>> open(disk& files, log_segments::options opts,
                                                              const log_recovery::visitor& visit, progress told = {});

  /// What segments that are entered from now on carry on. To be told before the record of it is appended.
  void carry(const log_segments::carried& on) { carried_ = on; }
  /// A record can be added, and will not wait for room on the disk: what becomes of it depends on nothing but the next write.
  /// While the disk is full (`full`), or a segment could not be made, only what goes into segments that are there, and the last
  /// one keeps room for what must not wait behind pvalues: promises, and above all what is collected. At other times always.
  bool has_room(record_kind kind, size_t content_bytes, bool full) const;
  /// Adds a record; it is durable when a write that takes it is done.
  placed append(record_kind kind, const block_ptr& content);

  // Each `next_` function returns what the caller is to submit to the disk; the function after it is called when that is done. A
  // failure other than a full disk ends the log: nothing is tried again.

  /// Returns the appended records, or `nullopt` if there are none, if a write is in flight, or if their segment is not prepared.
  std::optional<disk::records> next_write();
  void written();
  /// Returns the preparation of the next segment, or `nullopt` if it is prepared or in flight.
  std::optional<disk_work> next_segment();
  void segment_prepared();
  /// The disk is full. The segment is prepared again after `try_segment_again`.
  void segment_failed();
  void try_segment_again() { waits_for_room_ = false; }
  /// It has failed, and has not been made since.
  bool lacks_segment() const { return lacks_segment_; }
  /// While the disk is full, fewer segments wait to be used again.
  void be_sparing(bool on) { max_free_ = on ? 1 : max_free; }
  /// Segments before this one hold nothing that is needed, but for what later ones carry on (none: no segment does). The one that
  /// writes go to stays.
  void release_before(std::optional<uint64_t> segment);
  /// Returns the work for that, or `nullopt` if there is none, if it is in flight, or while a segment is prepared.
  std::optional<disk_work> next_release();
  void released();

  /// Writes and syncs all appended records. Blocks.
  caf::error settle();

  /// The highest record that is durable, with all before it.
  record_number durable() const { return durable_; }
  bool writing() const { return writing_until_ > 0; }
  /// Of a segment, as a rule.
  size_t segment_bytes() const { return segments_->segment_bytes(); }
  uint64_t last_segment() const { return last_.number; }
  const std::filesystem::path& directory() const { return segments_->directory(); }
  /// In segments that are not released.
  uint64_t kept_bytes() const { return (last_.number - first_segment_) * segments_->segment_bytes() + offset_; }

  /// Reads durable records back, in their order.
  disk_work read(std::vector<record_position> where, std::shared_ptr<std::vector<block_ptr>> into) const;

  /// Marks an orderly end, behind a write that may be under way. What still waits was told to nobody and is dropped.
  disk::records close();

  /// What the start cut off, in words; empty: nothing was torn.
  const std::string& cut() const { return cut_; }

private:
  using file_ptr = std::shared_ptr<disk::file>;

  struct waiting {
    record_number number;
    record_kind kind;
    block_ptr content;
    record_position where;
  };

  struct segment {
    uint64_t number = 0;
    size_t bytes = 0;
  };

  write_ahead_log(disk& files, std::shared_ptr<const log_segments> segments, log_end end);
  bool is_there(uint64_t segment) const { return segment == open_segment_ || segment == prepared_.number; }
  void enter_next(size_t record);
  placed place(record_kind kind, const block_ptr& content);
  disk::records to_write(std::vector<waiting> batch, record_number durable) const;

  disk& files_;
  std::shared_ptr<const log_segments> segments_;
  std::string cut_;
  size_t closing_bytes_; // kept free at the end of each segment, for a closed record
  log_segments::carried carried_;

  // where the next record goes
  segment last_;
  size_t offset_;
  record_number sequence_;      // of the last record
  std::deque<segment> entered_; // segments with records, no write to them has begun
  std::vector<waiting> waiting_;

  // at the disk
  uint64_t open_segment_; // that writes go to, as of the last one handed over
  file_ptr file_;         // its own
  file_ptr left_;         // of the one before: to be closed by the disk's thread
  size_t written_offset_; // where records end in it, that write's included
  record_number durable_;
  record_number writing_until_ = 0; // 0: no write is under way
  segment prepared_;                // number 0: none
  segment preparing_;
  std::shared_ptr<file_ptr> opened_; // by the last preparation, to append to it
  bool lacks_segment_ = false;       // it could not be made, and
  bool waits_for_room_ = false;      // is not to be tried now
  uint64_t max_free_ = max_free;
  uint64_t first_segment_;        // those before are released, as soon as
  uint64_t released_before_;      // that is durable
  uint64_t releasing_before_ = 0; // is about to be; 0: no release is under way
  uint64_t first_free_;           // the first of those that are released and there
};

} // namespace synod
