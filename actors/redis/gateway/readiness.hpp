// Whether a gateway's node is ready, and which node its clients should use.
#pragma once

#include "synod/actors/redis/gateway/master_choice.hpp"
#include "synod/messages/status.hpp"

#include <utility>

namespace synod {

/// Follows the health reports of the gateway's node. If the node was ready and then stays unready, the gateway dismisses its
/// clients once, so that they use another node. It continues to accept connections.
///
/// Bound: that of `master_choice`.
class readiness {
public:
  using time_point = std::chrono::steady_clock::time_point;

  /// A node reports that it is unready after about this time without a majority (`health_probes::lifetime`).
  static constexpr std::chrono::milliseconds time_to_turn_unready{2400};
  static constexpr std::chrono::milliseconds time_of_three_reports{1300};

  /// Clients are dismissed about `patience` after a fault.
  readiness(master_choice choice, std::chrono::milliseconds patience) : masters{std::move(choice)}, patience_{patience} {}

  master_choice masters;

  void start(time_point now) { started_ = now; }
  void shut_down() { is_shutting_down_ = true; }
  /// Returns whether to dismiss the clients now.
  bool on_health(schema::Health::Reader health, time_point now, int64_t wall_clock_ms) {
    auto is_ready = health.getNoReads().size() == 0;
    if (was_paused(now) && ready_at_) // The node needs a moment to turn ready again, and its clients can then continue.
      ready_at_ = now;
    if (was_paused(now) || !is_ready)
      masters.set_unready();
    if (is_ready) {
      masters.set_ready(wall_clock_ms);
      ready_at_ = now;
      stays_unready_ = false;
    }
    reported_at_ = now;
    masters.start_round();
    if (health.getIsStopping() || is_shutting_down_) // The shutdown closes the connections, and lets no command fail.
      return false;
    return ready_at_ && now - *ready_at_ > patience_ - time_to_turn_unready && !std::exchange(stays_unready_, true);
  }

  /// Returns whether the node has just started and may turn ready in a moment.
  bool is_starting(time_point now) const { return !ready_at_ && !is_shutting_down_ && now - started_ < time_of_three_reports; }
  /// Returns whether the clients were dismissed, and the node has not been ready since.
  bool stays_unready() const { return stays_unready_; }
  /// Returns the rank to report to other gateways.
  uint64_t rank(time_point now) const { return was_paused(now) ? 0 : masters.self().rank; }
  time_point started() const { return started_; }

private:
  /// After a pause of this process, the other gateways may have a new master. The old rank would take their clients back.
  bool was_paused(time_point now) const { return now - reported_at_ >= time_to_turn_unready; }

  std::chrono::milliseconds patience_;
  time_point started_{};
  time_point reported_at_{};
  std::optional<time_point> ready_at_; // when the node last reported that it is ready
  bool stays_unready_ = false;
  bool is_shutting_down_ = false;
};

} // namespace synod
