// Decides when, and in which thread, a replica calls its state machine.
#pragma once

#include "synod/actors/replica/runner/attempts.hpp"
#include "synod/actors/replica/runner/machine_tasks.hpp"
#include "synod/actors/replica/runner/turn.hpp"
#include "synod/actors/role/machine/machine_handle.hpp"

namespace synod {

/// The paper's replica performs a command in one step. A real command may take minutes, block on a disk, or end the process.
/// This class therefore runs batches, queries and background work as *tasks*, of which one runs or is paused at a time
/// (`machine_tasks`). It measures their work, so that they take turns (`turn`), and holds the tracker of the running operation.
///
/// Work is what the state machine counts (`machine_work`), or nanoseconds if it counts nothing.
///
/// The owner of the data that a task uses must call `abandon` before it destroys that data.
class runner {
public:
  using task = machine_tasks::kind;

  // -- setup

  /// Call it again when the handle has another state machine. The handle must stay valid while tasks run.
  void use_machine(const machine_handle& machine);
  /// `clock` must outlive this object. Without a clock, only counted work ends a turn, and no attempt has a limit.
  void use_clock(const caf::actor_clock& clock) { clock_ = &clock; }
  /// Call it before the first task, and before `use_worker`.
  void use_tracker(std::shared_ptr<operation_tracker> tracker) { tracker_ = std::move(tracker); }
  /// See `machine_tasks`.
  void use_worker(std::unique_ptr<worker> thread, machine_tasks::failure_handler on_failure);

  const machine_tasks& tasks() const { return tasks_; }
  const turn& present_turn() const { return turn_; }
  const operation_tracker& tracker() const { return *tracker_; }
  /// Returns whether a task has stopped within a call of the state machine. No other task can start then.
  bool is_paused() const { return tasks_.paused() != task::none; }
  /// Requires `use_clock`.
  caf::actor_clock::time_point now() const { return clock_->now(); }
  /// Returns whether work is measured by that clock.
  bool is_timed() const { return counted_work_ == 0 && clock_; }

  // -- turns; see `turn`

  void begin_turn(std::optional<slot_number> next_batch = std::nullopt) { turn_.begin(next_batch); }
  /// Returns whether work waits for the next turn. `could_read` means that only the turn may keep reads from running.
  bool needs_turn(bool could_read) const {
    auto paused = tasks_.paused();
    return !turn_.allows_batches() || (could_read && !turn_.allows_reads()) || paused == task::query
           || paused == task::background;
  }
  /// Returns false during a blocking call, because the worker reports its end.
  bool yield() { return !tasks_.is_in_blocking_call() && turn_.yield(); }
  std::optional<std::chrono::nanoseconds> on_timer() { return turn_.on_timer(is_timed()); }
  void on_worker_entered() { tasks_.on_entered(); }
  /// Continues a paused query or background task, unless it is in a blocking call.
  void resume_query_or_background_task(slot_number received_below);
  /// Unwinds the paused task, or waits for its blocking call.
  void abandon() { tasks_.abandon(); }

  // -- batches

  /// Call it before any work for a batch in this turn.
  void enter_batch(bool is_new);
  /// Continues the paused batch, or else starts `perform` as a task.
  void run_batch(std::function<void()> perform);
  /// Adds the work since the previous call to the batch and to the turn.
  void count_batch_work();
  void finish_batch(bool took_several_turns) { turn_.on_batch_finished(took_several_turns); }
  /// Returns the work of the present batch, or of the latest one.
  uint64_t batch_work() const { return batch_work_; }

  /// Returns the present operation if it has exceeded the state machine's time, and still runs.
  std::optional<operation_id> overdue() const;
  /// Lets the state machine undo the overdue operation, unless that finishes first.
  void stop_overdue() { write_attempt_->request_stop(); }

  // -- other tasks; they require that no task is paused

  void start_queries(std::function<void()> answer) { tasks_.start(task::query, std::move(answer)); }
  /// Call it before the first operation of a query.
  void enter_query() { take_time(); }
  void count_read_work() { turn_.count_read_work(take_work()); }
  /// Runs `blocking` in the worker, and then `then`. Only the latter may use the replica's other data.
  void start_background_task(std::function<void()> blocking, std::function<void()> then);
  /// Runs a last background task, and waits for it. Ignores its exceptions.
  void run_last_background_task(std::function<void()> blocking);

  // -- within a task

  /// Makes a call of the state machine, which may block if there is a worker.
  template <class Call>
  void call_machine(Call call) const {
    if (tasks_.has_worker())
      tasks_.call(std::ref(call), machine_->traits().storage);
    else
      call();
  }
  operation_tracker& tracker_of_task() { return *tracker_; }
  /// Returns null unless the state is on disk.
  write_attempt* attempt_of_write() { return write_attempt_ ? &*write_attempt_ : nullptr; }
  /// Returns whether a slow query can move to a reader. It then needs a `query_attempt` with `clock()`.
  bool has_readers() const { return machine_->traits().reader_threads > 0 && clock_; }
  const caf::actor_clock& clock() const { return *clock_; }

private:
  uint64_t take_work();
  uint64_t take_time();

  const machine_handle* machine_ = nullptr;
  const caf::actor_clock* clock_ = nullptr;
  std::shared_ptr<operation_tracker> tracker_ = std::make_shared<operation_tracker>(operation_tracker::options{});
  std::optional<write_attempt> write_attempt_;
  turn turn_;
  uint64_t counted_work_ = 0; // the latest result of `machine_work::work`
  caf::actor_clock::time_point counted_until_{};
  uint64_t batch_work_ = 0;
  machine_tasks tasks_; // Comes last, because a paused task refers to the other members.
};

} // namespace synod
