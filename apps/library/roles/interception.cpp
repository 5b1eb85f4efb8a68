#include "synod/apps/library/roles/interception.hpp"

#include "synod/actors/role/hosting/message_types.hpp"
#include "synod/actors/role/registry.hpp"

namespace synod {

interception::interception(const role_lifecycle_ptr& role, const role_context& context, const peer_table& peers,
                           std::function<void(paxos_message&)> callback)
  : role_{role},
    context_{context},
    peers_{peers},
    callback_{std::move(callback)},
    waiting_{std::in_place, role, [this](auto& next) { dispatch(next); }} {
  role_->when_started([this] { hooks_.set_interceptor(this); });
}

void interception::stop() {
  hooks_.set_interceptor(nullptr);
  waiting_.reset();
}

// -- to the interceptor -------------------------------------------------------

void interception::divert_sent(caf::strong_actor_ptr sender, node_id to, caf::strong_actor_ptr receiver, caf::message content) {
  if (!is_paxos_message(*content.cvals()))
    return keep_in_order({.content = content, .is_outgoing = true, .sender = sender, .receiver = receiver});
  if (hooks_.simulator)
    hooks_.simulator->on_sent(content);
  auto next = diverted_message::of(std::move(content), true);
  if (to == 0) { // An acceptor replies to a handle. The leader's request may have overtaken the news of its connection.
    auto known = std::ranges::find_if(peers_, [&](auto& entry) { return entry.second.handle.get() == receiver.get(); });
    to = known != peers_.end() ? known->second.node : next.under().leader;
  }
  next.from = own_node_;
  next.to = to;
  next.sender = std::move(sender);
  next.receiver = std::move(receiver);
  divert(std::move(next));
}

bool interception::divert_received(caf::abstract_actor& receiver, caf::mailbox_element& element) {
  if (is_delivering_)
    return false;
  auto content = element.move_content_to_message();
  if (!is_paxos_message(*content.cvals())) {
    keep_in_order({.content = content, .is_outgoing = false, .sender = element.sender, .receiver = receiver.ctrl()});
    return true;
  }
  auto next = diverted_message::of(std::move(content), false);
  next.to = own_node_;
  next.sender = std::move(element.sender);
  next.receiver = receiver.ctrl();
  divert(std::move(next));
  return true;
}

void interception::on_envelope(schema::Envelope::Reader envelope, const message<schema::Pvalue>& pvalue) {
  auto content = envelope.getIsDecision() ? caf::make_message(decision_atom_v, pvalue, envelope.getAckOffset())
                                          : caf::make_message(p2a_atom_v, pvalue, envelope.getAckOffset());
  auto next = diverted_message::of(std::move(content), envelope.getTo() != own_node_);
  next.to = envelope.getTo();
  next.sender = handle_of(next.from, "leader");
  next.receiver = handle_of(next.to, envelope.getIsDecision() ? "replica" : "acceptor");
  next.hops = std::max<uint8_t>(1, envelope.getHops());
  measure_delay(envelope, pvalue);
  divert(std::move(next));
}

/// The leader's uplink is meant to be full, so its envelopes do not count.
void interception::measure_delay(schema::Envelope::Reader envelope, const message<schema::Pvalue>& pvalue) {
  constexpr uint64_t max_time_ms = uint64_t{1} << 42; // A peer may send any number.
  auto relay = envelope.getSender();
  const std::chrono::milliseconds sent{std::min(envelope.getSentAtMs(), max_time_ms)};
  if (relay == pvalue->getBallot().getLeader() || !relay_at(relay)
      || !slow_.on_envelope(relay, sent, pvalue.size_bytes(), context_.environment->running_time(role_->self().clock())))
    return;
  mark_rare<"interceptor: reports a slow relay">();
  builder<schema::SlowRelay> report;
  report->setNode(relay);
  for (auto finished = report.finish(); auto& [key, other] : peers_)
    if (is_usable_relay(other))
      caf::anon_send(caf::actor_cast<relay_actor>(other.handle), finished);
  on_slow_relay(relay);
}

void interception::on_slow_relay(node_id relay) {
  if (relay_at(relay) && slow_.avoid(relay, now()))
    context_.environment->log().warn(
      "node {0} passes values on too slowly, so relays avoid it for {1} minutes; check its uplink; "
      "peer={0}",
      peers_.lower_bound({relay, ""})->second.node_name, slow_relays::avoided_for.count());
}

void interception::divert(diverted_message next) {
  ++diverted_;
  if (auto& run = runs_[{next.what, next.is_outgoing}]; ++run.count == 1)
    run.since = now();
  if (!held_->has_space_for(next)) {
    ++dropped_;
    if (std::exchange(full_until_, now() + problem_lifetime) <= now())
      context_.environment->log().warn(
        "role {} holds too many messages of Paxos, so further ones are dropped: messages={} bytes={}", context_.role,
        held_->count(), held_->bytes());
    return;
  }
  next.cause = step_observer::cause_now();
  waiting_->push(held_->hold(std::move(next)));
}

/// A Reminder that overtakes its value would make the sender repeat that value. Only a stalled role lets it overtake.
void interception::keep_in_order(diverted_message hidden) {
  hidden.cause = step_observer::cause_now();
  if (waiting_->size() == 0 || waiting_->size() > basic_interceptor::max_held_messages)
    deliver(hidden);
  else
    waiting_->push(std::move(hidden));
}

void interception::dispatch(waiting_message& next) {
  auto* visible = std::get_if<paxos_message>(&next);
  if (!visible)
    return deliver(std::get<diverted_message>(next));
  unpassed_ = &visible->content();
  callback_(*visible);
  if (std::exchange(unpassed_, nullptr))
    note_disturbance();
}

void interception::note_disturbance() const {
  if (hooks_.simulator)
    hooks_.simulator->on_disturbed();
}

// -- from the interceptor -----------------------------------------------------

/// Returns false once the role has stopped.
bool interception::may_continue(const diverted_message& onward) const {
  role_->check_thread("pass() or pass_through()");
  if (onward.holder != held_)
    throw std::logic_error{"an interceptor can pass only the messages that it has got itself"};
  if (onward.is_forged)
    hooks_.simulator->on_forged();
  return !role_->has_stopped();
}

void interception::pass(const diverted_message& onward) {
  if (!may_continue(onward))
    return;
  note_passed(onward);
  if (std::exchange(unpassed_, nullptr) != &onward)
    note_disturbance();
  if (!onward.is_outgoing || onward.from == own_node_)
    return deliver(onward);
  // A relay cannot send in the leader's name. If it cannot reach the destination, the leader's node sends the message directly.
  send_envelope(relay_at(onward.to) ? onward.to : onward.from, onward, max_hops);
}

void interception::pass_through(node_id relay, const diverted_message& onward) {
  if (!may_continue(onward))
    return;
  auto can_travel = onward.is_outgoing && (onward.what == paxos_message::p2a || onward.what == paxos_message::decision);
  if (!can_travel || onward.hops >= max_hops || !relay_at(relay) || !relay_at(onward.to))
    return pass(onward);
  if (onward.what == paxos_message::p2a && onward.hops == 0 && !deadlines_.admit(onward.pvalue(), now()))
    return pass(onward);
  note_passed(onward);
  send_envelope(relay, onward, onward.hops + 1);
}

void interception::deliver(const diverted_message& onward) {
  if (!onward.sender || !onward.receiver)
    return events_.ignored("Envelope", "its leader or its receiver is not connected",
                           {{"from", node_ref{onward.from}}, {"to", node_ref{onward.to}}});
  is_delivering_ = !onward.is_outgoing;
  if (is_delivering_ && hooks_.simulator)
    hooks_.simulator->on_delivered(onward.content);
  auto send = [&] { onward.receiver->enqueue(onward.sender, caf::make_message_id(), onward.content, nullptr); };
  step_observer::send_from(onward.cause, send, onward.is_forged);
  is_delivering_ = false;
}

/// The envelope has no sender, because links put the messages of users' roles into the background lane.
void interception::send_envelope(node_id relay, const diverted_message& onward, uint8_t hops) {
  auto handle = caf::actor_cast<relay_actor>(relay_at(relay));
  if (!handle)
    return events_.ignored("Envelope", "neither its destination nor its leader is reachable", {{"to", node_ref{onward.to}}});
  note_disturbance();
  ++relayed_;
  builder<schema::Envelope> envelope;
  envelope->setIsDecision(onward.what == paxos_message::decision);
  envelope->setTo(onward.to);
  envelope->setAckOffset(onward.ack_offset());
  envelope->setHops(hops);
  envelope->setSender(own_node_);
  envelope->setSentAtMs(static_cast<uint64_t>(now().time_since_epoch() / std::chrono::milliseconds{1}));
  step_observer::send_from(onward.cause, [&] { caf::anon_send(handle, envelope.finish(), onward.pvalue()); }, onward.is_forged);
}

// -- peers --------------------------------------------------------------------

caf::strong_actor_ptr interception::handle_of(node_id node, const char* role) const {
  auto found = peers_.find({node, role});
  return found == peers_.end() ? nullptr : found->second.handle;
}

bool interception::is_usable_relay(const peer& other) const {
  auto* defined = context_.known->role(other.role);
  return defined && defined->intercepts && other.node != own_node_ && !links_.is_lost(other.node);
}

caf::strong_actor_ptr interception::relay_at(node_id node) const {
  for (auto next = peers_.lower_bound({node, ""}); next != peers_.end() && next->second.node == node; ++next)
    if (is_usable_relay(next->second))
      return next->second.handle;
  return nullptr;
}

std::vector<node_id> interception::relays() const {
  role_->check_thread("relays()");
  std::vector<node_id> nodes;
  for (auto& [key, other] : peers_)
    if (is_usable_relay(other) && !slow_.is_avoided(other.node, now()))
      nodes.push_back(other.node);
  return nodes;
}

void interception::on_health(schema::Health::Reader health) {
  if (!health.hasRound())
    return;
  node_set active;
  for (auto node : health.getRound().getActiveNodes())
    if (!lists_node(health.getLostNodes(), node)) // These include the links that work in only one direction.
      active.insert(node);
  links_.end_round(active);
}

// -- status -------------------------------------------------------------------

void interception::note_passed(const diverted_message& onward) {
  ++passed_;
  runs_[{onward.what, onward.is_outgoing}].count = 0;
}

/// Heartbeats and probes bypass the interceptor, so the node would otherwise look healthy although it cannot vote.
std::optional<paxos_message::kind> interception::blocked_kind() const {
  for (auto& [key, run] : runs_)
    if (run.count >= min_blocked_messages && now() - run.since >= context_.self.config->times().node_silence())
      return key.first;
  return std::nullopt;
}

void interception::describe(status_entries& to, schema::InterceptorFacts::Builder facts) const {
  auto blocked = blocked_kind();
  auto is_avoided = [this](auto& entry) { return is_usable_relay(entry.second) && slow_.is_avoided(entry.first.first, now()); };
  facts.setBlocks(blocked.has_value());
  facts.setDiverted(diverted_);
  facts.setPassed(passed_);
  to.counter("messages diverted", diverted_, "Messages of Paxos that took the way through this interceptor")
    .counter("messages passed", passed_, "Messages that it has passed on, also through a relay")
    .counter("messages relayed", relayed_, "Messages that it has handed to another interceptor")
    .counter("messages over limit", dropped_, "Messages that were dropped, because it held too many")
    .gauge("relays avoided", std::ranges::count_if(peers_, is_avoided), "Other nodes that have passed values on too slowly")
    .gauge("messages held", held_->count(), "Messages that wait for this interceptor, or that it keeps")
    .problem(
      "interceptor-blocks", blocked.has_value(),
      fmt::format(
        "the role {} of this node passes no {}, so writes cannot rely on this node; correct the role, or remove it from the node",
        context_.role, blocked ? to_string(*blocked) : ""))
    .problem("interceptor-full", now() < full_until_,
             "the role " + context_.role
               + " of this node holds too many messages of Paxos, so further ones are dropped; correct the role, or remove it "
                 "from the node");
}

} // namespace synod
