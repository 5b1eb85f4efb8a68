// Whether a gateway's node is ready, and which node its clients should use.
#pragma once

#include "synod/actors/redis/gateway/master_choice.hpp"
#include "synod/messages/status.hpp"

#include <utility>

namespace synod {

/// Follows the health reports of the gateway's node. They are the gateway's only knowledge about the majority.
///
/// Bound: that of `master_choice`.
class readiness {
public:
  using time_point = std::chrono::steady_clock::time_point;

  static constexpr std::chrono::milliseconds startup_time{1300};

  explicit readiness(master_choice choice) : masters{std::move(choice)} {}

  master_choice masters;

  void start(time_point now) { started_ = now; }
  void shut_down() { is_shutting_down_ = true; }
  /// Returns whether `is_cut_off` has changed.
  bool on_health(schema::Health::Reader health) {
    masters.on_health(health);
    was_ready_ |= health.getNoReads().size() == 0;
    return std::exchange(is_cut_off_, health.getIsCutOff()) != health.getIsCutOff();
  }

  /// Returns whether the node has just started and may turn ready in a moment.
  bool is_starting(time_point now) const { return !was_ready_ && !is_shutting_down_ && now - started_ < startup_time; }
  /// Returns whether the node has been ready, and is not shutting down.
  bool is_in_service() const { return was_ready_ && !is_shutting_down_; }
  bool is_cut_off() const { return is_cut_off_; }
  time_point started() const { return started_; }

private:
  time_point started_{};
  bool was_ready_ = false;
  bool is_cut_off_ = false;
  bool is_shutting_down_ = false;
};

} // namespace synod
