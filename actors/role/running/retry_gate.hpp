// Keeps the groups of a process from sharing the blame for a death.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>

namespace synod {

/// Nothing shows which thread has caused a death from outside, such as the kernel's kill for lack of memory. The replicas of a
/// process therefore repeat the operations of a crash one at a time. Other batches normally wait only briefly, because a sound
/// operation may take minutes. A death after that proves nothing, so the next turn is exclusive. Thread-safe.
class retry_gate {
  struct opener {
    void operator()(retry_gate* gate) const {
      std::lock_guard guard{gate->mutex_};
      gate->on_shared_ = nullptr;
      gate->is_closed_ = false;
    }
  };

public:
  using time_point = std::chrono::steady_clock::time_point;
  /// The gate is closed while this pointer is set. The gate must outlive it.
  using turn = std::unique_ptr<retry_gate, opener>;

  static constexpr std::chrono::seconds max_delay_of_others{3};

  bool is_closed() const { return is_closed_.load(std::memory_order_relaxed); }
  /// Returns null if another replica has the turn. `on_shared` runs in any thread, before another batch starts during the turn.
  turn try_close(time_point now, bool is_exclusive, std::function<void()> on_shared) {
    std::lock_guard guard{mutex_};
    if (is_closed_.exchange(true))
      return nullptr;
    shared_from_ = is_exclusive ? time_point::max() : now + max_delay_of_others;
    on_shared_ = std::move(on_shared);
    return turn{this};
  }
  /// Returns whether a batch without a repeated operation may start.
  bool admits_other(time_point now) {
    std::lock_guard guard{mutex_};
    if (is_closed_ && now < shared_from_)
      return false;
    if (on_shared_)
      on_shared_();
    return true;
  }

private:
  std::mutex mutex_;
  std::atomic<bool> is_closed_{false};
  time_point shared_from_{};
  std::function<void()> on_shared_;
};

} // namespace synod
