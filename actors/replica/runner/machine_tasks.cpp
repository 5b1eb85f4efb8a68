#include "synod/actors/replica/runner/machine_tasks.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"

#include <utility>

namespace synod {

void machine_tasks::use_worker(std::unique_ptr<worker> thread, failure_handler on_failure) {
  worker_ = std::move(thread);
  on_failure_ = std::move(on_failure);
}

void machine_tasks::start(kind what, std::function<void()> task) {
  check_invariant(paused() == kind::none, "one task", "a task would start while another one is paused");
  kind_ = what;
  ++started_;
  if (!worker_)
    return stack_.start(std::move(task));
  worker_->start(std::move(task));
  is_in_blocking_call_ = worker_->is_paused();
}

void machine_tasks::resume() {
  check_invariant(paused() != kind::none && !is_in_blocking_call_, "one task", "no task can continue");
  if (!worker_)
    return stack_.resume();
  worker_->resume();
  is_in_blocking_call_ = worker_->is_paused();
}

void machine_tasks::abandon() {
  stack_.abandon();
  is_abandoned_ = true;
  finish();
  is_abandoned_ = false;
}

void machine_tasks::finish() {
  if (worker_ && worker_->is_paused())
    worker_->finish();
  is_in_blocking_call_ = false;
}

// The type of an exception does not show whether a disk has caused it, and the state machine may even have caught it.
void machine_tasks::call(const std::function<void()>& blocking, const machine_storage* storage) const {
  std::exception_ptr thrown;
  worker_->leave();
  try {
    blocking();
  } catch (...) {
    thrown = std::current_exception();
  }
  auto failure = storage ? storage->failure() : std::nullopt;
  auto is_recorded = failure && on_failure_(*failure);
  worker_->enter();
  if (is_abandoned_)
    throw fiber::abandoned{};
  if (failure && failure->is_damage)
    throw storage_error{"the database is damaged: " + failure->text + "; the next start fetches the state of another replica"
                          + (is_recorded ? "" : ", unless all have this error"),
                        true};
  if (failure)
    throw storage_error{
      "the database has failed: " + failure->text + "; the next start continues from its last commit"
      + (failure->is_unreadable ? ", or fetches the state of another replica if the file stays unreadable" : "")};
  if (thrown)
    std::rethrow_exception(thrown);
}

void machine_tasks::enter_for(const std::function<void()>& use) const {
  worker_->enter();
  struct leaves {
    worker& thread;
    ~leaves() { thread.leave(); }
  } at_the_end{*worker_};
  use();
}

} // namespace synod
