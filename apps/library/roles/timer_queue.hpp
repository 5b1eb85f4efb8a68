// The timers of a role.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>

namespace synod {

/// Lets a part of a role use the role's timers.
using delayed_call = std::function<void(std::chrono::nanoseconds delay, std::function<void()> callback)>;

/// Orders callbacks by their deadlines, and equal deadlines by the time of `add`. Unlike CAF's delayed messages, these timers can
/// be cancelled, and do not keep a stopped role in memory. The owner bounds their number.
class timer_queue {
public:
  using time_point = std::chrono::steady_clock::time_point;
  using callback_ptr = std::shared_ptr<const std::function<void()>>; ///< shared, because a callback may cancel its own timer

  /// Returns the timer's id, which is positive. A zero `interval` means a single call.
  uint64_t add(time_point deadline, std::chrono::nanoseconds interval, std::function<void()> callback);
  void cancel(uint64_t id);
  /// Returns the first callback that is due, or null. A periodic timer moves to its first deadline after `now`.
  callback_ptr take(time_point now);
  /// Returns the earliest deadline, or `nullopt` if there is no timer.
  std::optional<time_point> next_deadline() const;
  size_t size() const { return timers_.size(); }

private:
  struct timer {
    time_point deadline;
    std::chrono::nanoseconds interval;
    callback_ptr callback;
  };

  std::map<uint64_t, timer> timers_;
  std::set<std::pair<time_point, uint64_t>> order_;
  uint64_t last_id_ = 0;
};

} // namespace synod
