// Leadership transfer away from a node whose replica lags.
#pragma once

#include "synod/messages/configuration.hpp"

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

  /// A replica that is paused in a long command does not lag because of its own proposals, which may fill the window.
  /// `is_behind` is the field of its report.
  void set_local_progress(slot_number below, bool is_paused = false, bool is_behind = false) {
    local_below_ = below;
    is_behind_ = is_behind && !is_paused;
    is_paused_ = is_paused;
    is_loading_ = false;
  }
  /// The node has a replica, which counts as behind until its first report. A replica without any state sends none.
  void await_local_report() { is_behind_ = true; }
  /// A replica that loads a snapshot counts as lagging.
  void set_local_loading() {
    local_below_ = 0;
    is_loading_ = true;
  }
  bool is_local_loading() const { return is_loading_; }
  slot_number local_progress() const { return is_behind_ ? 0 : local_below_; }
  /// Records the progress of the replica on the node of another leader.
  void set_remote_progress(node_id other, slot_number below, time_point now) { others_[other] = {below, now}; }
  void forget(node_id other) { others_.erase(other); }

  /// Restarts the grace period. Call for each proposal, and when the leader becomes active.
  void on_proposal(time_point now) { last_healthy_ = now; }
  /// Returns the connected leader with the most advanced replica, or `nullopt` if a transfer is unnecessary or would not help.
  std::optional<node_id> successor(slot_number decided_below, const node_set& connected, time_point now) {
    if (!is_loading_ && !is_behind_ && (local_below_ == 0 || is_within_window(local_below_ + is_paused_, decided_below)))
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

  bool is_within_window(slot_number performed_below, slot_number decided_below) const {
    return decided_below < performed_below + window_;
  }

  uint64_t window_;
  std::chrono::milliseconds max_report_age_;
  slot_number local_below_ = 0;
  bool is_paused_ = false;
  bool is_loading_ = false;
  bool is_behind_ = false;
  std::map<node_id, progress_report> others_;
  time_point last_healthy_{}; // start of the grace period
};

} // namespace synod
