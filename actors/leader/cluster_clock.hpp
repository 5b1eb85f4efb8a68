// The cluster time: the median of the acceptors' wall clocks.
#pragma once

#include "synod/messages/configuration.hpp"
#include "synod/messages/leadership.capnp.h"

#include <caf/actor_clock.hpp>

#include <chrono>
#include <map>
#include <optional>

namespace synod {

/// Computes the median of the acceptors' wall clocks, so that a single wrong clock cannot make keys and sessions expire.
/// Readings are stored as offsets from the local steady clock, which never jumps. The active leader computes the median and sends
/// it to the others.
///
/// Wall clock times are milliseconds since 1970. Bound: one reading for each acceptor.
class cluster_clock {
public:
  using time_point = caf::actor_clock::time_point;

  /// `limit` is the tolerance of `check_local_clock`.
  cluster_clock(node_id self, configuration members, std::chrono::milliseconds limit)
    : self_{self}, members_{std::move(members)}, limit_{limit} {}

  /// Older readings are ignored, because the clock may have been corrected since.
  static constexpr std::chrono::seconds max_age{10};
  /// Within this time, the highest offset of a node counts, because its message had the shortest delay.
  static constexpr std::chrono::seconds sample_window{5};

  /// The two middle readings. They are equal if the number of readings is odd.
  struct interval {
    int64_t at_least = 0;
    int64_t at_most = 0;
    bool operator==(const interval&) const = default;
  };

  /// Replaces the configuration, and drops the readings of removed acceptors.
  void reconfigure(configuration members) {
    members_ = std::move(members);
    std::erase_if(readings_, [this](auto& reading) { return !members_.acceptors().contains(reading.first); });
  }

  /// Records the wall clock time at which another node sent a message that no disk or interceptor delays.
  void note(node_id node, int64_t wall_clock_ms, time_point now);

  /// Returns the cluster time, or `nullopt` if there never were readings from a promise quorum. Without a quorum of recent
  /// readings, extrapolates the previous result. `local_ms` is the local wall clock.
  std::optional<interval> median(int64_t local_ms, time_point now);
  /// Stores the cluster time that the active leader reported.
  void set_from_leader(interval reported, time_point now);
  /// Does the same for the field of a ping or pong, unless it is unset or invalid.
  void on_report(schema::ClusterTime::Reader reported, time_point now);

  /// Returns true if the local wall clock has left the tolerance, false if it is back, or `nullopt` if no change is known.
  std::optional<bool> check_local_clock(int64_t local_ms, time_point now);

private:
  struct reading {
    int64_t offset = 0; // from the local steady clock, in milliseconds
    time_point since{};
    time_point received{};
  };
  struct estimate {
    interval offsets;
    time_point when{};
  };

  node_id self_;
  configuration members_;
  std::chrono::milliseconds limit_;
  std::map<node_id, reading> readings_; // of other nodes
  std::optional<estimate> estimate_;
  bool wrong_ = false;
};

void write(const std::optional<cluster_clock::interval>& from, schema::ClusterTime::Builder to);
/// Returns the interval, or `nullopt` if it is unset or invalid.
std::optional<cluster_clock::interval> interval_of(schema::ClusterTime::Reader source);

} // namespace synod
