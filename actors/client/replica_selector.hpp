// Chooses the replica that a client uses.
#pragma once

#include "synod/actors/client/client_session.hpp"
#include "synod/actors/role/peers.hpp"

#include <map>

namespace synod {

/// Holds the connected replicas and the *current* one, through which a `client_session` sends. Also returns the ack offsets that
/// replicas need for flow control. The owner, a client actor or a gateway, decides when to switch to another replica.
///
/// Bound: one entry for each connected replica. `Actor` is the owner's class.
class replica_selector {
public:
  /// `local_node` is the owner's node, or 0 if no replica is preferred.
  explicit replica_selector(node_id local_node) : local_node_{local_node} {}

  /// Applies a `peer` message about a replica. Returns whether it concerns the current replica, which is then released.
  bool renew(const peer& change) {
    if (change.handle)
      connected_[change.node] = caf::actor_cast<replica_actor>(change.handle);
    else
      connected_.erase(change.node);
    if (!current_ || change.node != node_)
      return false;
    current_ = nullptr;
    return true;
  }

  /// Chooses the local replica if it is connected and `prefers_local` is set. Otherwise chooses the replica after the previous
  /// one, in the order of node ids. Returns false if no replica is connected.
  bool choose(bool prefers_local) {
    if (connected_.empty())
      return false;
    auto chosen = prefers_local && has_local() ? connected_.find(local_node_) : connected_.upper_bound(node_);
    std::tie(node_, current_) = chosen == connected_.end() ? *connected_.begin() : *chosen;
    return true;
  }

  /// Returns the current replica, or a null handle if there is none.
  const replica_actor& current() const { return current_; }
  /// Returns the node of the replica that was chosen last, or 0.
  node_id node() const { return node_; }
  bool is_local() const { return node_ == local_node_; }
  bool has_local() const { return connected_.contains(local_node_); }
  /// Returns the number of connected replicas.
  size_t size() const { return connected_.size(); }
  /// Returns whether `test` holds for the node of any connected replica.
  bool any(auto test) const {
    return std::any_of(connected_.begin(), connected_.end(), [&](auto& entry) { return test(entry.first); });
  }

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
  node_id local_node_;
  std::map<node_id, replica_actor> connected_;
  replica_actor current_;
  node_id node_ = 0;
  pending_acks acks_;
};

} // namespace synod
