// The fields of a new batch in addition to its requests.
#pragma once

#include "synod/actors/replica/comparison/comparison_schedule.hpp"
#include "synod/actors/replica/log_clock.hpp"
#include "synod/actors/replica/state/execution.hpp"
#include "synod/actors/replica/version_choice.hpp"
#include "synod/actors/role/events.hpp"

namespace synod {

/// Gives each new batch its log time, its version and its mark for a comparison. Each of the three can need a batch while there
/// are no requests: for a deadline of the state machine, for Raise, and for Compare.
class batch_stamps {
public:
  using time_point = log_clock::time_point;

  struct stamp {
    int64_t time;
    cluster_version version;
    comparison_schedule::mark comparison;
    bool needs_batch; ///< even an empty one
  };

  /// `state` and `schedule` must outlive this object.
  batch_stamps(const replicated_state& state, comparison_schedule& schedule, event_reporter events = {})
    : state_{state}, schedule_{schedule}, events_{events}, versions_{state.newest_version()} {}

  log_clock& clock() { return clock_; }
  version_choice& versions() { return versions_; }

  /// Returns the stamp of the next batch, or `nullopt` until a leader's heartbeat has brought cluster time.
  std::optional<stamp> next(size_t batches_in_flight, bool snapshot_is_near, time_point now) {
    auto time = clock_.read(now);
    if (!time)
      return std::nullopt;
    auto deadline = batches_in_flight == 0 ? state_.machine->next_deadline() : std::nullopt;
    return stamp{*time, versions_.next(state_.version), schedule_.next(snapshot_is_near, now),
                 (deadline && *deadline <= *time) || versions_.is_raising() || schedule_.is_requested()};
  }

  void on_proposed(const stamp& used, time_point now) {
    versions_.forget_raise();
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
    return versions_.raise(version) || ignore("Raise", "this release does not support the version");
  }
  /// Compare: synod-ctl asks for a comparison. Returns true if a batch is needed.
  bool on_request(schema::Compare::Reader compare) {
    return schedule_.request(compare.getAbove()) || ignore("Compare", "a later comparison has already started");
  }

private:
  bool ignore(const char* subject, const char* reason) const {
    events_.ignored(subject, reason);
    return false;
  }

  const replicated_state& state_;
  comparison_schedule& schedule_;
  event_reporter events_;
  log_clock clock_;
  version_choice versions_;
};

} // namespace synod
