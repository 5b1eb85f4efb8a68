#include "synod/actors/transport/loop_clock.hpp"

#include "synod/actors/role/hosting/step_observer.hpp"

#include <utility>

namespace synod {

// -- setting and cancelling timeouts ------------------------------------------

/// Runs `task` now if called in the loop's thread, and otherwise queues it for the loop.
template <class Do>
void loop_clock::in_loop(Do task) {
  if (in_loop_()) {
    task();
    return wake_when_due();
  }
  {
    std::lock_guard guard{mutex_};
    queued_.emplace_back(std::move(task));
  }
  wake_();
}

void loop_clock::set_ordinary_timeout(time_point when, caf::abstract_actor* owner, caf::atom_value type, uint64_t id) {
  in_loop([=, this, kept = caf::strong_actor_ptr{owner->ctrl()}] { base::set_ordinary_timeout(when, kept->get(), type, id); });
}

void loop_clock::set_request_timeout(time_point when, caf::abstract_actor* owner, caf::message_id id) {
  if (refuse_wait(*owner, id)) // The receiver may be an actor that does not check this itself.
    return;
  in_loop([=, this, kept = caf::strong_actor_ptr{owner->ctrl()}] { base::set_request_timeout(when, kept->get(), id); });
}

void loop_clock::set_multi_timeout(time_point when, caf::abstract_actor* owner, caf::atom_value type, uint64_t id) {
  in_loop([=, this, kept = caf::strong_actor_ptr{owner->ctrl()}] { base::set_multi_timeout(when, kept->get(), type, id); });
}

// Cancellations capture only the id, because the actor may be destroyed before they run.
void loop_clock::cancel_ordinary_timeout(caf::abstract_actor* owner, caf::atom_value type) {
  in_loop([this, which = ordinary_timeout_cancellation{owner->id(), type}] { handle(which); });
}

void loop_clock::cancel_request_timeout(caf::abstract_actor* owner, caf::message_id id) {
  in_loop([this, which = request_timeout_cancellation{owner->id(), id}] { handle(which); });
}

void loop_clock::cancel_timeouts(caf::abstract_actor* owner) {
  in_loop([this, which = timeouts_cancellation{owner->id()}] { handle(which); });
}

void loop_clock::schedule_message(time_point when, caf::strong_actor_ptr to, caf::mailbox_element_ptr content) {
  in_loop([this, when, to = std::move(to), content = std::move(content)]() mutable {
    base::schedule_message(when, std::move(to), std::move(content));
  });
}

void loop_clock::schedule_message(time_point when, caf::group to, caf::strong_actor_ptr from, caf::message content) {
  in_loop([this, when, to = std::move(to), from = std::move(from), content = std::move(content)]() mutable {
    base::schedule_message(when, std::move(to), std::move(from), std::move(content));
  });
}

void loop_clock::cancel_all() {
  in_loop([this] { base::cancel_all(); });
}

// -- expiry -------------------------------------------------------------------

std::chrono::nanoseconds loop_clock::advance() {
  std::vector<loop_task> taken;
  {
    std::lock_guard guard{mutex_};
    taken.swap(queued_);
  }
  for (auto& timeout : taken)
    timeout();
  std::chrono::nanoseconds freeze{0};
  if (auto woken = now(); wakes_at_ <= woken) {
    freeze = freezes_.resume(woken);
    wakes_at_ = time_point::max();
    trigger_expired_timeouts();
  }
  wake_when_due();
  return freeze;
}

/// Only moves the timer to an earlier time. A cancelled deadline therefore causes one harmless wake-up.
void loop_clock::wake_when_due() {
  if (schedule_.empty() || schedule_.begin()->first >= wakes_at_)
    return;
  wakes_at_ = schedule_.begin()->first;
  freezes_.expect(std::max(wakes_at_, now()));
  wake_at_(wakes_at_);
}

void loop_clock::stop() {
  // Destroyed outside the lock: a task may hold the last reference to an actor, which then cancels its timeouts.
  std::vector<loop_task> dropped;
  {
    std::lock_guard guard{mutex_};
    dropped.swap(queued_);
  }
  base::cancel_all();
}

} // namespace synod
