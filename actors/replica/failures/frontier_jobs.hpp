// The disk jobs of a replica's failure agreement.
#pragma once

#include "synod/actors/replica/failures/frontier_files.hpp"
#include "synod/actors/role/environment.hpp"

namespace synod {

/// Runs the blocking functions of `frontier_files` as disk jobs of the replica, and knows which of their results are durable.
/// A job that fails on a full disk has no effect, and the caller repeats it after the next tick. Any other failure stops the
/// node.
///
/// Bounds: one write and one measurement at a time.
class frontier_jobs {
public:
  /// A disk with at most `reserve_bytes` of free space is full.
  frontier_jobs(replica_actor::base& actor, environment& host, const frontier_files::contents& stored, uint64_t reserve_bytes);

  /// Returns true also until the tick after a failure.
  bool is_writing() const { return write_ != write_stage::none; }
  void on_tick() { write_ = write_ == write_stage::failed ? write_stage::none : write_; }
  bool has_stored(const abstentions& all) const { return !is_writing() && stored_revision_ == all.revision(); }
  bool has_note() const { return note_slot_.has_value(); }
  /// Returns whether the stored note could become untrue or outdated in this slot.
  bool must_remove_note_before(slot_number slot) const { return note_slot_ && slot >= *note_slot_; }
  /// Returns why the replica has no page of shared memory, or an empty text.
  std::string why_no_page() const { return files_ && files_->has_lost_page() ? "its file was deleted" : why_no_page_; }

  /// These two functions require `!is_writing()`.
  void store(const abstentions& all);
  void remove_note();
  /// For a clean stop: writes the note, and then removes the page.
  void leave_note(const std::shared_ptr<operation_tracker>& tracker, std::optional<failed_operation> stuck);
  /// Does nothing while a measurement is in progress.
  void measure_disk(std::function<void(bool has_space)> then);

private:
  enum class write_stage { none, in_flight, failed };

  void submit(std::function<caf::error(const frontier_files&)> job, std::function<void()> then);

  replica_actor::base& actor_;
  environment& host_;
  event_reporter events_{host_, "replica"};
  std::optional<frontier_files> files_;
  std::string why_no_page_;
  uint64_t reserve_bytes_;
  std::optional<slot_number> note_slot_; // the stored note must be removed before this slot
  uint64_t stored_revision_;
  write_stage write_ = write_stage::none;
  bool is_measuring_ = false;
};

} // namespace synod
