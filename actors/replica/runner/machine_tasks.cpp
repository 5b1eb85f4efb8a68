#include "synod/actors/replica/runner/machine_tasks.hpp"

#include <utility>

namespace synod {

void machine_tasks::use_worker(std::unique_ptr<worker> runner, std::function<bool(const std::string&)> on_damage) {
  worker_ = std::move(runner);
  on_damage_ = std::move(on_damage);
}

void machine_tasks::start(kind what, std::function<void()> task) {
  kind_ = what;
  ++started_;
  if (!worker_)
    return stack_.start(std::move(task));
  worker_->start(std::move(task));
  is_blocked_ = worker_->is_paused();
}

void machine_tasks::resume() {
  if (!worker_)
    return stack_.resume();
  worker_->resume();
  is_blocked_ = worker_->is_paused();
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
  is_blocked_ = false;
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
  auto is_replaced = failure && failure->is_damage && on_damage_(failure->text);
  worker_->enter();
  if (is_abandoned_)
    throw fiber::abandoned{};
  if (failure && failure->is_damage)
    throw storage_error{"the database is damaged: " + failure->text + "; the next start fetches the state of another replica"
                          + (is_replaced ? "" : ", unless all have this error"),
                        true};
  if (failure)
    throw storage_error{"the database has failed: " + failure->text + "; the next start continues from its last commit"};
  if (thrown)
    std::rethrow_exception(thrown);
}

void machine_tasks::enter_for(const std::function<void()>& use) const {
  worker_->enter();
  struct leaves {
    worker& runner;
    ~leaves() { runner.leave(); }
  } at_the_end{*worker_};
  use();
}

} // namespace synod
