#include "synod/actors/role/hosting/worker.hpp"

#include "synod/actors/role/environment.hpp"
#include "synod/actors/role/running/crash_report.hpp"
#include "synod/actors/role/running/loop_activity.hpp"

#include <pthread.h>

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <thread>

namespace synod {

namespace {

constinit thread_local const std::atomic<bool>* is_own_worker_awaited = nullptr;

class worker_thread final : public worker {
public:
  explicit worker_thread(std::function<void()> on_entered) : on_entered_{std::move(on_entered)} {
    if (auto* loop = loop_activity::current) { // A task fails like its owner, and must not wait for other roles either.
      activity_.role = loop_activity::running_role();
      activity_.warn = loop->warn;
      activity_.fail = loop->fail;
    }
    thread_ = std::thread{[this] { run(); }};
  }

  ~worker_thread() override {
    {
      std::lock_guard guard{mutex_};
      is_stopping_ = true;
    }
    changed_.notify_all();
    thread_.join();
  }

  void start(std::function<void()> task) override {
    task_ = std::move(task);
    resume();
  }

  void resume() override {
    auto guard = give_turn();
    if (!changed_.wait_for(guard, max_wait, [this] { return !has_turn_; })) {
      is_overdue_ = true;
      changed_.wait(guard, [this] { return !has_turn_ || is_outside_; });
      is_overdue_ = false;
      is_paused_ = std::exchange(has_turn_, false);
    }
    if (!is_paused_ && failure_)
      std::rethrow_exception(std::exchange(failure_, nullptr));
  }

  void finish() override {
    is_awaited_ = true;
    auto guard = give_turn();
    changed_.wait(guard, [this] { return !has_turn_; });
    is_awaited_ = false;
    failure_ = nullptr;
  }

  bool is_paused() const override { return is_paused_; }

  void leave() override {
    std::unique_lock guard{mutex_};
    is_outside_ = true;
    if (!is_overdue_)
      return;
    guard.unlock();
    changed_.notify_all();
  }

  void enter() override {
    std::unique_lock guard{mutex_};
    is_outside_ = false;
    if (has_turn_)
      return;
    guard.unlock();
    on_entered_();
    guard.lock();
    changed_.wait(guard, [this] { return has_turn_; });
  }

private:
  std::unique_lock<std::mutex> give_turn() {
    std::unique_lock guard{mutex_};
    is_paused_ = false;
    has_turn_ = true;
    guard.unlock(); // The woken thread would block on the mutex at once.
    changed_.notify_all();
    guard.lock();
    return guard;
  }

  void run() {
    ::pthread_setname_np(::pthread_self(), "state machine");
    loop_activity::current = &activity_;
    const signal_stack for_crashes;
    is_own_worker_awaited = &is_awaited_;
    for (std::unique_lock guard{mutex_};; guard.lock()) {
      changed_.wait(guard, [this] { return has_turn_ || is_stopping_; });
      if (!has_turn_)
        return;
      guard.unlock();
      try {
        std::exchange(task_, nullptr)();
      } catch (...) {
        failure_ = std::current_exception();
      }
      guard.lock();
      has_turn_ = false;
      guard.unlock();
      changed_.notify_all();
    }
  }

  // For the thread that has the turn.
  std::function<void()> task_;
  std::exception_ptr failure_;
  bool is_paused_ = false;

  std::mutex mutex_;
  std::condition_variable changed_;
  bool has_turn_ = false;   // the owner waits
  bool is_outside_ = false; // between `leave` and `enter`
  bool is_overdue_ = false; // the owner waits for the next `leave`
  bool is_stopping_ = false;
  std::atomic<bool> is_awaited_ = false;

  const std::function<void()> on_entered_;
  loop_activity activity_;
  std::thread thread_;
};

} // namespace

std::unique_ptr<worker> worker::make_thread(std::function<void()> on_entered) {
  return std::make_unique<worker_thread>(std::move(on_entered));
}

bool worker::is_awaited() {
  return is_own_worker_awaited && *is_own_worker_awaited;
}

std::unique_ptr<worker> environment::make_worker(std::function<void()> on_entered) {
  return worker::make_thread(std::move(on_entered));
}

} // namespace synod
