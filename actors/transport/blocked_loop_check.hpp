// Reports a role that blocks the loop.
#pragma once

#include "synod/actors/role/running/loop_activity.hpp"
#include "synod/actors/transport/watchdog.hpp"

namespace synod {

/// Samples the loop's activity from the watchdog's thread, so that it can also name a role that never returns.
class blocked_loop_check {
public:
  /// `activity` must outlive this object, and its `warn` must be thread-safe.
  blocked_loop_check(std::shared_ptr<watchdog> owner, loop_activity& activity)
    : activity_{activity}, check_{std::move(owner), [this] { sample(); }} {}

private:
  void sample();

  loop_activity& activity_;
  uint64_t last_turn_ = 0;
  int samples_ = 0; // in which the same turn was still running
  watchdog::check check_;
};

} // namespace synod
