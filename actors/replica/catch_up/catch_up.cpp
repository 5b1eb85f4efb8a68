#include "synod/actors/replica/catch_up/catch_up.hpp"

#include <algorithm>

namespace synod {

namespace {

constexpr std::chrono::milliseconds first_learn_pause{100};
constexpr std::chrono::milliseconds last_learn_pause{1000};
constexpr uint32_t max_failed_attempts = 8;
constexpr slot_number max_normal_gap = 256;  // slots; more are not just in flight, even with a larger WINDOW
constexpr slot_number min_leader_range = 64; // slots; a replica can store this many decisions, even with a smaller WINDOW

node_set without(const node_set& nodes, const node_set& removed) {
  node_set rest;
  for (auto node : nodes)
    if (!removed.contains(node))
      rest.insert(node);
  return rest;
}

} // namespace

catch_up::catch_up(configurations members, uint64_t window, node_id own_node, event_reporter events)
  : members_{std::move(members)},
    own_node_{own_node},
    events_{events},
    votes_{members_, window},
    in_flight_{std::min(window, max_normal_gap)},
    retry_{first_learn_pause, last_learn_pause} {}

void catch_up::reconfigure(const configurations& members) {
  members_ = members;
  votes_.reconfigure(members);
}

slot_number catch_up::target(const pvalue_map& decisions, slot_number waited_for) const {
  auto stored_below = decisions.empty() ? 0 : decisions.rbegin()->first + 1;
  return std::max({decided_below_, seen_below_, stored_below, waited_for});
}

/// A phase 1 quorum includes, for every decided slot, an acceptor that accepted its value.
bool catch_up::has_quorum(const node_set& connected, slot_number slot_out) const {
  return !connected.empty() && members_.promised(slot_out, slot_out + 1, connected);
}

void catch_up::on_leading(slot_number decided_below) {
  note_decided_below(decided_below);
  announced_below_ = std::max(announced_below_, decided_below);
  awaits_leading_ = false;
}

void catch_up::on_new_leader() {
  votes_.forget();
  inconclusive_at_ = leader_asked_below_ = 0;
  has_asked_leader_ = false;
  failed_attempts_ = 0;
  retry_ = backoff{first_learn_pause, last_learn_pause};
}

node_set catch_up::reachable(const node_set& nodes) const {
  return without(nodes, lost_);
}

/// Returns whether the slot needs no request. A vote under the fit leader's ballot proves that this leader has started a
/// commander. Its decision precedes the Leading that announces the slot.
bool catch_up::is_coming(slot_number slot) const {
  return slot == busy_at_ || (fit_leader_ && slot >= announced_below_ && votes_.is_accepted(slot, *fit_leader_));
}

catch_up::plan catch_up::on_tick(slot_number slot_out, slot_number target, const node_set& connected, time_point now) {
  if (slot_out != slot_out_) { // The replica has made progress since the last tick.
    slot_out_ = slot_out;
    votes_.begin(slot_out);
    failed_attempts_ = stranded_attempts_ = 0;
    retry_ = backoff{first_learn_pause, last_learn_pause};
    // The leader stops WINDOW slots after the most advanced replica. If that is this one, request the rest in steps of WINDOW.
    if (has_asked_leader_ && slot_out == leader_asked_from_ + in_flight_ && slot_out < leader_asked_below_)
      stepwise_below_ = std::exchange(leader_asked_below_, slot_out);
    return is_leader_range_done(slot_out) ? continue_with_leader(slot_out, target) : plan{};
  }
  if ((has_reply_ && slot_out >= target) || is_coming(slot_out)) {
    failed_attempts_ = stranded_attempts_ = 0;
    return {};
  }
  if (!retry_.due(now) || requests_.awaits_reply(silent_) || requests_.awaits_values(lost_) || (fit_leader_ && awaits_leading_))
    return {};
  if (slot_out == asked_at_ && slot_out < target && requests_.awaits_reply({})) // Only silent acceptors have not replied.
    if (auto request = ask_leader_if_inconclusive(slot_out, target, connected); request.leader_below > 0)
      return request;
  retry_.tried(now);
  stranded_attempts_ = has_quorum(connected, slot_out) ? 0 : stranded_attempts_ + 1;
  if (failed_attempts_ >= max_failed_attempts) // The acceptors that chose the value may have left the cluster.
    stranded_attempts_ = max_stranded_attempts;
  reply_bytes_ = min_reply_bytes;
  if (!has_quorum(connected, slot_out) || !best_source(connected)) // A lost source could not repeat its part of the proof.
    votes_.forget();
  auto request = ask(slot_out, connected);
  has_asked_leader_ = false;
  leader_asked_below_ = 0;                   // The earlier request, or some of its decisions, may be lost.
  if (++failed_attempts_ > connected.size()) // The slots after a truncated one are useless until a snapshot has arrived.
    request.leader_below = ask_leader(slot_out, first_kept_ > slot_out ? std::min(target, first_kept_) : target).leader_below;
  return request;
}

catch_up::plan catch_up::continue_with_leader(slot_number slot_out, slot_number target) {
  has_asked_leader_ &= slot_out + in_flight_ < target;
  return has_asked_leader_ ? ask_leader(slot_out, target) : plan{};
}

catch_up::plan catch_up::ask_leader(slot_number slot_out, slot_number target) {
  has_asked_leader_ = awaits_leading_ = true;
  leader_asked_from_ = slot_out;
  leader_asked_below_ = std::min(target, slot_out + std::max(in_flight_, slot_out < stepwise_below_ ? 1 : min_leader_range));
  return {leader_asked_below_, {}};
}

catch_up::plan catch_up::on_acceptor(node_id acceptor, slot_number slot_out, const node_set& connected) {
  requests_.forget(acceptor);
  silent_ = without(silent_, {acceptor});
  failed_attempts_ = stranded_attempts_ = 0; // Earlier attempts could not ask this acceptor.
  retry_ = backoff{first_learn_pause, last_learn_pause};
  return has_reply_ ? plan{} : ask(slot_out, connected);
}

/// Requests the ballots and the value that are missing for `slot_out`, unless they are in flight.
catch_up::plan catch_up::ask(slot_number slot_out, const node_set& connected) {
  if (!has_quorum(connected, slot_out) || is_coming(slot_out))
    return {};
  votes_.begin(slot_out);
  asked_at_ = slot_out_ = slot_out;
  plan plan;
  for (auto acceptor : connected)
    if (!requests_.is_open(acceptor) && votes_.needs_ballots(acceptor)) // Local values cross no link, so they need no proof.
      plan.acceptors.push_back(requests_.open(acceptor, acceptor == own_node_ && !votes_.has_value()));
  if (auto source = best_source(connected); source && !requests_.awaits_values(lost_))
    plan.acceptors.push_back(requests_.open(*source, true));
  return plan;
}

/// Prefers the local acceptor, and avoids the leader's node, whose links are the busiest.
std::optional<node_id> catch_up::best_source(const node_set& connected) const {
  auto cost = [this](node_id node) { return node == own_node_ ? 0 : fit_leader_ && node == fit_leader_->leader ? 2 : 1; };
  std::optional<node_id> best;
  for (auto node : reachable(votes_.sources()))
    if (connected.contains(node) && !requests_.is_open(node) && (!best || cost(node) < cost(*best)))
      best = node;
  return best;
}

std::vector<message<schema::Pvalue>> catch_up::on_learned(const message<schema::Learned>& learned) {
  requests_.on_reply(*learned);
  if (learned->getKind() != schema::ReplyKind::CONTENT)
    return {};
  has_reply_ = true;
  note_decided_below(std::max(learned->getDecidedBelow(), learned->getFirstKept()));
  first_kept_ = std::max(first_kept_, learned->getFirstKept());
  votes_.on_learned(learned);
  auto chosen = votes_.chosen();
  has_asked_leader_ &= chosen.empty() || chosen.front()->getSlot() > slot_out_;
  return chosen;
}

std::vector<message<schema::Pvalue>> catch_up::next_chosen(slot_number slot_out) {
  votes_.begin(slot_out);
  return votes_.chosen();
}

catch_up::plan catch_up::on_progress(slot_number slot_out, slot_number target, const node_set& connected, time_point now) {
  failed_attempts_ = stranded_attempts_ = 0;
  retry_.reset();
  if (slot_out >= target)
    return {};
  retry_.tried(now);
  reply_bytes_ = std::min(2 * reply_bytes_, max_reply_bytes);
  return ask(slot_out, connected);
}

/// After rapid leader changes, acceptors may hold the decided value under different ballots, and only a leader can resolve that.
/// In all other cases `on_tick` retries.
catch_up::plan catch_up::on_no_progress(slot_number slot_out, slot_number target, const node_set& connected) {
  if (slot_out >= target || is_coming(slot_out))
    return {};
  if (auto next = slot_out == asked_at_ ? ask(slot_out, connected) : plan{}; !next.acceptors.empty())
    return next;
  return ask_leader_if_inconclusive(slot_out, target, connected);
}

/// Asks once for each slot and leader, if the ballots of all answering acceptors prove no value chosen.
catch_up::plan catch_up::ask_leader_if_inconclusive(slot_number slot_out, slot_number target, const node_set& connected) {
  auto answering = without(connected, silent_);
  if (needs_snapshot(slot_out) || slot_out < leader_asked_below_ || inconclusive_at_ == slot_out
      || !has_quorum(answering, slot_out) || !votes_.is_inconclusive(answering, slot_out < decided_below_))
    return {};
  inconclusive_at_ = slot_out;
  return ask_leader(slot_out, target);
}

message<schema::Learn> catch_up::learn(const learn_requests::request& request, slot_gap gap) const {
  if (request.with_values)
    events_.changed("catching up by Learn", gap.missing() > 0 ? "decisions are missing" : "it has just started",
                    {{"values_from", node_ref{request.acceptor}}, {"slot_out", gap.slot_out}, {"target", gap.target}});
  builder<schema::Learn> built;
  built->setFirstSlot(gap.slot_out);
  built->setWithValues(request.with_values);
  built->setNumber(request.number);
  built->setMaxBytes(static_cast<uint32_t>(reply_bytes_));
  built->setIsReminder(request.is_reminder);
  return built.finish();
}

message<schema::DecideAgain> catch_up::decide_again(node_id leader, slot_number end, slot_gap gap) const {
  events_.changed("catching up by DecideAgain", "the acceptors did not prove a value chosen",
                  {{"leader", node_ref{leader}}, {"slot_out", gap.slot_out}, {"target", gap.target}});
  builder<schema::DecideAgain> built;
  built->setFirstSlot(gap.slot_out);
  built->setEndSlot(end);
  return built.finish();
}

void catch_up::report_if_late(schema::Learned::Reader learned, slot_number slot_out) const {
  if (events_.enabled() && learned.getAccepted().size() > 0 && learned.getNextSlot() <= slot_out)
    events_.ignored("learned pvalues", "their slots were already performed",
                    {{"acceptor", node_ref{learned.getAcceptor()}}, {"slot_out", slot_out}});
}

} // namespace synod
