// Leadership transfer away from a node whose replica lags.
#pragma once

#include "synod/actors/role/replica_lag.hpp"
#include "synod/actors/role/timing.hpp"
#include "synod/messages/configuration.hpp"

#include <caf/actor_clock.hpp>

#include <chrono>
#include <map>
#include <optional>

namespace synod {

/// Chooses a successor for an active leader whose local replica cannot propose (`can_propose`). Unlike in the paper, the other
/// replicas forward their requests to that replica, so all writes would wait until it has caught up. The replica first gets a
/// grace period of `min-timeout`.
///
/// The same holds for a replica with a full window, even if it has no lag because most other replicas are just as slow. Its
/// successor must be far ahead (`is_far_ahead`).
///
/// The *progress* of a node is the slot_out of its replica, or 0 if it has none that can propose.
class leader_transfer {
public:
  using time_point = caf::actor_clock::time_point;

  struct local_replica {
    slot_number slot_out = 0;
    bool can_propose = false;
    bool is_loading = false;
    uint64_t full_window = 0; ///< WINDOW if the replica lacks that many decided slots, or else 0
  };

  explicit leader_transfer(timing times) : times_{times} {}

  /// Never call this on a node without a replica.
  void set_local_progress(local_replica reported) { local_ = reported; }
  local_replica local() const { return local_.value_or(local_replica{}); }
  bool is_local_loading() const { return local_ && local_->is_loading; }
  slot_number local_progress() const { return local_ && local_->can_propose ? local_->slot_out : 0; }
  /// Records the progress of the replica on the node of another leader.
  void set_remote_progress(node_id other, slot_number below, time_point now) { others_[other] = {below, now}; }
  void forget(node_id other) { others_.erase(other); }

  /// Restarts the grace period. Call for each proposal, and when the leader becomes active.
  void on_proposal(time_point now) { last_healthy_ = now; }
  bool is_grace_over(time_point now) const { return now - last_healthy_ >= times_.min_timeout; }
  /// Returns the connected leader with the most advanced replica, or `nullopt` if a transfer is unnecessary or would not help.
  std::optional<node_id> successor(const node_set& connected, time_point now) {
    if (!local_ || (local_->can_propose && local_->full_window == 0))
      last_healthy_ = now;
    if (!is_grace_over(now))
      return std::nullopt;
    std::optional<node_id> best;
    slot_number performed_below = local_->slot_out;
    for (auto& [node, progress] : others_)
      if (connected.contains(node) && progress_of(node, now) > performed_below) {
        best = node;
        performed_below = progress.below;
      }
    return !local_->can_propose || is_far_ahead(performed_below, local_->slot_out, local_->full_window) ? best : std::nullopt;
  }
  /// Returns the progress that another node has recently reported, or 0.
  slot_number progress_of(node_id other, time_point now) const {
    auto found = others_.find(other);
    return found != others_.end() && now - found->second.when <= 5 * times_.ping_interval ? found->second.below : 0;
  }

private:
  struct progress_report {
    slot_number below;
    time_point when;
  };

  timing times_;
  std::optional<local_replica> local_;
  std::map<node_id, progress_report> others_;
  time_point last_healthy_{}; // start of the grace period
};

} // namespace synod
