// Measures for how long a loop could not run.
#pragma once

#include <algorithm>
#include <chrono>

namespace synod {

/// A loop is *frozen* while a timer is overdue by more than `tolerance`. That covers a paused process, a starved thread and a
/// role that blocks. Every role ticks, so the detector needs no timer of its own.
///
/// A freeze counts while it lasts. `now - frozen_time(now)` therefore stands still, and never jumps in either direction,
/// whichever actor runs first afterwards.
class freeze_detector {
public:
  using time_point = std::chrono::steady_clock::time_point;

  static constexpr std::chrono::milliseconds tolerance{20};

  /// Notes that the loop must run at `due`, which must not lie in the past. The earliest time counts.
  void expect(time_point due) { due_ = std::min(due_, due); }
  /// Notes that the loop runs its timers. Returns the length of the freeze that has ended, or 0.
  std::chrono::nanoseconds resume(time_point now) {
    auto length = current(now);
    total_ += length;
    due_ = time_point::max();
    return length;
  }

  /// Returns the total length of all freezes up to `now`.
  std::chrono::nanoseconds frozen_time(time_point now) const { return total_ + current(now); }

private:
  std::chrono::nanoseconds current(time_point now) const { return std::max(now - tolerance, due_) - due_; }

  time_point due_ = time_point::max();
  std::chrono::nanoseconds total_{0};
};

} // namespace synod
