#include "synod/actors/leader/leader.hpp"

#include "synod/actors/leader/pvalues.hpp"
#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/actors/role/hosting/error_handlers.hpp"
#include "synod/actors/role/replica_lag.hpp"
#include "synod/messages/batch.hpp"
#include "synod/messages/reminder.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>

namespace synod {

namespace {

peer_view_ptr empty_peer_view(const leader::options& settings) {
  return std::make_shared<peer_view>(peer_view{peers<acceptor_actor>{settings.peer_limit_bytes},
                                               peers<replica_actor>{settings.peer_limit_bytes}, settings.members});
}

} // namespace

// -- setup --------------------------------------------------------------------

leader::leader(caf::actor_config& config, environment_ptr environment, options settings)
  : intercepted{config, *environment},
    environment_{std::move(environment)},
    events_{*environment_, "leader"},
    options_{std::move(settings)},
    ballot_{0, options_.node, options_.incarnation},
    peers_{empty_peer_view(options_)},
    leaders_{options_.peer_limit_bytes},
    detector_{options_.node, options_.times, environment_->random()},
    transfer_{options_.times},
    elections_{*environment_, detector_, transfer_, ballot_, options_.members, options_.times, running_time()},
    clock_{options_.node, options_.members.latest(), options_.clock_limit} {
  // The next configuration is decided at `latest_from` at the earliest, and applies WINDOW slots later.
  configured_below_ = options_.members.latest_from() + options_.window;
  if (options_.members.latest().replicas().contains(options_.node))
    transfer_.set_local_progress({}); // A replica without any state never reports.
}

leader::behavior_type leader::make_behavior() {
  install_error_handlers(*this, environment_);
  detector_.start(options_.first, running_time());
  delayed_send(this, options_.times.leader_tick(), tick_atom_v);
  return {
    [this](const peer& change) { on_peer(change); },
    [this](status_atom) { return status(); },
    [this](explain_atom, uint64_t slot) { return history_.explain(slot); },
    [this](propose_atom, const message<schema::Pvalue>& proposal, uint64_t ack_offset) { on_propose(proposal, ack_offset); },
    [this](const message<schema::P1b>& p1b) { on_p1b(p1b); },
    [this](const message<schema::P2b>& p2b) { on_p2b(p2b); },
    [this](adopted& result) { on_adopted(result); },
    [this](const preempted& preemption) { on_preempted(preemption.by); },
    [this](const slot_in_doubt& report) { on_slot_in_doubt(report); },
    [this](const decided& decision) { on_decided(decision); },
    [this](const send_blocked& blockage) { on_send_blocked(blockage); },
    [this](const message<schema::Lease>& lease) { on_lease(lease); },
    [this](const message<schema::DecideAgain>& request) { on_decide_again(request); },
    [this](const message<schema::Performed>& report) { on_performed(report); },
    [this](const message<schema::Alive>& alive) { on_alive(alive); },
    [this](const message<schema::Received>& received) { on_received(received); },
    [this](const message<schema::AskReceived>& question) { note_ack_offset(question->getAckOffset()); },
    [this](const message<schema::Reminder>& reminder) { on_reminder(reminder); },
    [this](const message<schema::Resend>& request) { on_resend(request); },
    [this](const message<schema::HeartbeatReply>& reply) { on_heartbeat_reply(reply); },
    [this](const message<schema::PreVote>& answer) { on_pre_vote(answer); },
    [this](const message<schema::Ping>& ping) { on_ping(*ping); },
    [this](const message<schema::Pong>& pong) { on_pong(pong); },
    [this](const message<schema::TakeOver>& request) { on_take_over(request); },
    [this](const message<schema::Health>& health) { on_health(*health); },
    [this](lead_atom) { on_lead(); },
    [this](caf::close_atom) { return on_retire(); },
    [this](later_atom) { on_deferral_timer(); },
    [this](tick_atom) { on_tick(); },
  };
}

// Roles hold handles of each other. Release them, or the reference cycles keep all roles alive.
void leader::on_exit() {
  step_down();
  finish_transfer();
  peers_ = empty_peer_view(options_);
  leaders_.clear();
  acks_.take();
}

// -- the paper's handlers (figure 7) ------------------------------------------

// propose: start a commander, unless the slot already has a proposal (C1).
void leader::on_propose(const message<schema::Pvalue>& proposal, uint64_t ack_offset) {
  note_ack_offset(ack_offset);
  auto* leading = std::get_if<active>(&state_);
  auto slot = proposal->getSlot();
  if (!leading)
    return events_.ignored("propose", "this leader is not active", {{"slot", slot}});
  if (proposal->getValue().getRequests().size() > max_requests || proposal.size_bytes() > pvalue_limit_bytes)
    return events_.ignored("propose", "the batch is too large", {{"slot", slot}, {"bytes", proposal.size_bytes()}});
  note_progress_of_proposer(*leading, *proposal);
  if (leading->decided.contains(slot) || leading->proposals.contains(slot))
    return events_.ignored("propose", "the slot is already decided or in flight", {{"slot", slot}});
  if (auto reason = cannot_propose_now(*leading, slot, proposal->getConfiguration(), is_membership_change(proposal->getValue())))
    return events_.ignored("propose", *reason, {{"slot", slot}, {"decided_below", leading->decided.below()}});
  transfer_.on_proposal(running_time());
  start_commander(*leading, slot, storable_value(*leading, proposal));
}

// adopted: a quorum has promised the ballot. Become active, and propose every value that may have been chosen (pmax; A5, C2).
void leader::on_adopted(adopted& result) {
  blocked_.on_adopted(leads() ? blocked_slot::task::recovery : blocked_slot::task::election);
  if (auto* leading = std::get_if<active>(&state_))
    return on_recovered(*leading, result);
  auto* election = std::get_if<candidate>(&state_);
  if (!election || election->adoption.number != result.scout)
    return events_.ignored("adopted", "the scout belongs to an earlier election", {{"ballot", result.promised}});
  check_invariant(result.promised == ballot_, "C1", "the scout of leader {} reports ballot {} as adopted, expected {}",
                  options_.node, to_string(result.promised), to_string(ballot_));
  if (result.configuration != peers_->members.latest().number())
    return start_election(elections_.repetition());
  // Skip pvalues of unknown configurations, because their votes cannot be counted. Waiting for such a configuration could
  // deadlock: a replica reports it only after performing its slot, which this leader may have to decide again first.
  std::erase_if(result.pvalues, [&](auto& entry) { return entry.second->getConfiguration() > result.configuration; });
  auto& leading = become_active(result);
  propose_pmax(leading, result.pvalues);
  announce_leadership(leading);
}

// The figure's loop: start a commander for each slot of pmax. Holes get no-ops, because replicas cannot perform the slots after a
// hole.
void leader::propose_pmax(active& leading, const pvalue_map& pmax) {
  auto end = pmax.empty() ? leading.first_slot : pmax.rbegin()->first + 1;
  for (auto slot = leading.first_slot; slot < end; ++slot) {
    auto is_hole = !pmax.contains(slot);
    mark_rare<"leader: fills a hole with a no-op">(is_hole);
    start_commander(leading, slot,
                    is_hole ? no_op(ballot_, slot, leading.first_slot, peers_->configuration_of(slot)) : pmax.at(slot));
  }
}

// preempted: a higher ballot exists. Become passive. The next election starts when that ballot's leader times out (section 3).
void leader::on_preempted(ballot by) {
  if (by <= ballot_)
    return events_.ignored("preempted", "the ballot is not higher", {{"by", by}, {"ballot", ballot_}});
  if (by.round > max_round)
    return events_.ignored("preempted", "the round is out of range", {{"by", by}});
  if (std::holds_alternative<passive>(state_))
    return detector_.on_higher_ballot(by, running_time()); // The timeout grows only once for each lost ballot.
  elections_.on_preempted(by, running_time());
  step_down(paxos_event::preempted);
}

// -- additions to figure 7 ----------------------------------------------------

void leader::note_progress_of_proposer(active& leading, schema::Pvalue::Reader proposal) {
  if (!leading.disks_block(proposal.getSlot()))
    leading.decided.insert_below(proposal.getDecidedBelow()); // R2: the proposer has performed all lower slots.
}

// The acceptors' reserve is only for membership changes. The replica proposes the displaced requests again later.
message<schema::Pvalue> leader::storable_value(const active& leading, const message<schema::Pvalue>& proposal) const {
  auto is_displaced = !leading.blocking.empty() && has_client_requests(proposal->getValue());
  mark_rare<"leader: displaces requests while disks are full">(is_displaced);
  auto slot = proposal->getSlot();
  return is_displaced ? no_op(ballot_, slot, leading.decided.below(), peers_->configuration_of(slot)) : proposal;
}

// All these conditions are temporary, and the replica sends reminders of its proposal.
std::optional<std::string_view> leader::cannot_propose_now(const active& leading, slot_number slot, uint64_t configuration,
                                                           bool changes_members) const {
  if (leading.disks_block(slot) && !changes_members && slot >= peers_->members.latest_from())
    return "no quorum of acceptors has disk space";
  if (!leading.is_promised_by(configuration) || configuration != peers_->configuration_of(slot))
    return "the proposal's configuration has not promised the ballot for this slot";
  if (slot >= leading.decided.below() + options_.window)
    return "the slot is beyond the window (R5)";
  if (leading.proposals.size() + slot_recovery::max_slots >= options_.max_proposals())
    return "too many proposals are in flight";
  return std::nullopt;
}

void leader::start_election(const elections::cause& why) {
  step_down();
  ballot_ = elections_.start(why, running_time());
  hooks().report(paxos_event::scout_started, ballot_, elections_.decided_below());
  state_ = candidate{start_scout(ballot_, elections_.decided_below(), 0)};
  update_fitness(); // The first heartbeat makes the acceptors refuse the pre-votes of other leaders.
}

leader::active& leader::become_active(const adopted& result) {
  elections_.on_won();
  hooks().report(paxos_event::adopted, ballot_, result.first_slot);
  if (!peers_->deferred.empty()) { // Discard the thrifty quorum of an earlier ballot.
    auto view = std::make_shared<peer_view>(*peers_);
    view->deferred.clear();
    peers_ = std::move(view);
  }
  events_.changed("active", "a quorum promised the ballot", {{"ballot", ballot_}, {"pvalues", result.pvalues.size()}});
  return state_.emplace<active>(std::max(elections_.decided_below(), result.decided_below), result.configuration,
                                lease_service{*environment_, options_.leasing, ballot_, result.configuration}, running_time());
}

void leader::announce_leadership(active& leading) {
  environment_->log().info("leader is active under ballot {}: node {} won the election; first_slot={}",
                           elections_.name_of(ballot_), elections_.node_name(options_.node), leading.first_slot);
  transfer_.on_proposal(running_time());
  update_full_acceptors(leading); // Before `Leading`, or replicas would accept writes that cannot be decided.
  send_leading(leading);
  update_fitness();
  send_pings(); // An idle predecessor would otherwise learn of this ballot only after its next heartbeat.
  send_ask_lease(leading.lease.renew(peers_->members));
  if (elections_.is_retiring())
    ask_to_lead(elections_.successor(leaders_.nodes(), running_time()));
}

void leader::step_down(paxos_event::kind cause) {
  if (!std::holds_alternative<passive>(state_))
    hooks().report(cause, ballot_);
  stop_scouts_and_commanders();
  if (auto* leading = std::get_if<active>(&state_)) {
    elections_.note_decided_below(leading->decided.below());
    for_successor_ = slots_without_all_votes(*leading);
    send_leased(leading->lease.withdraw()); // Leased reads must stop before the acceptors release the lease.
    send_ask_lease(leading->lease.release());
  }
  state_ = passive{};
  fitness_ = schema::Fitness::PASSIVE;
  deadlines_ = leader_deadlines{options_.times};
  pre_vote_.close();
}

// -- scouts and commanders ----------------------------------------------------

leader::running_scout leader::start_scout(ballot under, slot_number first, slot_number end) {
  running_scout running;
  running.number = ++scouts_;
  running.scout = spawn<scout>(environment_, leader_actor{this}, peers_, scout::task{running.number, under, first, end});
  running.progress_at = running_time();
  running.retry.tried(running.progress_at);
  return running;
}

void leader::start_commander(active& leading, slot_number slot, const message<schema::Pvalue>& proposal) {
  auto pvalue = under_ballot(ballot_, proposal, leading.decided.below());
  history_.proposed(slot, ballot_, pvalue->getProposer(), environment_->wall_clock_ms());
  send_leased(leading.lease.raise_limit(slot + 1));
  hooks().report(paxos_event::commander_started, ballot_, slot, pvalue);
  auto commander = spawn<synod::commander>(environment_, leader_actor{this}, peers_, pvalue);
  defer_p2a(leading, pvalue);
  auto fresh = leading.proposals.insert(slot, std::move(pvalue), std::move(commander), running_time());
  check_invariant(fresh, "C1", "slot {} has a commander under ballot {} of leader {} already", slot, ballot_.round,
                  ballot_.leader);
}

leader::running_scout* leader::find_scout(uint64_t number) {
  auto* election = std::get_if<candidate>(&state_);
  auto* leading = std::get_if<active>(&state_);
  auto* running = election ? &election->adoption : leading ? &leading->recovery_scout : nullptr;
  return running && running->scout && running->number == number ? running : nullptr;
}

void leader::on_p1b(const message<schema::P1b>& p1b) {
  note_disk_state(p1b->getAcceptor(), p1b->getFull());
  auto* running = find_scout(p1b->getScout());
  if (!running)
    return events_.ignored("p1b", "its scout has stopped",
                           {{"acceptor", node_ref{p1b->getAcceptor()}}, {"scout", p1b->getScout()}});
  running->progress_at = running_time();
  send(running->scout, p1b);
}

// A scout waits for a slot whose vote a damaged log may have lost. An election may skip the slot if it is decided.
void leader::on_slot_in_doubt(const slot_in_doubt& report) {
  if (auto* election = std::get_if<candidate>(&state_); election && report.slot < elections_.decided_below())
    return send(election->adoption.scout, skip_below{elections_.decided_below()});
  if (report.scout != scouts_)
    return;
  if (auto* leading = std::get_if<active>(&state_))
    leading->recovery.on_slot_in_doubt(running_time());
  blocked_.note(report.slot, leads() ? blocked_slot::task::recovery : blocked_slot::task::election, running_time());
}

void leader::on_p2b(const message<schema::P2b>& p2b) {
  note_disk_state(p2b->getAcceptor(), p2b->getFull());
  peers_->acceptors.received(p2b->getAcceptor(), p2b->getAckOffset());
  auto under = ballot_of(p2b->getBallot());
  if (under > ballot_)
    return on_preempted(under);
  auto* leading = std::get_if<active>(&state_);
  if (!leading)
    return events_.ignored("p2b", "this leader is not active", {{"acceptor", node_ref{p2b->getAcceptor()}}, {"ballot", under}});
  if (under < ballot_ && p2b->getSlots().size() > 0)
    events_.ignored("p2b", "the votes are for an earlier ballot",
                    {{"acceptor", node_ref{p2b->getAcceptor()}}, {"ballot", under}});
  if (under == ballot_)
    for (auto slot : p2b->getSlots()) {
      if (peers_->acceptors.find(p2b->getAcceptor()))
        leading->votes.complete_below(p2b->getAcceptor(), slot + 1);
      leading->thrifty.answered(p2b->getAcceptor(), slot, [this] { return running_time(); });
      if (auto* voted = leading->proposals.find(slot)) {
        if (peers_->acceptors.find(p2b->getAcceptor())) // Measure only acceptors that are connected.
          leading->thrifty.voted(p2b->getAcceptor());
        send(voted->commander, vote{p2b->getAcceptor(), under});
      }
    }
  send_waiting(*leading, p2b->getAcceptor());
}

void leader::on_decided(const decided& decision) {
  auto* leading = std::get_if<active>(&state_);
  if (!leading || decision.under != ballot_)
    return events_.ignored("decided", "the commander's ballot is not active",
                           {{"slot", decision.slot}, {"ballot", decision.under}});
  auto* proposed = leading->proposals.find(decision.slot);
  check_invariant(proposed, "C1", "slot {} is decided under ballot {} of leader {}, and has no proposal", decision.slot,
                  decision.under.round, decision.under.leader);
  leading->decided_at = running_time();
  auto took = std::chrono::duration_cast<thrifty_quorum::duration>(leading->decided_at - proposed->since);
  hooks().report(paxos_event::decided, ballot_, decision.slot, proposed->pvalue);
  leading->proposals.erase(decision.slot);
  if (!leading->waiting.empty())
    leading->waiting.erase(decision.slot);
  ++decisions_;
  commander_times_.add(took);
  history_.decided(decision.slot, environment_->wall_clock_ms());
  if (leading->decided.insert(decision.slot)) { // A repeated decision does not count as progress.
    detector_.on_decisions(1);
    leading->thrifty.decided(took);
  }
}

void leader::stop_scouts_and_commanders() {
  auto end = [this](auto& actor) {
    if (actor)
      send_exit(actor, caf::exit_reason::user_shutdown);
  };
  if (auto* election = std::get_if<candidate>(&state_))
    end(election->adoption.scout);
  auto* leading = std::get_if<active>(&state_);
  if (!leading)
    return;
  end(leading->recovery_scout.scout);
  for (auto& [slot, proposal] : leading->proposals)
    end(proposal.commander);
}

// -- slot recovery ------------------------------------------------------------

// DecideAgain: a replica cannot learn these slots from the acceptors it reaches, or the previous leader lacks votes for them.
void leader::on_decide_again(const message<schema::DecideAgain>& request) {
  auto first = request->getFirstSlot();
  auto* leading = std::get_if<active>(&state_);
  if (!leading)
    return forward_decide_again(request);
  if (first < peers_->members.first_slot())
    return events_.ignored("DecideAgain", "the slot precedes all known configurations, so the replica needs a snapshot",
                           {{"first_slot", first}});
  auto idle = first; // A starting replica asks through its local leader, and again when it learns of this one.
  while (idle < leading->decided.below() && leading->proposals.find(idle))
    ++idle;
  if (idle > first && idle >= request->getEndSlot())
    return events_.ignored("DecideAgain", "all its slots are being decided again", {{"first_slot", first}});
  auto limit = std::min(leading->decided.below() + options_.window, configured_below_);
  auto range = leading->recovery.start(first, request->getEndSlot(), limit, peers_->members,
                                       deadlines_.answering(*peers_, running_time()), running_time());
  if (!range)
    return events_.ignored("DecideAgain", leading->recovery.refusal(), {{"first_slot", first}, {"limit", limit}});
  if (leading->recovery_scout.scout) // The previous recovery cannot finish.
    send_exit(leading->recovery_scout.scout, caf::exit_reason::user_shutdown);
  events_.changed("recovering slots", "a replica or an acceptor lacks them",
                  {{"first_slot", range->first}, {"end_slot", range->second}});
  hooks().report(paxos_event::recovery_started, ballot_, range->first);
  leading->recovery_scout = start_scout(ballot_, range->first, range->second);
}

// A request is forwarded only once. Otherwise two leaders that consider each other active would pass it back and forth forever.
void leader::forward_decide_again(const message<schema::DecideAgain>& request) {
  auto& watched = detector_.watched();
  auto* to = watched && !leaders_.has(current_sender()) ? leaders_.find(watched->leader) : nullptr;
  if (!to)
    return events_.ignored("DecideAgain", "this leader is not active and cannot forward",
                           {{"first_slot", request->getFirstSlot()}});
  send(to->handle, request);
}

void leader::on_recovered(active& leading, adopted& result) {
  if (!leading.recovery.in_progress() || leading.recovery_scout.number != result.scout)
    return events_.ignored("adopted", "the scout was abandoned", {{"scout", result.scout}});
  mark_rare<"leader: decides slots again">();
  events_.changed("deciding slots again", "a quorum reported its pvalues", {{"first_slot", result.first_slot}});
  hooks().report(paxos_event::recovered, ballot_, result.first_slot);
  leading.recovery_scout = {};
  for (auto& [slot, pvalue] : leading.recovery.finish(std::move(result), leading.first_slot, leading.decided))
    if (!leading.proposals.contains(slot) && leading.is_promised_by(peers_->configuration_of(slot)))
      start_commander(leading, slot,
                      pvalue ? pvalue : no_op(ballot_, slot, leading.decided.below(), peers_->configuration_of(slot)));
}

// An overloaded acceptor does not count, because further copies would add to its load and delay new writes.
std::optional<slot_recovery::range> leader::slots_without_all_votes(const active& leading) const {
  if (fitness_ != schema::Fitness::FIT)
    return std::nullopt;
  node_set healthy;
  for (auto node : deadlines_.answering(*peers_, running_time()))
    if (auto* to = peers_->acceptors.find(node);
        to && peers_->asks(node, leading.free_slot()) && to->flow->unacknowledged_bytes() <= scout::max_recovery_bytes)
      healthy.insert(node);
  return leading.votes.slots(healthy, leading.free_slot());
}

void leader::ask_successor_to_decide_again(schema::Ping::Reader of_successor) {
  auto slots = std::exchange(for_successor_, std::nullopt);
  if (!slots || !of_successor.getWasPlanned())
    return;
  builder<schema::DecideAgain> request;
  request->setFirstSlot(slots->first);
  request->setEndSlot(slots->second);
  send(leaders_.handle_of(of_successor.getNode()), request.finish());
}

// -- configurations -----------------------------------------------------------

// Performed: a replica reports its progress, and the configurations that apply to the next WINDOW slots.
void leader::on_performed(const message<schema::Performed>& report) {
  auto below = report->getBelow();
  auto was_loading = transfer_.is_local_loading();
  auto is_loading = below == 0, is_ready = can_propose(*report, options_.window);
  auto window = report->getRules() == 0 ? 1 : options_.window; // Without a version, a replica proposes one slot at a time.
  auto full_window = report->getMissing() >= window ? window : 0;
  if (report->getNode() == options_.node)
    transfer_.set_local_progress({below, is_ready, is_loading, full_window});
  if (peers_->replicas.find(report->getNode()))
    proposer_.on_report(report->getNode(), is_ready, running_time(), {below, full_window});
  if (is_loading)
    return;
  auto list = report->getConfigurations().getList();
  if (list.size() == 0)
    return events_.ignored("Performed", "it contains no configuration", {{"replica", node_ref{report->getNode()}}});
  configured_below_ = std::max(configured_below_, below + options_.window);
  if (auto* leading = std::get_if<active>(&state_))
    leading->decided.insert_below(below); // R2
  else
    skip_decided(below);
  if (list[list.size() - 1].getConfiguration().getNumber() > peers_->members.latest().number()) {
    if (auto members = configurations_of(report->getConfigurations()); !members.empty())
      reconfigure(members);
    else
      events_.ignored("configurations", "the list in a progress report is invalid", {{"replica", node_ref{report->getNode()}}});
  }
  if (was_loading)
    seek_election();
}

// A candidate needs no promises from a configuration whose slots are all decided. Those acceptors may have left the cluster.
void leader::skip_decided(slot_number below) {
  auto before = elections_.decided_below();
  elections_.note_decided_below(below);
  if (is_candidate() && peers_->configuration_of(before) != peers_->configuration_of(elections_.decided_below()))
    start_election(elections_.repetition());
}

void leader::reconfigure(const configurations& members) {
  environment_->log().info("leader: configuration {} applies from slot {}", members.latest().number(), members.latest_from());
  auto view = std::make_shared<peer_view>(*peers_);
  view->members = members;
  elections_.reconfigure(members);
  clock_.reconfigure(members.latest());
  update_peers(std::move(view), open_requests::remind);
  auto* leading = std::get_if<active>(&state_);
  if (leading && elections_.may_lead()) {
    start_election({elections::trigger::plan, "the acceptors of the new configuration must promise a ballot"});
  } else if (leading) {
    publish_lease(*leading); // Revokes the lease, because the new configuration has not promised the ballot.
  } else if (is_candidate() && elections_.may_lead()) {
    start_election(elections_.repetition());
  } else if (is_candidate()) {
    auto* cause = elections_.is_retiring() ? "this node is stopping" : "it was removed from the configuration";
    environment_->log().info("leader cancels its election: {}; ballot={}", cause, elections_.name_of(ballot_));
    events_.changed("passive", cause);
    step_down();
  }
}

// -- reminders and flow control -----------------------------------------------

// Reminder: a replica waits for a proposal. Ask for a copy if `on_propose` would start a commander for it.
void leader::on_reminder(const message<schema::Reminder>& reminder) {
  auto* leading = std::get_if<active>(&state_);
  if (!leading || !reminder->isPvalue())
    return events_.ignored("Reminder", leading ? "it names no proposal" : "this leader is not active");
  auto name = reminder->getPvalue();
  auto slot = name.getSlot();
  if (leading->decided.contains(slot) || leading->proposals.contains(slot))
    return events_.ignored("Reminder", "the slot is already decided or in flight", {{"slot", slot}});
  if (auto reason = cannot_propose_now(*leading, slot, name.getConfiguration(), name.getChangesMembers()))
    return events_.ignored("Reminder", *reason, {{"slot", slot}});
  send(caf::actor_cast<replica_actor>(current_sender()), resend_for(*reminder, options_.node));
}

// Resend: an acceptor answers the reminder of a scout or commander.
void leader::on_resend(const message<schema::Resend>& request) {
  auto reminder = request->getReminder();
  if (auto* running = reminder.isP1a() ? find_scout(reminder.getP1a().getScout()) : nullptr)
    return send(running->scout, request);
  auto* leading = std::get_if<active>(&state_);
  auto is_current = leading && reminder.isPvalue() && ballot_of(reminder.getPvalue().getBallot()) == ballot_;
  auto* proposal = is_current ? leading->proposals.find(reminder.getPvalue().getSlot()) : nullptr;
  if (!proposal)
    return events_.ignored("Resend", "its scout or commander has stopped", {{"acceptor", node_ref{request->getNode()}}});
  if (leading->waiting.contains(request->getNode(), proposal->pvalue->getSlot()))
    return send_waiting(*leading, request->getNode()); // The first copy is still here.
  send(proposal->commander, request);
}

void leader::note_ack_offset(uint64_t ack_offset) {
  if (ack_offset != 0 && current_sender())
    acks_.note(current_sender(), ack_offset);
  if (acks_.urgent())
    send_acks(*this, acks_, options_.node);
}

// Received: a replica acknowledges decisions.
void leader::on_received(const message<schema::Received>& received) {
  auto node = received->getNode();
  auto ack_offset = received->getAckOffset();
  if (events_.enabled() && !peers_->replicas.awaits(node, ack_offset))
    events_.ignored("Received", "it acknowledges no bytes in flight", {{"node", node_ref{node}}, {"ack_offset", ack_offset}});
  peers_->replicas.received(node, ack_offset);
}

void leader::on_send_blocked(const send_blocked& blocked) {
  events_.delayed("p2a", "the acceptor has too many unacknowledged bytes",
                  {{"acceptor", node_ref{blocked.acceptor}}, {"slot", blocked.slot}});
  if (auto* leading = std::get_if<active>(&state_); leading && leading->proposals.contains(blocked.slot))
    leading->waiting.insert(blocked.acceptor, blocked.slot);
}

// Resumes as many blocked p2a's as the acceptor's credit allows, the lowest slot first.
void leader::send_waiting(active& leading, node_id acceptor) {
  auto* to = leading.waiting.empty() ? nullptr : peers_->acceptors.find(acceptor);
  if (!to)
    return;
  auto bytes_of = [&](slot_number slot) {
    auto* proposal = leading.proposals.find(slot);
    return proposal ? proposal->pvalue.size_bytes() : 0;
  };
  for (auto slot : leading.waiting.take(acceptor, to->flow->credit_bytes(), bytes_of))
    if (auto* proposal = leading.proposals.find(slot))
      send(proposal->commander, credit{acceptor});
}

} // namespace synod
