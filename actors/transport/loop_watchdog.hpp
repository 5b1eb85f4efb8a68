// Reports a role that blocks the loop.
#pragma once

#include "synod/actors/role/diagnostics/loop_activity.hpp"

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <thread>

namespace synod {

/// Samples the loop's activity from its own thread, so that it can also name a role that never returns. The watchdog counts its
/// own samples instead of time, so that it blames no role for a paused process.
class loop_watchdog {
public:
  static constexpr std::chrono::milliseconds interval{200};

  /// `activity` must outlive this object, and its `warn` must be thread-safe.
  explicit loop_watchdog(loop_activity& activity) : activity_{activity}, thread_{[this] { run(); }} {}
  ~loop_watchdog();

private:
  void run();

  loop_activity& activity_;
  std::mutex mutex_;
  std::condition_variable stopped_;
  bool is_stopped_ = false;
  std::thread thread_;
};

} // namespace synod
