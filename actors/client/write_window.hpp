// Limits the writes that a client has in flight by the time that they need.
#pragma once

#include <algorithm>
#include <chrono>

namespace synod {

/// Every replica must perform a write that was sent, even if its caller has given up, and all other clients wait meanwhile.
/// A client therefore sends only `max_work` ahead. Further writes wait in the client, where a timeout can still withdraw them.
///
/// The time of new commands is unknown, so a burst starts small (slow start). Quick commands reach 2,048 after two round trips.
/// The time comes from the replica, because a round trip is also long with a slow network or disk.
class write_window {
public:
  using time_point = std::chrono::steady_clock::time_point;

  static constexpr std::chrono::milliseconds max_work{100};
  static constexpr size_t initial_size = 8;
  static constexpr size_t growth = 16;

  /// Returns how many writes may be in flight, at least 1.
  size_t size(size_t in_flight, time_point now) {
    if (in_flight == 0 && now - answered_ > max_work)
      reached_ = initial_size;
    return std::min(reached_, affordable_);
  }

  /// `in_flight` includes the answered writes. `command_time` is the mean of those, or 0 if it is unknown.
  void on_replies(size_t in_flight, std::chrono::microseconds command_time, time_point now) {
    reached_ = std::max(reached_, growth * in_flight);
    affordable_ = command_time.count() > 0 ? std::max<size_t>(1, static_cast<size_t>(max_work / command_time)) : SIZE_MAX;
    answered_ = now;
  }

private:
  size_t reached_ = initial_size; // by the slow start
  size_t affordable_ = SIZE_MAX;
  time_point answered_{};
};

} // namespace synod
