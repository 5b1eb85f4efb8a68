#include "synod/actors/library/future.hpp"

#include "synod/actors/role/loop_activity.hpp"

namespace synod {

void check_may_wait(const char* what) {
  if (loop_activity::current)
    throw std::logic_error{std::string{what}
                           + " would wait in the thread that runs all roles and callbacks; use then(), or call "
                             "it from another thread"};
}

void call_state::complete(reply_value reply, std::exception_ptr why) {
  std::unique_lock guard{mutex_};
  if (std::exchange(is_complete_, true))
    return;
  reply_ = std::move(reply);
  failure_ = std::move(why);
  auto callback = std::exchange(callback_, nullptr);
  guard.unlock();
  completed_.notify_all();
  if (callback)
    callback();
}

bool call_state::wait_for(std::chrono::nanoseconds limit) {
  std::unique_lock guard{mutex_};
  if (is_complete_ || limit.count() <= 0)
    return is_complete_;
  check_may_wait("future::get or future::wait_for");
  return completed_.wait_for(guard, limit, [this] { return is_complete_; });
}

const reply_value& call_state::get() {
  while (!wait_for(no_timeout)) {
  }
  if (failure_)
    std::rethrow_exception(failure_);
  return reply_;
}

void call_state::drop_callback() {
  std::function<void()> dropped; // Destroyed after the lock is released.
  std::lock_guard guard{mutex_};
  dropped.swap(callback_);
}

void call_state::then(std::function<void()> callback) {
  std::unique_lock guard{mutex_};
  if (is_complete_) {
    guard.unlock();
    callback();
  } else if (callback_) {
    callback_ = [first = std::move(callback_), second = std::move(callback)] {
      first();
      second();
    };
  } else {
    callback_ = std::move(callback);
  }
}

} // namespace synod
