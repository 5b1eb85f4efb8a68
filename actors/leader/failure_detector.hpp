// The failure detector of a passive leader.
#pragma once

#include "synod/messages/configuration.hpp"
#include "synod/messages/leadership.capnp.h"

#include <caf/actor_clock.hpp>

#include <chrono>
#include <optional>
#include <random>

namespace synod {

/// Watches the leader with the highest known ballot, and decides when to start an election (PMMC section 3).
///
/// - Each pong of the active leader restarts a timeout with jitter. The timeout grows by half when this leader is preempted,
///   unless that election was planned. It shrinks with each decision, and slowly during time without conflicts.
/// - A lost connection alone starts no election, because it may come back. If all other connected leaders have lost contact,
///   too, they start in the order of their ids: the first one at once, and each further one a ping interval later.
/// - After startup, the watched leader gets 2 s to connect, or up to 10 s while another leader has contact with it.
///   A leader that connects for the first time gets time to answer a ping, because it may be active or know the active leader.
/// - In a partial partition, the best connected leader should lead. A "relay" is a leader that has contact with both this
///   leader and the watched one. This leader asks a relay to lead before starting its own election.
class failure_detector {
public:
  using time_point = caf::actor_clock::time_point;
  using milliseconds = std::chrono::milliseconds;

  struct limits {
    milliseconds ping_interval;
    milliseconds min_timeout;
    milliseconds max_timeout;
  };

  failure_detector(node_id self, limits timing, uint64_t seed);

  /// Starts the timeout. The `first` leader of a cluster times out immediately.
  void start(bool first, time_point now);

  /// Returns the highest known ballot, or `nullopt` if none is known.
  const std::optional<ballot>& watched() const { return watched_; }
  /// Returns whether the watched leader showed activity in the last three ping intervals, and its connection is not lost.
  bool watched_is_alive(time_point now) const;
  milliseconds timeout() const { return timeout_; }

  /// Extends the deadlines after this process was paused, because it could not receive pongs during the pause.
  void on_local_pause(milliseconds length, time_point now);

  bool ping_due(time_point now) const { return now - pinged_ >= limits_.ping_interval; }
  void pinged(time_point now) { pinged_ = now; }

  /// This leader has lost its ballot. Increases the timeout.
  void preempted(ballot by, time_point now);
  /// This leader is already passive. Watches the ballot if it is the highest, and does not increase the timeout.
  void on_higher_ballot(ballot reported, time_point now);
  void on_pong(schema::Pong::Reader pong, const node_set& connected, time_point now);
  void on_decisions(uint64_t count);
  /// Undoes the increase of the timeout that this ballot caused, because its election was planned.
  void on_planned(ballot by);
  /// Shrinks the timeout for time in which a leader was active.
  void on_quiet_time(milliseconds elapsed);
  /// Returns true if the watched leader runs on `node`. The caller should then ping all other leaders.
  bool on_disconnected(node_id node);
  void on_connected(node_id node, time_point now);

  /// Returns whether it is time to ask a relay to lead, or to start an election.
  bool timed_out(time_point now) const;
  /// Returns whether all connected leaders have lost contact with the watched one, and it is this leader's turn.
  bool is_leader_lost(time_point now) const { return early_deadline_ && now >= *early_deadline_; }
  /// Returns a connected relay and gives it a timeout to win, or returns `nullopt` if there is no relay or one was already asked.
  std::optional<node_id> take_relay(const node_set& connected, time_point now);
  /// Returns true once if `node` is the relay while the connection with the watched leader is lost, and forgets that relay.
  bool take_doubted_relay(node_id node);
  /// Returns the round for a new election, which is higher than `last_round` and all known rounds.
  uint64_t next_round(uint64_t last_round);

private:
  void watch(ballot active, time_point now);
  void note_relay(node_id node, time_point now);
  void note_suspicion(node_id node, const node_set& connected, time_point now);
  void clear_suspicion();
  milliseconds jitter();

  node_id self_;
  limits limits_;
  std::minstd_rand random_;

  time_point started_{};
  time_point connect_deadline_{}; // for a watched leader that was never connected
  bool first_ = false;            // may start the first election without waiting for pongs, while it knows of no other ballot
  node_set ever_connected_;
  time_point first_pong_deadline_{}; // for the latest leader that connected for the first time
  std::optional<ballot> watched_;
  time_point last_alive_{}; // start of the running timeout
  milliseconds jittered_timeout_{};
  milliseconds timeout_;
  std::pair<ballot, milliseconds> last_growth_{}; // the ballot that last increased the timeout, and the previous timeout
  time_point pinged_{};

  bool connection_lost_ = false;             // with the watched leader
  node_set suspecting_;                      // leaders that have since reported losing contact, too
  std::optional<time_point> early_deadline_; // set when all connected leaders have reported that

  std::optional<node_id> relay_;
  bool relay_asked_ = false;
};

} // namespace synod
