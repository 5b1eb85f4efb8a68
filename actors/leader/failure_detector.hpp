// The failure detector of a passive leader.
#pragma once

#include "synod/actors/role/timing.hpp"
#include "synod/messages/configuration.hpp"
#include "synod/messages/leadership.capnp.h"

#include <caf/actor_clock.hpp>

#include <chrono>
#include <optional>
#include <random>

namespace synod {

/// Watches the leader with the highest known ballot, and decides when to suspect it (PMMC section 3). A false suspicion is cheap,
/// because the acceptors must agree to an election (`pre_vote`).
///
/// - Each pong in which that leader is fit restarts a timeout with jitter. The timeout grows by half when this leader is
///   preempted in a conflict. It shrinks with each decision, and slowly during time without conflicts.
/// - On a full link, a pong waits for bytes that it cannot overtake. Those bytes restart the timeout too, until a pong arrives or
///   `timing::role_silence` has passed.
/// - After a closed connection, the leaders suspect it in the order of their ids: the first one at once, and each further one a
///   ping interval later.
class failure_detector {
public:
  using time_point = caf::actor_clock::time_point;
  using milliseconds = std::chrono::milliseconds;

  failure_detector(node_id self, timing times, uint64_t seed);

  /// Starts the timeout. The `first` leader of a cluster times out immediately, unless it learns of a ballot.
  void start(bool first, time_point now);

  /// Returns the highest known ballot, or `nullopt` if none is known.
  const std::optional<ballot>& watched() const { return watched_; }
  /// Returns whether the watched leader was fit a moment ago, and its connection is not closed.
  bool watched_is_alive(time_point now) const { return now < alive_until_; }
  /// Returns whether the watched leader's latest pong has reported a lack of progress.
  bool watched_is_stalled() const { return watched_is_stalled_; }
  /// Returns the time since the last contact with a fit leader, or since the start.
  milliseconds silence(time_point now) const { return std::chrono::floor<milliseconds>(now - last_contact_); }
  milliseconds timeout() const { return timeout_; }

  /// This leader has lost its ballot. Increases the timeout.
  void preempted(ballot by, time_point now);
  /// This leader is already passive. Watches the ballot if it is the highest, and does not increase the timeout.
  void on_higher_ballot(ballot reported, time_point now);
  void on_pong(schema::Pong::Reader pong, time_point now);
  /// Bytes have passed to and from `node` since `start`.
  void on_bytes(node_id node, time_point start);
  void on_decisions(uint64_t count);
  /// Undoes the increase of the timeout that this ballot caused, because its election was no conflict.
  void on_planned(ballot by);
  /// Shrinks the timeout for time in which a leader was active.
  void on_quiet_time(milliseconds elapsed);
  /// `connected` holds the nodes of the other leaders that remain connected.
  void on_disconnected(node_id node, const node_set& connected, time_point now);

  bool timed_out(time_point now) const { return now >= deadline_; }
  /// Returns true after a timeout, and when it is this leader's turn after a closed connection.
  bool suspects(time_point now) const { return timed_out(now) || (turn_ && now >= *turn_); }
  /// Returns the round for a new election, which is higher than `last_round` and all known rounds.
  uint64_t next_round(uint64_t last_round) const { return std::max(last_round, watched_ ? watched_->round : 0) + 1; }

private:
  void watch(ballot highest, time_point now);
  void on_contact(ballot highest, time_point now);
  milliseconds jitter();

  node_id self_;
  timing times_;
  std::minstd_rand random_;
  milliseconds timeout_;
  std::pair<ballot, milliseconds> last_growth_{}; // the ballot that last increased the timeout, and the previous timeout

  std::optional<ballot> watched_;
  bool watched_is_stalled_ = false;
  time_point last_contact_{};
  time_point alive_until_{};
  time_point deadline_{};
  time_point max_deadline_{};      // for `on_bytes`
  std::optional<time_point> turn_; // set when the connection with the watched leader closes
};

} // namespace synod
