// The two deadlines of a leader or candidate.
#pragma once

#include "synod/actors/leader/peer_view.hpp"
#include "synod/actors/role/timing.hpp"

#include <map>
#include <optional>

namespace synod {

/// Judges whether the leader of one ballot is *fit*. An unfit leader continues its work, but others may replace it.
///
/// - Contact: a quorum answers heartbeats within `min-timeout`, and a replica is connected. Heartbeats overtake values and
///   need no disk, so sizes never extend this deadline. Other bytes replace a late answer, for at most `timing::role_silence`.
/// - Progress: the next decision, or the next chunk of a p1b, arrives within a timeout and `timing::allowance` for the bytes in
///   flight. Flow control bounds these bytes. The deadline restarts while every quorum waits for a disk, because no other
///   leader would be faster.
///
/// Moving bytes are no progress, because a trickle would then hold the cluster for ever.
///
/// Bound: one entry for each connected acceptor.
class leader_deadlines {
public:
  using time_point = caf::actor_clock::time_point;

  /// The work that the leader waits for.
  struct task {
    slot_number first_slot; ///< the configurations of [first_slot, end_slot) must answer
    slot_number end_slot;
    std::optional<time_point> since; ///< the latest progress, or `nullopt` if the leader is idle
    timing::milliseconds timeout;
    unsigned doublings = 0; ///< of the timeout and the allowance
    bool is_phase_1 = false;
  };

  explicit leader_deadlines(timing times) : times_{times} {}

  void on_heartbeat_sent(node_id acceptor, time_point now);
  void on_reply(schema::HeartbeatReply::Reader reply);
  /// Bytes have passed to and from `node` since `start`.
  void on_bytes(node_id node, time_point start);
  /// Call when the acceptor connects or disconnects.
  void forget(node_id acceptor) { acceptors_.erase(acceptor); }

  /// Returns the connected acceptors that meet the contact deadline.
  node_set answering(const peer_view& view, time_point now) const;
  /// Call on every tick, because the allowance is for the most bytes that were in flight since the latest progress.
  schema::Fitness assess(const peer_view& view, const task& work, time_point now);

private:
  struct acceptor_state {
    std::optional<time_point> asked_at; // the first heartbeat after the latest reply
    uint64_t p1b_bytes = 0;
    bool waits_for_disk = false;
    time_point bytes_at{};
  };

  bool has_missed_deadline(const peer_view& view, const node_set& answering, const task& work, time_point now);

  timing times_;
  std::map<node_id, acceptor_state> acceptors_;
  time_point progress_at_{};
  time_point deadline_start_{}; // when the leader last lacked contact, or disks last blocked every quorum
  uint64_t max_bytes_ = 0;      // in flight to or from one acceptor, since `progress_at_`
};

} // namespace synod
