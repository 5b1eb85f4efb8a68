// The calls of a blocking state machine that are neither commands nor queries.
#pragma once

#include "synod/actors/replica/snapshots/state_directory.hpp"
#include "synod/actors/role/environment.hpp"

namespace synod {

/// Returns the entries of `state_machine::describe`. An exception becomes a problem, or one scraper would stop all replicas.
status_entries description_of(const state_machine& machine);

/// The replica's thread never calls a state machine that may block. Its commits, the steps of its snapshots and its `describe`
/// are therefore *background tasks*, which the worker runs between batches and queries. This class keeps their results for the
/// replica. It does nothing if the state machine does not block.
///
/// Bound: `max_step_bytes` and two chunks of a snapshot.
class background_tasks {
public:
  using time_point = caf::actor_clock::time_point;

  /// The queries that wait for a reader (`machine_storage::open_reader`). No task is paused during these calls.
  class readers {
  public:
    using time_point = background_tasks::time_point;

    /// Returns whether a query could start now. `must_be_alone`: overlapping readers would keep the database from freeing space.
    virtual bool is_due(bool must_be_alone) = 0;
    /// Returns the slot_out that a commit needs for that query. Requires `is_due`.
    virtual slot_number needed_slot_out() = 0;
    /// Starts the task that opens its reader. The latest commit has the needed slots.
    virtual void open_next(const stored_commit& latest, time_point now) = 0;
    /// Starts the query, if that task has ended since the last call.
    virtual void launch_opened() = 0;

  protected:
    ~readers() = default;
  };

  /// `state` and `running` must outlive this object. A state on disk needs `directory`. See `commit_schedule` for `after_bytes`.
  background_tasks(execution& state, runner& running, std::optional<state_directory> directory, uint64_t after_bytes)
    : execution_{state}, runner_{running}, directory_{std::move(directory)}, commits_{after_bytes} {}

  /// Runs the background tasks that are due, until one pauses. Call it before each batch, and periodically.
  void run(time_point now);
  /// Ends the use of the state machine, and waits for that. Requires that no task is paused.
  void stop(bool should_commit);

  // -- commits

  /// `waiting` must stay valid while `run` is called.
  void commit_for(readers& waiting) { readers_ = &waiting; }
  bool has_storage() const { return has_storage_; }
  const stored_commit& latest_commit() const { return commits_.latest(); }
  /// Call it with the commit of a loaded state, or with none when the state is dropped.
  void on_loaded(const stored_commit& commit) { commits_.on_committed(commit); }
  /// Returns the retention points for a commit of the present state.
  retention_points prepare_commit() const;
  /// See `commit_schedule` for these two functions.
  void performed(uint64_t bytes, uint64_t work) { commits_.performed(bytes, work); }
  void want_point(slot_number slot_out) { commits_.want_point(slot_out); }

  // -- snapshots

  /// Returns the slot_out of a snapshot that would start now. While a write is undone, the batch cannot end before all replicas
  /// have reached it, and some may need a snapshot for that. They get the latest commit.
  slot_number snapshot_slot_out() const { return execution_.undone() ? latest_commit().slot_out : execution_.slot_out(); }
  /// Returns a source for that state that never blocks, or null if the state machine's own source can be used.
  std::unique_ptr<snapshot_source> begin_snapshot();
  /// Returns whether `next` of that source may be called.
  bool has_output() const;
  /// Returns whether the state machine's own source still exists.
  bool has_source() const { return has_source_; }

  // -- status

  status_entries description() const { return has_worker() ? description_ : description_of(*execution_.state().machine); }
  void describe(status_entries& to) const;

private:
  struct step;
  class relay;

  static constexpr std::chrono::seconds describe_interval{1};
  /// Writes wait for each commit, so the commits for readers may take a third of the time.
  static constexpr int pause_per_commit_time = 2;
  /// A step that has waited for queries or batches reads more. One chunk for each slow query would make an export take hours.
  static constexpr size_t step_bytes_per_ms = 64u << 10, max_step_bytes = 16u << 20;

  bool has_worker() const { return runner_.tasks().has_worker(); }
  bool has_uncommitted_slots() const { return has_storage_ && commits_.has_changes(execution_.slot_out()); }
  bool start_next(time_point now);
  stored_commit commit(const retention_points& points);
  void start_commit(time_point now);
  void start_step(time_point::duration waited);
  void start_describing();

  execution& execution_;
  runner& runner_;
  std::optional<state_directory> directory_;
  bool has_storage_ = execution_.state().machine.traits().storage != nullptr;
  commit_schedule commits_;
  uint64_t commit_count_ = 0;
  std::optional<time_point> commit_deadline_;
  readers* readers_ = nullptr;
  time_point next_reader_commit_{};
  std::weak_ptr<step> latest_step_;         // expires when the replica drops the snapshot
  slot_number snapshot_slot_ = 0;           // the slot_out of that snapshot
  bool is_snapshot_new_ = false;            // the state machine has not started it
  bool has_source_ = false;                 // the replica's view of `source_`
  std::unique_ptr<snapshot_source> source_; // for blocking calls only
  status_entries description_;
  time_point next_description_{};
  time_point step_due_since_{};
};

} // namespace synod
