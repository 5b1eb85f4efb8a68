// Splits the latency of writes into stages, for --stages.
#pragma once

#include "latencies.hpp"

#include "synod/messages/ballot.hpp"
#include "synod/messages/client.capnp.h"
#include "synod/messages/message.hpp"

#include <caf/all.hpp>

#include <chrono>
#include <deque>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace synod::bench {

/// Traces writes through the roles of one process. A stage is the time between the arrivals of two messages in the mailboxes of
/// roles, so it includes the transfer between nodes.
///
/// Safe to use from any thread. Bound: tracks `max_slots` slots and as many requests.
class stages {
public:
  using clock = std::chrono::steady_clock;

  /// The durations of one stage in microseconds, with one sample per command or per slot.
  struct stage {
    std::string name;
    latencies times{};
  };

  /// `entry_stage` is "client" or "gateway". `quorum_size` p2b messages decide a slot. The node `entry_node` receives the load.
  stages(const std::string& entry_stage, std::vector<node_id> nodes, size_t quorum_size, node_id entry_node);

  /// Durations are recorded only between `begin` and `end`.
  void begin();
  void end();

  // Called for each message that a role receives.
  void to_client(caf::actor_id client, const caf::message& what);
  void to_replica(node_id node, const caf::message& what, caf::actor_id from);
  void to_leader(const caf::message& what);
  void to_acceptor(node_id node, const caf::message& what);
  /// Called when a client actor has returned the replies to `count` writes.
  void answered(caf::actor_id client, size_t count);

  // The bytes on a gateway's sockets are not parsed, so a write counts from the first bytes received in the same turn.
  void to_gateway(const caf::message& what);
  void to_gateways_sockets();
  void gateways_turn_ends();
  void gateway_answers();

  /// Returns the stages that have samples, in the order in which a write passes them.
  std::vector<stage> measured() const;

private:
  static constexpr size_t max_slots = 100'000;

  struct request {
    clock::time_point at_replica;
    uint64_t next_cid; // the first unanswered command
    uint64_t end_cid;
    slot_number slot = 0; // 0: not proposed yet
  };
  struct slot {
    clock::time_point at_leader;
    std::map<node_id, clock::time_point> at_acceptor;
    std::set<node_id> votes{};
    clock::time_point chosen;
    clock::time_point at_replica;
  };

  enum : size_t { way_in, batch_wait, propose, durable };
  size_t decide() const { return durable + nodes_.size(); }
  size_t apply() const { return decide() + 1; }
  size_t reply() const { return decide() + 2; }

  void note_replies(const message<schema::CommandReplies>& replies, clock::time_point now);
  void note(size_t which, clock::time_point from, clock::time_point to, uint64_t times = 1);

  std::vector<node_id> nodes_;
  size_t quorum_size_;
  node_id entry_node_;
  mutable std::mutex mutex_;
  bool is_recording_ = false;
  std::vector<stage> stages_;
  std::map<std::pair<uint64_t, uint64_t>, request> requests_; // by session and first cid
  std::map<slot_number, slot> slots_;
  std::map<caf::actor_id, std::deque<clock::time_point>>
    pending_writes_;                                      // by client: arrivals of writes that no replica has received
  std::map<caf::actor_id, clock::time_point> replied_at_; // by client: arrival of the last responses
  clock::time_point turn_{};                              // when the gateway received the first bytes of this turn
  clock::time_point gateways_responses_{};                // arrival of the last responses; reset by any other input
};

/// Wraps a role. For each incoming message, calls `Observer` with the stages, the message, and the ids of the role and the
/// sender.
template <class Role, class Observer>
class observed_role : public Role {
public:
  template <class... Ts>
  observed_role(caf::actor_config& config, stages& watch, Observer observe, Ts&&... values)
    : Role{config, std::forward<Ts>(values)...}, stages_{watch}, observe_{std::move(observe)} {}

  using Role::enqueue;
  void enqueue(caf::mailbox_element_ptr what, caf::execution_unit* on) override {
    auto content = what->move_content_to_message();
    observe_(stages_, content, this->id(), what->sender ? what->sender->id() : 0);
    Role::enqueue(caf::make_mailbox_element(what->sender, what->mid, std::move(what->stages), std::move(content)), on);
  }

private:
  stages& stages_;
  Observer observe_;
};

} // namespace synod::bench
