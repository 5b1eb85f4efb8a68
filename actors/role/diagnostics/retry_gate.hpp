// Keeps the groups of a process from sharing the blame for a death.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>

namespace synod {

/// Nothing shows which thread has caused a death from outside, such as the kernel's kill for lack of memory. The replicas of a
/// process therefore repeat the operations of a crash one at a time. Other batches wait only briefly, because a sound operation
/// may take minutes. Thread-safe.
class retry_gate {
  struct opener {
    void operator()(retry_gate* gate) const { gate->closed_at_ = never; }
  };

public:
  using time_point = std::chrono::steady_clock::time_point;
  /// The gate is closed while this pointer is set. The gate must outlive it.
  using turn = std::unique_ptr<retry_gate, opener>;

  static constexpr std::chrono::seconds max_delay_of_others{3};

  /// Returns null if another replica has the turn.
  turn try_close(time_point now) {
    auto expected = never;
    return turn{closed_at_.compare_exchange_strong(expected, now) ? this : nullptr};
  }
  /// Returns whether a batch without a repeated operation must wait.
  bool delays_others(time_point now) const { return now < closed_at_.load(std::memory_order_relaxed) + max_delay_of_others; }

private:
  static constexpr time_point never = time_point::min();

  std::atomic<time_point> closed_at_{never};
};

} // namespace synod
