// The state behind the functions of `basic_interceptor`.
#pragma once

#include "synod/actors/node/health/link_watch.hpp"
#include "synod/apps/library/roles/callback_queue.hpp"
#include "synod/apps/library/roles/diverted_message.hpp"
#include "synod/apps/library/roles/relay_deadlines.hpp"
#include "synod/apps/library/roles/slow_relays.hpp"

namespace synod {

/// Takes the paper's messages of a node to its interceptor, and from there to their receivers or to a relay.
///
///     sender -> on_send -> pass ------------------------------> on_receive -> pass -> receiver
///                       -> pass_through -> on_relay ----------->
///
/// Bounds: those of `held_messages`, `relay_deadlines` and `slow_relays`.
class interception final : paxos_hooks::diversion {
public:
  using peer_table = std::map<std::pair<node_id, std::string>, peer>;

  /// Diverts messages from the start of the role until `stop`. `context` and `peers` must outlive this object.
  interception(const role_lifecycle_ptr& role, const role_context& context, const peer_table& peers,
               std::function<void(paxos_message&)> callback);
  void stop();

  void pass(const diverted_message& onward);
  void pass_through(node_id relay, const diverted_message& onward);
  std::vector<node_id> relays() const;

  void on_envelope(schema::Envelope::Reader envelope, const message<schema::Pvalue>& pvalue);
  void on_slow_relay(node_id relay);
  void on_peer(const peer& change) { slow_.forget_clock(change.node); }
  void on_health(schema::Health::Reader health);
  void describe(status_entries& to, schema::InterceptorFacts::Builder facts) const;

private:
  using time_point = caf::actor_clock::time_point;
  /// A `diverted_message` only keeps its place in the order, and the interceptor does not see it.
  using waiting_message = std::variant<paxos_message, diverted_message>;

  /// The messages of one kind and direction since the role has last passed such a message.
  struct unpassed_run {
    uint64_t count = 0;
    time_point since{};
  };

  static constexpr uint64_t min_blocked_messages = 3; // An idle node may have lost its last message by chance.
  static constexpr uint8_t max_hops = 8;
  static constexpr unsigned max_silent_rounds = 3; // fewer than for a lost node, because the direct way costs only bandwidth
  static constexpr std::chrono::seconds problem_lifetime{10};

  void divert_sent(caf::strong_actor_ptr sender, node_id to, caf::strong_actor_ptr receiver, caf::message content) override;
  bool divert_received(caf::abstract_actor& receiver, caf::mailbox_element& element) override;
  void measure_delay(schema::Envelope::Reader envelope, const message<schema::Pvalue>& pvalue);
  void divert(diverted_message next);
  void keep_in_order(diverted_message hidden);
  void dispatch(waiting_message& next);
  void note_passed(const diverted_message& onward);
  std::optional<paxos_message::kind> blocked_kind() const;
  void note_disturbance() const;
  bool may_continue(const diverted_message& onward) const;
  void deliver(const diverted_message& onward);
  void send_envelope(node_id relay, const diverted_message& onward, uint8_t hops);
  caf::strong_actor_ptr handle_of(node_id node, const char* role) const;
  caf::strong_actor_ptr relay_at(node_id node) const;
  bool is_usable_relay(const peer& other) const;
  time_point now() const { return role_->self().clock().now(); }

  role_lifecycle_ptr role_;
  const role_context& context_;
  const peer_table& peers_;
  node_id own_node_ = context_.self.node;
  paxos_hooks& hooks_ = context_.environment->hooks();
  event_reporter events_{*context_.environment, "interceptor"};
  std::shared_ptr<held_messages> held_ = std::make_shared<held_messages>(hooks_.simulator != nullptr);
  std::function<void(paxos_message&)> callback_;
  std::optional<callback_queue<waiting_message>> waiting_; // until `stop`
  const diverted_message* unpassed_ = nullptr;             // the argument of the running callback, until it is passed
  bool is_delivering_ = false;
  link_watch links_{max_silent_rounds};
  relay_deadlines deadlines_;
  slow_relays slow_;
  std::map<std::pair<paxos_message::kind, bool>, unpassed_run> runs_; // by `what` and `is_outgoing`
  time_point full_until_{};
  uint64_t diverted_ = 0;
  uint64_t passed_ = 0;
  uint64_t relayed_ = 0;
  uint64_t dropped_ = 0;
};

} // namespace synod
