// Limits the CPU time that unauthenticated peers may use.
#pragma once

#include <algorithm>
#include <chrono>
#include <ctime>
#include <mutex>

namespace synod {

/// Returns the CPU time that the calling thread has used.
inline std::chrono::nanoseconds thread_time() {
  timespec used{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
  return std::chrono::seconds{used.tv_sec} + std::chrono::nanoseconds{used.tv_nsec};
}

/// A token bucket for measured CPU time: one part in `share` of one CPU, after a burst. Work for a connection is
/// charged at once, and refunded when the connection has proved who it is. So only unauthenticated peers use the budget up. Safe
/// to use from any thread.
class time_budget {
public:
  using clock = std::chrono::steady_clock;

  static constexpr int share = 16;
  static constexpr std::chrono::milliseconds burst{500}; ///< of CPU time
  static constexpr std::chrono::milliseconds max_pause{
    500}; ///< a larger debt is forgiven, so that new clients are not locked out

  void charge(std::chrono::nanoseconds used, clock::time_point now) {
    std::lock_guard guard{mutex_};
    paid_at_ = std::min(std::max(paid_at_, now - burst * share) + used * share, now + max_pause);
  }
  void refund(std::chrono::nanoseconds used, clock::time_point now) { charge(-used, now); }

  /// Returns how long work for unauthenticated peers must pause. The result is zero while the budget lasts.
  clock::duration pause(clock::time_point now) const {
    std::lock_guard guard{mutex_};
    return std::max(paid_at_, now) - now;
  }

private:
  mutable std::mutex mutex_;
  clock::time_point paid_at_ = clock::time_point::min(); // when the charges so far will have been earned
};

} // namespace synod
