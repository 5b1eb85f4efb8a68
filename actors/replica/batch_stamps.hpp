// The fields of a new batch in addition to its requests.
#pragma once

#include "synod/actors/replica/comparison/comparison_schedule.hpp"
#include "synod/actors/replica/log_clock.hpp"
#include "synod/actors/replica/state/execution.hpp"
#include "synod/actors/role/events.hpp"

#include <map>

namespace synod {

/// Gives each new batch its log time, its version and its mark for a comparison. Each of the three can need a batch while there
/// are no requests: for a deadline of the state machine, for Raise, and for a comparison.
///
/// A batch has the version in use, with two exceptions. The first batch of a cluster has the newest version that this replica and
/// the connected ones support. The next batch after Raise has the version that the operator asked for. A version never rises by
/// itself, because operators could then never go back to the previous release.
///
/// Bound: one entry for each connected replica.
class batch_stamps {
public:
  using time_point = log_clock::time_point;

  struct stamp {
    int64_t time;
    cluster_version version;
    comparison_schedule::mark comparison;
    bool needs_batch; ///< even an empty one
  };

  /// `state`, `clock` and `schedule` must outlive this object. This release supports the versions up to `newest`.
  batch_stamps(const replicated_state& state, log_clock& clock, comparison_schedule& schedule, cluster_version newest,
               event_reporter events = {})
    : state_{state}, schedule_{schedule}, events_{events}, clock_{clock}, newest_{newest} {}

  /// Stores the newest version that the replica of `node` supports. A version that is not set removes the entry.
  void on_peer(node_id node, cluster_version newest) {
    if (newest.is_set())
      newest_of_peers_[node] = newest;
    else
      newest_of_peers_.erase(node);
  }
  /// Call when the active leader changes. The node repeats its request until it succeeds.
  void forget_raise() { raise_ = {}; }

  /// Returns the stamp of the next batch, or `nullopt` until a leader's heartbeat has brought cluster time.
  std::optional<stamp> next(size_t batches_in_flight, bool snapshot_is_near, time_point now) {
    auto time = clock_.read(now);
    if (!time)
      return std::nullopt;
    auto deadline = batches_in_flight == 0 ? state_.machine.next_deadline() : std::nullopt;
    return stamp{*time, next_version(), schedule_.next(snapshot_is_near, now),
                 (deadline && *deadline <= *time) || raise_.is_set() || schedule_.needs_batch(now)};
  }

  void on_proposed(const stamp& used, time_point now) {
    forget_raise();
    if (used.comparison != comparison_schedule::mark::NONE)
      schedule_.on_proposed(now);
  }

  /// Raise: a node has checked that all replicas of the configuration support the version. Returns true if a batch is needed.
  bool on_request(schema::Raise::Reader raise) {
    auto version = cluster_version::of(raise);
    if (state_.version.includes(version))
      return ignore("Raise", "the version is already in use");
    if (raise.getConfiguration() != state_.members.latest().number())
      return ignore("Raise", "it was checked for another configuration");
    if (!newest_.includes(version))
      return ignore("Raise", "this release does not support the version");
    raise_ = version;
    return true;
  }
  /// Compare: synod-ctl asks for a comparison. Returns true if a batch is needed.
  bool on_request(schema::Compare::Reader compare) {
    return schedule_.request(compare.getAbove()) || ignore("Compare", "a later comparison has already started");
  }

private:
  cluster_version next_version() const {
    if (state_.version.is_set())
      return cluster_version::higher(state_.version, raise_);
    auto common = newest_;
    for (auto& [node, newest] : newest_of_peers_)
      common = cluster_version::lower(common, newest);
    return common;
  }

  bool ignore(const char* subject, const char* reason) const {
    events_.ignored(subject, reason);
    return false;
  }

  const replicated_state& state_;
  comparison_schedule& schedule_;
  event_reporter events_;
  log_clock& clock_;
  cluster_version newest_;
  cluster_version raise_;
  std::map<node_id, cluster_version> newest_of_peers_;
};

} // namespace synod
