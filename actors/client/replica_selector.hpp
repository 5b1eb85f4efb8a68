// Chooses the replica that a client uses.
#pragma once

#include "synod/actors/client/client_session.hpp"
#include "synod/actors/client/replica_latencies.hpp"
#include "synod/actors/role/flow/peers.hpp"

#include <map>
#include <set>

namespace synod {

/// Holds the connected replicas and the *current* one, through which a `client_session` sends. The local replica is preferred.
/// Without one, a clearly faster replica is (`replica_latencies`). Replicas that the node's `Health` lists as unusable, slow or
/// stopping are *avoided*, unless all are. The owner, a client actor or a gateway, decides when to switch, because a switch costs
/// only a gateway its session. This class also returns the ack offsets that replicas need for flow control.
///
/// Bound: one entry for each connected replica. `Actor` is the owner's class.
class replica_selector {
public:
  using time_point = client_session::time_point;

  static constexpr uint64_t latency_probe_number = UINT64_MAX - 1; ///< A session uses no such number for a query.

  /// `local_node` is the owner's node, or 0 if no replica is preferred.
  explicit replica_selector(node_id local_node) : local_node_{local_node} {}

  /// Applies a `peer` message about a replica. Returns whether it concerns the current replica, which is then released.
  bool renew(const typed_peer<replica_actor>& change);
  void on_health(message<schema::Health> health) { health_ = std::move(health); }
  /// For an owner without a node, which has no `Health` of its own. Avoids a connected replica until it reconnects.
  void note_stopping(node_id replica) { stopping_.insert(replica); }
  /// Likewise. Avoids a replica that is behind, until the next call.
  void note_lag(node_id replica, bool is_behind) { behind_ = is_behind ? std::optional{replica} : std::nullopt; }

  /// Chooses the local replica if possible, otherwise like `choose_next`. Returns the reason, or null if no replica is connected.
  const char* choose();
  /// Chooses a faster replica than the previous one, or else the next one in the order of node ids. Returns like `choose`.
  const char* choose_next();
  /// Like `choose_next`, but goes from the local replica to that of the leader, which does not pause for its snapshots.
  void choose_after_timeout();
  /// Returns why another replica is better than the current one, or null if none is.
  const char* reason_to_leave() const;
  /// Returns whether there is a reason to leave, and waiting for the replies of the current replica is useless.
  bool must_leave() const;
  /// Returns whether the replica lags or answers late, while another one serves.
  bool is_slow(node_id replica) const;
  bool can_return_to_local() const {
    return current_ && !is_local() && has_local() && !avoids(local_node_) && !(health_ && health_->getLocalReplicaLags());
  }

  /// Returns a cheap read that every state machine answers.
  static message<schema::Query> make_probe(uint64_t number);
  /// Call it periodically. Returns the replicas that get a probe with `latency_probe_number` now.
  std::vector<replica_actor> start_latency_probes(time_point now);
  void on_latency_probe(const caf::strong_actor_ptr& sender, schema::QueryReplies::Reader replies, time_point now);
  /// Call it with the bytes of each value to or from the current replica. A large value delays the probes of any replica.
  void note_transfer(uint64_t bytes);

  /// Returns the current replica, or a null handle if there is none.
  const replica_actor& current() const { return current_; }
  /// Returns the node of the replica that was chosen last, or 0.
  node_id node() const { return node_; }
  bool is_local() const { return node_ == local_node_; }
  bool has_local() const { return connected_.contains(local_node_); }
  /// Returns the number of connected replicas.
  size_t size() const { return connected_.size(); }

  /// Sends the session's waiting requests and queries. Without a current replica they stay in the session.
  template <class Actor>
  void flush(Actor& owner, client_session& session) const {
    if (!current_)
      return;
    auto now = owner.clock().now();
    while (auto request = session.next_request(now))
      owner.send(current_, *request);
    while (auto query = session.next_query(now))
      owner.send(current_, *query);
  }

  /// Records the ack offset of the message that `owner` is handling; 0 means none. Returns it early if many bytes have arrived.
  template <class Actor>
  void note_ack_offset(Actor& owner, uint64_t ack_offset) {
    if (ack_offset == 0)
      return;
    acks_.note(owner.current_sender(), ack_offset);
    if (acks_.urgent())
      send_acks(owner);
  }
  /// Returns the recorded ack offsets to their replicas. Call it periodically.
  template <class Actor>
  void send_acks(Actor& owner) {
    synod::send_acks(owner, acks_, local_node_);
  }

  /// Drops all handles. Call it in `on_exit`.
  void clear() { *this = replica_selector{local_node_}; }

private:
  bool is_useless(node_id replica) const;
  bool avoids(node_id replica) const;
  bool has_healthier() const;
  std::optional<node_id> faster() const;

  node_id local_node_;
  std::map<node_id, replica_actor> connected_;
  replica_actor current_;
  node_id node_ = 0;
  message<schema::Health> health_; // null before the first report
  std::optional<node_id> behind_;
  std::set<node_id> stopping_;
  replica_latencies latencies_;
  pending_acks acks_;
};

} // namespace synod
