// How long a node has run, and how long it has lacked a majority or a leader.
#pragma once

#include "synod/actors/node/health/health_probes.hpp"
#include "synod/messages/status.hpp"

namespace synod {

/// Decides when the momentary results of `health_probes` have lasted long enough to be logged, or to be reported as problems.
/// All times are `environment::running_time`, so that a pause of this process does not count as an absence of the others.
class health_history {
public:
  using time_point = health_probes::time_point;

  health_history(const node_description& self, time_point now)
    : needs_leader_{self.has("replica") || self.serves_clients()}, majority_at_{now}, leader_at_{now} {}

  /// Returns whether the caller should log that the majority is lost or back.
  bool note(schema::Health::Reader health, time_point now);

  /// Returns the node's status entries. `answering` is the number of acceptors that have answered a recent probe.
  status_entries describe(schema::Health::Reader health, const configuration& members, size_t answering,
                          std::chrono::milliseconds uptime, time_point now) const;

private:
  bool needs_leader_;
  time_point majority_at_;           // when a majority last answered, or when the process started
  time_point leader_at_;             // likewise for the heartbeats of a leader
  std::optional<bool> has_majority_; // as last logged
};

} // namespace synod
