// Leadership transfer away from a node whose replica lags.
#pragma once

#include "synod/messages/configuration.hpp"
#include "synod/messages/replica.capnp.h"

#include <caf/actor_clock.hpp>

#include <chrono>
#include <map>
#include <optional>

namespace synod {

/// Chooses a successor for an active leader whose local replica lags. Unlike in the paper, the other replicas forward their
/// requests to that replica. It proposes only within WINDOW slots of its `slot_out` (R5). If it lags further, all writes would
/// wait until it has caught up. A replica that needs a snapshot lags too, however few slots it lacks: it may not know the version
/// in use, and can free no proposal.
///
/// The progress of a replica is its `slot_out`, or 0 if the node has no replica or the replica is loading, is behind or has not
/// reported.
class leader_transfer {
public:
  using time_point = caf::actor_clock::time_point;

  /// Time for a lagging replica to catch up before leadership is transferred.
  static constexpr std::chrono::milliseconds grace_period{500};

  leader_transfer(uint64_t window, std::chrono::milliseconds ping_interval)
    : window_{window}, max_report_age_{5 * ping_interval} {}

  /// The condition of the replica on this leader's node.
  enum class replica_state {
    performing, ///< lags if it lacks WINDOW slots
    paused,     ///< in a long command; its own proposals may fill the window, which is no lag
    behind,     ///< lags, by its own report or because it has sent none
    loading,    ///< lags until it has loaded a snapshot
  };

  /// Returns the condition that a replica has reported.
  static replica_state state_of(schema::Performed::Reader report) {
    if (report.getIsLoading())
      return replica_state::loading;
    if (report.getIsPaused() && !report.getIsBlocked())
      return replica_state::paused;
    return report.getIsBehind() ? replica_state::behind : replica_state::performing;
  }

  /// Records the local replica's `slot_out`, or 0 if that is unknown. Never call this on a node without a replica.
  void set_local_progress(slot_number below, replica_state state = replica_state::performing) {
    local_below_ = below;
    local_ = state;
  }
  bool is_local_loading() const { return local_ == replica_state::loading; }
  slot_number local_progress() const { return is_local_unable() ? 0 : local_below_; }
  /// Records the progress of the replica on the node of another leader.
  void set_remote_progress(node_id other, slot_number below, time_point now) { others_[other] = {below, now}; }
  void forget(node_id other) { others_.erase(other); }

  /// Restarts the grace period. Call for each proposal, and when the leader becomes active.
  void on_proposal(time_point now) { last_healthy_ = now; }
  /// Returns the connected leader with the most advanced replica, or `nullopt` if a transfer is unnecessary or would not help.
  std::optional<node_id> successor(slot_number decided_below, const node_set& connected, time_point now) {
    auto is_paused = local_ == replica_state::paused;
    if (!is_local_unable() && (local_below_ == 0 || is_within_window(local_below_ + is_paused, decided_below)))
      last_healthy_ = now;
    if (now - last_healthy_ < grace_period)
      return std::nullopt;
    std::optional<node_id> best;
    slot_number performed_below = local_below_;
    for (auto& [node, progress] : others_)
      if (connected.contains(node) && is_ready(node, decided_below, now) && progress.below > performed_below) {
        best = node;
        performed_below = progress.below;
      }
    return best;
  }
  /// Returns whether the node has recently reported a replica that could propose now.
  bool is_ready(node_id other, slot_number decided_below, time_point now) const {
    auto found = others_.find(other);
    return found != others_.end() && now - found->second.when <= max_report_age_ && found->second.below > 0
           && is_within_window(found->second.below, decided_below);
  }

private:
  struct progress_report {
    slot_number below;
    time_point when;
  };

  bool is_local_unable() const { return local_ == replica_state::behind || is_local_loading(); }
  bool is_within_window(slot_number performed_below, slot_number decided_below) const {
    return decided_below < performed_below + window_;
  }

  uint64_t window_;
  std::chrono::milliseconds max_report_age_;
  slot_number local_below_ = 0;
  replica_state local_ = replica_state::performing;
  std::map<node_id, progress_report> others_;
  time_point last_healthy_{}; // start of the grace period
};

} // namespace synod
