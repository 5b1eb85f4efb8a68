#include "synod/actors/replica/runner/runner.hpp"

namespace synod {

void runner::use_machine(const machine_handle& machine) {
  machine_ = &machine;
  counted_work_ = machine.work();
}

void runner::use_worker(std::unique_ptr<worker> thread, machine_tasks::failure_handler on_failure) {
  tasks_.use_worker(std::move(thread), std::move(on_failure));
  if (machine_->traits().storage && clock_)
    write_attempt_.emplace(*clock_, *tracker_);
}

void runner::resume_query_or_background_task(slot_number received_below) {
  if (auto paused = tasks_.paused(); (paused == task::query || paused == task::background) && !tasks_.is_in_blocking_call()) {
    take_time(); // Other actors have run since the pause.
    if (paused == task::query)
      turn_.on_query_resumed();
    else
      turn_.on_background_task_resumed();
    tasks_.resume();
  }
  if (tasks_.paused() != task::query)
    turn_.on_queries_finished(received_below);
}

void runner::enter_batch(bool is_new) {
  auto elapsed = take_time(); // Other actors have run since the last call.
  if (is_new)
    batch_work_ = 0;
  else if (is_paused() && tasks_.has_worker()) // So has the state machine.
    batch_work_ += elapsed;
}

void runner::run_batch(std::function<void()> perform) {
  if (is_paused())
    tasks_.resume();
  else
    tasks_.start(task::batch, std::move(perform));
  if (!is_paused())
    return;
  mark_rare<"replica: a command pauses">();
  count_batch_work();
  turn_.on_batch_paused();
}

void runner::count_batch_work() {
  auto work = take_work();
  turn_.count_batch_work(work);
  batch_work_ += work;
}

std::optional<operation_id> runner::overdue() const {
  auto running = write_attempt_ && tasks_.paused() == task::batch ? tracker_->running() : std::nullopt;
  return running && write_attempt_->is_overdue() ? std::optional{running->id} : std::nullopt;
}

void runner::start_background_task(std::function<void()> blocking, std::function<void()> then) {
  tasks_.start(task::background, [this, blocking = std::move(blocking), then = std::move(then)] {
    call_machine(std::cref(blocking));
    then();
  });
}

void runner::run_last_background_task(std::function<void()> blocking) try {
  start_background_task(std::move(blocking), [] {});
  tasks_.finish();
} catch (...) { // The log has all that a failed commit lacks.
}

/// Returns the state machine's work since the last call.
uint64_t runner::take_work() {
  auto before = std::exchange(counted_work_, machine_->work());
  return counted_work_ != 0 ? counted_work_ - before : take_time();
}

/// Returns the nanoseconds since the last call, or 0 unless `is_timed`.
uint64_t runner::take_time() {
  if (!is_timed())
    return 0;
  auto before = std::exchange(counted_until_, clock_->now());
  return static_cast<uint64_t>(std::chrono::nanoseconds{counted_until_ - before}.count());
}

} // namespace synod
