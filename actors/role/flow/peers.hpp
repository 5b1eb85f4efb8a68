// The handles of one role on all connected nodes.
#pragma once

#include "synod/actors/role/flow/flow_control.hpp"
#include "synod/messages/roles.hpp"

#include <algorithm>
#include <memory>
#include <vector>

namespace synod {

/// An actor that receives acknowledgements. Do not send them anonymously, because the receiver checks the sender.
using ack_receiver = caf::typed_actor<caf::reacts_to<message<schema::Received>>>;

/// Sends all pending acknowledgements of the role `self`, which runs on `node`.
template <class Role>
void send_acks(Role& self, pending_acks& acks, node_id node) {
  for (auto& [sender, ack_offset] : acks.take()) {
    builder<schema::Received> received;
    received->setNode(node);
    received->setAckOffset(ack_offset);
    self.send(caf::actor_cast<ack_receiver>(sender), received.finish());
  }
}

/// Holds a handle and a `flow_control` for each reachable instance of one role. A peer that reconnects gets a new entry without
/// unacknowledged bytes. Copies share the `flow_control` objects, so a scout or commander can send through its own copy.
template <class Handle>
class peers {
public:
  struct entry {
    node_id node;
    Handle handle;
    std::shared_ptr<flow_control> flow;
  };

  /// `limit_bytes` limits the unacknowledged bytes of each peer.
  explicit peers(uint64_t limit_bytes) : limit_bytes_{limit_bytes} {}

  /// Applies a `peer` message: replaces the node's entry, or removes it if the handle is null. Invalidates pointers to entries.
  void renew(const typed_peer<Handle>& update) {
    std::erase_if(entries_, [&](auto& known) { return known.node == update.node; });
    if (!update.handle)
      return;
    auto position = std::find_if(entries_.begin(), entries_.end(), [&](auto& known) { return known.node > update.node; });
    entries_.insert(position, {update.node, update.handle, std::make_shared<flow_control>(limit_bytes_)});
  }

  // Entries are sorted by node id.
  auto begin() const { return entries_.begin(); }
  auto end() const { return entries_.end(); }
  size_t size() const { return entries_.size(); }
  bool empty() const { return entries_.empty(); }

  /// Returns the node's entry, or null if the peer is unreachable.
  const entry* find(node_id node) const {
    auto found = std::find_if(begin(), end(), [&](auto& peer_entry) { return peer_entry.node == node; });
    return found == end() ? nullptr : &*found;
  }
  /// Returns the node's handle, or a null handle if the peer is unreachable.
  Handle handle_of(node_id node) const {
    auto* found = find(node);
    return found ? found->handle : Handle{};
  }
  /// Returns the node of a peer, or `nullopt` if `handle` is no peer.
  std::optional<node_id> node_of(const caf::strong_actor_ptr& handle) const {
    auto found =
      std::find_if(begin(), end(), [&](auto& known) { return caf::actor_cast<caf::strong_actor_ptr>(known.handle) == handle; });
    return found == end() ? std::nullopt : std::optional{found->node};
  }
  bool has(const caf::strong_actor_ptr& handle) const { return node_of(handle).has_value(); }

  /// Returns the nodes of all reachable peers.
  node_set nodes() const {
    node_set all;
    for (auto& entry : entries_)
      all.insert(entry.node);
    return all;
  }

  /// Returns whether `ack_offset` acknowledges bytes in flight to `node`.
  bool awaits(node_id node, uint64_t ack_offset) const {
    auto* found = find(node);
    return found && found->flow->awaits(ack_offset);
  }

  /// Records an acknowledgement from `node`. Returns whether blocked sending can resume (see `flow_control::received`).
  bool received(node_id node, uint64_t ack_offset) const {
    auto* found = find(node);
    return found && found->flow->received(ack_offset);
  }

  /// Lets the role `self` send AskReceived to each peer whose acknowledgement is late. Call periodically.
  void ask_for_late_acks(auto& self, flow_control::time_point now) const {
    for (auto& to : entries_)
      if (auto ack_offset = to.flow->take_question(now)) {
        builder<schema::AskReceived> question;
        question->setAckOffset(*ack_offset);
        self.send(to.handle, question.finish());
      }
  }

  /// Returns the maximum over all peers.
  uint64_t max_unacknowledged_bytes() const {
    uint64_t max_bytes = 0;
    for (auto& entry : entries_)
      max_bytes = std::max(max_bytes, entry.flow->unacknowledged_bytes());
    return max_bytes;
  }

  /// Drops all handles. Call it in `on_exit`, or roles that hold each other's handles are never destroyed.
  void clear() { entries_.clear(); }

private:
  uint64_t limit_bytes_;
  std::vector<entry> entries_;
};

} // namespace synod
