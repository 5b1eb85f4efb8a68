#include "synod/apps/library/future.hpp"

#include "synod/actors/role/running/loop_activity.hpp"
#include "synod/apps/library/tenure.hpp"

#include <thread>

namespace synod {

namespace {

thread_local tenure* tenure_of_thread = nullptr;

// The loop should report a timeout first, because it knows more exactly whether a write was sent.
constexpr std::chrono::milliseconds loop_grace_time{250};
constexpr std::chrono::nanoseconds max_poll_time = std::chrono::microseconds{50};

std::exception_ptr blocked_loop_error(const std::string& prefix, bool is_unsent_write) {
  auto text = prefix + "the call has timed out while a command or a callback blocks the client's thread; ";
  return is_unsent_write ? std::make_exception_ptr(not_performed{text + "the command was not sent"})
                         : std::make_exception_ptr(outcome_unknown{text + "a write may still be performed"});
}

} // namespace

bool has_tenure_ended() {
  return tenure_of_thread && !tenure_of_thread->is_held();
}

bool is_singleton_thread() {
  return tenure_of_thread != nullptr;
}

void set_tenure_of_thread(tenure* held) {
  tenure_of_thread = held;
}

void check_may_wait(const char* what) {
  if (loop_activity::current)
    throw std::logic_error{std::string{what}
                           + " would wait in the thread that runs all roles and callbacks; use then(), or call "
                             "it from another thread"};
}

void call_state::complete(reply_value&& reply, std::exception_ptr why) {
  std::unique_lock guard{mutex_};
  if (!is_complete_) {
    reply_ = std::move(reply);
    failure_ = std::move(why);
    is_complete_.store(true, std::memory_order_release);
  }
  auto callback = std::exchange(callback_, nullptr);
  guard.unlock();
  completed_.notify_all();
  if (callback)
    callback();
}

wait_status call_state::wait_for(std::chrono::nanoseconds limit) {
  if (is_expected_soon_)
    for (auto end = std::chrono::steady_clock::now() + std::min(limit, max_poll_time); std::chrono::steady_clock::now() < end;) {
      if (is_complete_)
        return wait_status::ready;
      std::this_thread::yield(); // The loop may need this CPU.
    }
  std::unique_lock guard{mutex_};
  while (!is_complete_) {
    if (tenure_of_thread && !tenure_of_thread->grant_wait())
      return wait_status::tenure_ended;
    if (limit.count() <= 0)
      return wait_status::timeout;
    check_may_wait("future::get or future::wait_for");
    auto part = tenure_of_thread ? std::min<std::chrono::nanoseconds>(limit, tenure_poll_interval) : limit;
    auto until = std::min(std::chrono::steady_clock::now() + part - loop_grace_time, deadline_);
    if (completed_.wait_until(guard, until + loop_grace_time, [this] { return is_complete_.load(); }))
      break;
    if (until == deadline_) { // The callback stays for the loop, which completes the call too.
      failure_ = blocked_loop_error(error_prefix(), claim() && is_write_);
      is_complete_ = true;
    }
    limit -= part;
  }
  return wait_status::ready;
}

const reply_value& call_state::get() {
  while (!is_complete_ && wait_for(no_timeout) == wait_status::timeout) {
  }
  if (!is_complete_) // The call continues, because other threads may wait for it too.
    throw outcome_unknown{"the tenure has ended, and the call has no result; a command may still be performed"};
  if (failure_)
    std::rethrow_exception(failure_);
  return reply_;
}

void call_state::drop_callback() {
  std::move_only_function<void()> dropped; // Destroyed after the lock is released.
  std::lock_guard guard{mutex_};
  dropped.swap(callback_);
}

void call_state::then(std::move_only_function<void()> callback) {
  std::unique_lock guard{mutex_};
  if (is_complete_) {
    guard.unlock();
    callback();
  } else if (callback_) {
    callback_ = [first = std::move(callback_), second = std::move(callback)]() mutable {
      first();
      second();
    };
  } else {
    callback_ = std::move(callback);
  }
}

} // namespace synod
