// Finds the replica that answers a gateway's reads fastest.
#pragma once

#include "synod/messages/ballot.hpp"

#include <chrono>
#include <deque>
#include <map>
#include <optional>

namespace synod {

/// Measures how long each replica takes for a probe, which is a read. That time includes the distance to the replica, its
/// distance to a majority, and its lag. A switch costs a new session, so only a clear and lasting difference counts.
///
/// Bounds: `sample_count` durations for each connected replica. A replica gets no further probe until it has answered, or until
/// `retry_pause` has passed.
class replica_latencies {
public:
  using time_point = std::chrono::steady_clock::time_point;

  static constexpr size_t sample_count = 10;
  static constexpr std::chrono::milliseconds min_gain{1};
  static constexpr std::chrono::seconds retry_pause{10};

  /// Call it periodically. Returns whether to send a probe now. The age of an unanswered probe counts as a sample.
  bool start_probe(node_id replica, time_point now);
  void on_answer(node_id replica, time_point now);
  void forget(node_id replica) { replicas_.erase(replica); }
  /// Keeps the probe in flight, whose answer would otherwise pass for a fast answer to the next probe.
  void forget_samples(node_id replica) {
    if (auto found = replicas_.find(replica); found != replicas_.end())
      found->second.samples.clear();
  }

  /// Returns the fastest replica whose slowest sample beats the fastest one of `current` by a quarter and by `min_gain`, or
  /// `nullopt` if there is none.
  std::optional<node_id> faster_than(node_id current) const;

private:
  struct measurements {
    std::optional<time_point> asked; // of the unanswered probe
    std::deque<time_point::duration> samples;

    void add_sample(time_point now);
  };

  std::map<node_id, measurements> replicas_;
};

} // namespace synod
