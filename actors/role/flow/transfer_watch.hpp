// Decides whether large values explain why commands wait.
#pragma once

#include "synod/actors/role/timing.hpp"

namespace synod {

/// Large values delay all commands that follow them. A timeout would make clients send them again, so the node stays ready.
/// The grace period lasts for the `timing::allowance` of the bytes in transit, from the latest progress. Commands therefore still
/// time out if a link or a disk hangs.
class transfer_watch {
public:
  using time_point = std::chrono::steady_clock::time_point;

  /// Returns whether so many bytes may need more than a round of probes.
  static bool is_large(uint64_t bytes) { return timing::allowance(bytes) > timing::probe_interval; }

  /// Call it periodically with the bytes in transit. `position` changes whenever a value has reached its destination.
  void update(uint64_t bytes, uint64_t position, time_point now) {
    if (!is_large(bytes_) || bytes < bytes_ || position != position_)
      progress_at_ = now;
    bytes_ = bytes;
    position_ = position;
  }

  bool is_in_grace_period(time_point now) const { return is_large(bytes_) && now - progress_at_ < timing::allowance(bytes_); }

private:
  uint64_t bytes_ = 0;
  uint64_t position_ = 0;
  time_point progress_at_{};
};

} // namespace synod
