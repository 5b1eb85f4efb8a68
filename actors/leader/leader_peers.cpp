// Part of class leader: connects the additions to the paper with other leaders, the acceptors and the timer.
#include "synod/actors/leader/leader.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>

namespace synod {

// -- elections and transfers --------------------------------------------------

void leader::start_election_if_due(time_point now) {
  auto cause = elections_.timeout(leaders_.nodes(), now);
  if (!cause || !peers_->can_reach_promise_quorum(elections_.decided_below()))
    return;
  if (auto relay = elections_.take_relay(*cause, leaders_.nodes(), now))
    return ask_to_lead(relay);
  start_election(*cause);
}

void leader::ask_to_lead(std::optional<node_id> successor) {
  if (successor)
    send(leaders_.handle_of(*successor), make_take_over());
}

// HigherBallot: an idle leader sends no p2a, so no acceptor preempts it. A replica reports the higher ballot instead.
void leader::on_higher_ballot(const message<schema::HigherBallot>& report) {
  if (!leads())
    return events_.ignored("HigherBallot", "this leader is not active");
  on_preempted(ballot_of(report->getBallot()));
}

// The node is about to stop. Start no further election, and reply when another leader has taken over or none can.
caf::result<caf::ok_atom> leader::on_retire() {
  elections_.retire();
  // A candidate's p1a may have preempted the active leader, so a candidate first finishes its election.
  if (std::holds_alternative<passive>(state_) || leaders_.empty())
    return caf::ok_atom::value;
  environment_->log().info("leader hands over, because this node is stopping; ballot={}", elections_.name_of(ballot_));
  handover_ = make_response_promise<caf::ok_atom>();
  if (auto* leading = std::get_if<active>(&state_)) {
    send_heartbeat(*leading); // The next request to take over then waits for a whole ping interval.
    ask_to_lead(elections_.successor(leading->decided.below(), leaders_.nodes(), clock().now()));
  }
  return handover_;
}

// The successor may need this node's acceptor, so the node stays until the successor is active.
void leader::finish_handover() {
  if (handover_.pending())
    handover_.deliver(caf::ok_atom::value);
}

// -- pings --------------------------------------------------------------------

void leader::send_pings(ping_targets targets) {
  detector_.pinged(clock().now());
  auto& watched = detector_.watched();
  for (auto& to : leaders_)
    if (targets == ping_targets::all || (watched && to.node == watched->leader))
      send(to.handle, make_ping());
}

message<schema::Ping> leader::make_ping() {
  builder<schema::Ping> ping;
  ping->setNode(options_.node);
  ping->setWallClock(environment_->wall_clock_ms());
  write(leads() ? ballot_ : detector_.watched().value_or(ballot{}), ping->initBallot());
  ping->setWasPlanned(leads() && elections_.was_planned());
  if (leads())
    write(cluster_time(), ping->initClusterTime());
  return ping.finish();
}

message<schema::TakeOver> leader::make_take_over() {
  builder<schema::TakeOver> request;
  request->setPing(*make_ping());
  return request.finish();
}

void leader::on_ping(const message<schema::Ping>& ping) {
  note_ping(*ping);
  answer_ping(ping->getNode(), detector_.watched_is_alive(clock().now()));
}

void leader::on_take_over(const message<schema::TakeOver>& request) {
  auto ping = request->getPing();
  note_ping(ping);
  auto leader_alive = detector_.watched_is_alive(clock().now()); // The pong reports the contact before the election.
  if (accepts_request_to_lead())
    start_election(elections_.cause_of_take_over(ping));
  answer_ping(ping.getNode(), leader_alive);
}

void leader::on_lead() {
  if (accepts_request_to_lead())
    start_election(elections::cause_of_move());
}

bool leader::accepts_request_to_lead() const {
  if (std::holds_alternative<passive>(state_))
    return elections_.accepts_request(clock().now());
  events_.ignored("request to lead", "this leader is already a candidate or active");
  return false;
}

void leader::note_ping(schema::Ping::Reader ping) {
  clock_.note(ping.getNode(), ping.getWallClock(), clock().now());
  if (!leads()) // The active leader computes the cluster time itself, and ignores reports from former leaders.
    clock_.on_report(ping.getClusterTime(), clock().now());
  auto reported = ballot_of(ping.getBallot());
  if (leads() && reported > ballot_) // An idle leader sends no p2a, so no acceptor preempts it.
    on_preempted(reported);
  if (reported > ballot_ && reported.leader == ping.getNode() && reported.round <= max_round) {
    // The sender has won an election. A leader that still watched the previous ballot would start another one.
    if (std::holds_alternative<passive>(state_))
      detector_.on_higher_ballot(reported, clock().now());
    finish_handover();
  }
  if (ping.getWasPlanned())
    detector_.on_planned(reported);
}

void leader::answer_ping(node_id from, bool leader_alive) {
  if (!current_sender())
    return events_.ignored("Ping", "it has no sender");
  auto* leading = std::get_if<active>(&state_);
  // A passive leader omits its own ballot, which it may never have used. Other leaders would start to watch that ballot.
  auto own = std::holds_alternative<passive>(state_) ? ballot{} : ballot_;
  builder<schema::Pong> pong;
  pong->setNode(options_.node);
  write(std::max(detector_.watched().value_or(ballot{}), own), pong->initBallot());
  pong->setActive(leading && !leading->is_stalled(clock().now()));
  pong->setHasLeaderContact(!leading && leader_alive);
  pong->setWallClock(environment_->wall_clock_ms());
  pong->setDecidedBelow(leading ? leading->decided.below() : elections_.decided_below());
  pong->setPerformedBelow(transfer_.local_progress());
  if (leading)
    write(cluster_time(), pong->initClusterTime());
  send(caf::actor_cast<leader_actor>(current_sender()), pong.finish());
  // The sender has probably noticed the same loss a moment later than this leader, and so may others. Ask again now.
  if (std::holds_alternative<passive>(state_) && detector_.take_doubted_relay(from))
    send_pings(ping_targets::all);
}

void leader::on_pong(const message<schema::Pong>& pong) {
  clock_.note(pong->getNode(), pong->getWallClock(), clock().now());
  if (leaders_.find(pong->getNode()))
    transfer_.set_remote_progress(pong->getNode(), pong->getPerformedBelow(), clock().now());
  if (leads())
    return;
  clock_.on_report(pong->getClusterTime(), clock().now());
  if (auto winner = elections_.on_pong(*pong, leaders_.nodes(), clock().now())) {
    auto* election = std::get_if<candidate>(&state_);
    if (!election || *winner > ballot_)
      finish_handover();
    if (election && !election->adoption.answered && elections_.yields_to(*winner, clock().now()))
      step_down();
  }
  skip_decided(pong->getDecidedBelow());
  if (std::holds_alternative<passive>(state_) && detector_.is_leader_lost(clock().now()))
    start_election_if_due(clock().now()); // The pong may have confirmed the loss, so do not wait for the tick.
}

// -- cluster time -------------------------------------------------------------

std::optional<cluster_clock::interval> leader::cluster_time() {
  return clock_.median(environment_->wall_clock_ms(), clock().now());
}

// -- peers and timer ----------------------------------------------------------

void leader::on_tick() {
  delayed_send(this, tick_interval, tick_atom_v);
  send_acks(*this, acks_, options_.node);
  auto now = clock().now();
  check_for_pause(now);
  if (leads() || detector_.watched_is_alive(now))
    detector_.on_quiet_time(tick_interval);
  check_wall_clock(now);
  if (auto* leading = std::get_if<active>(&state_))
    tick_while_active(*leading, now);
  else
    tick_while_inactive(now);
}

void leader::check_for_pause(time_point now) {
  auto late = last_tick_ == time_point{} ? time_point::duration{0} : now - last_tick_ - tick_interval;
  if (late > tick_interval)
    detector_.on_local_pause(std::chrono::duration_cast<std::chrono::milliseconds>(late), now);
  auto* blocker = loop_activity::current ? loop_activity::current->blocker.exchange(nullptr) : nullptr;
  if (late > options_.leading.min_timeout)
    environment_->log().warn(
      "this process was paused or overloaded for {} ms, which can cause elections; check the host's load and slow commands{}{}",
      late / std::chrono::milliseconds{1}, blocker ? "; running_role=" : "", blocker ? blocker : "");
  last_tick_ = now;
}

// Runs on the tick, because clock readings arrive with every p2b.
void leader::check_wall_clock(time_point now) {
  if (auto wrong = clock_.check_local_clock(environment_->wall_clock_ms(), now); wrong && *wrong)
    environment_->log().warn("this node's wall clock is far from the others'; log time is not affected; check the time "
                             "synchronization of this host; clock_limit_ms={}",
                             options_.clock_limit.count());
  else if (wrong)
    environment_->log().info("this node's wall clock agrees with the others' again");
}

void leader::tick_while_active(active& leading, time_point now) {
  leading.proposals.retransmit(now, [this](auto& entry) { send(entry.commander, tick_atom_v); });
  if (leading.recovery_scout.take_retry(now))
    send(leading.recovery_scout.scout, tick_atom_v);
  log_majority_change(leading);
  update_full_acceptors(leading);
  update_thrifty_quorum(leading);
  transfer_if_disks_full(leading);
  send_ask_lease(leading.lease.renew(peers_->members));
  publish_lease(leading);
  if (now - leading.last_heartbeat >= options_.leading.ping_interval) {
    send_heartbeat(leading);
    send_pings(ping_targets::all);
    ask_to_lead(elections_.successor(leading.decided.below(), leaders_.nodes(), now));
  }
}

void leader::tick_while_inactive(time_point now) {
  // Without contact to an active leader, ping all leaders to find one.
  if (detector_.ping_due(now))
    send_pings(detector_.watched_is_alive(now) ? ping_targets::watched : ping_targets::all);
  auto* election = std::get_if<candidate>(&state_);
  if (!election)
    start_election_if_due(now);
  else if (election->adoption.take_retry(now)) // A candidate keeps its ballot until it is adopted or preempted.
    send(election->adoption.scout, tick_atom_v);
}

void leader::send_heartbeat(active& leading) {
  leading.last_heartbeat = clock().now();
  builder<schema::Leading> heartbeat;
  write(ballot_, heartbeat->initBallot());
  heartbeat->setDecidedBelow(leading.decided.below());
  heartbeat->setFreeSlot(leading.free_slot());
  write(cluster_time(), heartbeat->initClusterTime());
  auto full = heartbeat->initFull(static_cast<unsigned>(leading.blocking.size()));
  unsigned i = 0;
  for (auto acceptor : leading.blocking)
    full.set(i++, acceptor);
  auto report = heartbeat.finish();
  for (auto& to : peers_->replicas)
    send(to.handle, report);
}

void leader::on_peer(const peer& change) {
  if (change.role == "leader")
    return on_leader_peer(change);
  auto view = std::make_shared<peer_view>(*peers_);
  if (change.role == "acceptor")
    view->acceptors.renew(change);
  else if (change.role == "replica")
    view->replicas.renew(change);
  else
    return;
  // Messages on the previous connection with an acceptor may be lost.
  update_peers(std::move(view), change.role == "acceptor" && change.handle ? open_requests::repeat : open_requests::keep);
  if (auto* leading = std::get_if<active>(&state_)) {
    if (change.role == "replica" && change.node == options_.node)
      leading->lease.forget_published();
    publish_lease(*leading);
    send_heartbeat(*leading);
    update_full_acceptors(*leading);
    update_thrifty_quorum(*leading);
  }
}

void leader::on_leader_peer(const peer& change) {
  if (change.node == options_.node)
    return;
  leaders_.renew(change);
  transfer_.forget(change.node);
  if (change.handle) {
    detector_.on_connected(change.node, clock().now());
    if (!leads())
      send(leaders_.handle_of(change.node), make_ping());
  } else if (detector_.on_disconnected(change.node) && !leads()) {
    send_pings(ping_targets::all);
  }
  if (leaders_.empty())
    finish_handover();
}

void leader::update_peers(peer_view_ptr view, open_requests unanswered) {
  peers_ = std::move(view);
  auto notify = [&](auto& actor) {
    send(actor, peers_);
    if (unanswered == open_requests::repeat)
      send(actor, tick_atom_v);
  };
  if (auto* election = std::get_if<candidate>(&state_))
    notify(election->adoption.scout);
  auto* leading = std::get_if<active>(&state_);
  if (!leading)
    return;
  for (auto& [slot, proposal] : leading->proposals)
    notify(proposal.commander);
  if (leading->recovery_scout.scout)
    notify(leading->recovery_scout.scout);
}

// -- unresponsive acceptors ---------------------------------------------------

// A stalled leader should be replaced by one with better connections. Slow decisions under load do not count as a stall.
bool leader::active::is_stalled(time_point now) const {
  return !proposals.empty() && now - std::max(proposals.begin()->second.since, decided_at) > detector.timeout();
}

bool leader::has_majority(const active& leading) const {
  return !leading.is_stalled(clock().now())
         && peers_->members.quorum(leading.free_slot()).satisfied_by(peers_->acceptors.nodes());
}

void leader::log_majority_change(active& leading) {
  auto available = has_majority(leading);
  if (std::exchange(leading.had_majority, available) == available)
    return;
  events_.changed(available ? "able to decide" : "unable to decide", available ? "a majority answers" : "no majority answers");
  if (available)
    environment_->log().info("leader: a majority of acceptors answers again");
  else
    environment_->log().warn("leader: no majority of acceptors answers, so no commands are performed; check the other nodes and "
                             "the network; connected_acceptors={}",
                             peers_->acceptors.nodes().size());
}

// -- full disks ---------------------------------------------------------------

void leader::note_disk_state(node_id acceptor, bool full) {
  auto is_new = full_.record(acceptor, full, clock().now());
  if (auto* leading = std::get_if<active>(&state_); leading && is_new)
    update_full_acceptors(*leading);
}

void leader::update_full_acceptors(active& leading) {
  auto accept = peers_->members.quorum(leading.free_slot());
  auto disks = full_.assess(peers_->acceptors.nodes(), accept, leading.is_stalled(clock().now()), clock().now());
  if (disks.skipped != peers_->skipped) {
    events_.changed(disks.skipped.empty() ? "skipping no acceptors" : "skipping full acceptors",
                    "disk space or connectivity changed", {{"skipped", disks.skipped.size()}});
    auto changed = std::make_shared<peer_view>(*peers_);
    changed->skipped = disks.skipped;
    peers_ = std::move(changed);
    for (auto& [slot, proposal] : leading.proposals)
      send(proposal.commander, peers_);
  }
  if (disks.blocking == leading.blocking)
    return;
  leading.blocking = disks.blocking;
  if (leading.blocking.empty()) {
    events_.changed("unblocked", "full disks do not prevent a quorum");
    environment_->log().info("leader: full disks no longer block writes");
  } else {
    events_.changed("blocked", "no quorum of acceptors has disk space", {{"full_acceptors", leading.blocking.size()}});
    std::string names;
    for (auto acceptor : leading.blocking)
      names += (names.empty() ? "" : ",") + elections_.node_name(acceptor);
    environment_->log().error("leader: no majority has disk space, so writes fail with DISKFULL; reads still work; writes resume "
                              "without a restart when you free space; full_nodes={}",
                              names);
  }
  publish_lease(leading);
  elections_.on_disks_changed(clock().now());
  send_heartbeat(leading);
}

void leader::transfer_if_disks_full(active& leading) {
  auto slot = leading.free_slot();
  if (!leading.blocking.empty()
      && full_.quorum_may_have_space(peers_->members.for_slot(slot).acceptors(), peers_->members.quorum(slot)))
    ask_to_lead(elections_.successor_for_full_disks(leaders_.nodes(), clock().now()));
}

// -- thrifty quorum -----------------------------------------------------------

void leader::update_thrifty_quorum(active& leading) {
  auto now = clock().now();
  auto& current = peers_->members.for_slot(leading.free_slot());
  auto waits = leading.proposals.empty() ? time_point::duration{0} : now - leading.proposals.begin()->second.since;
  if (!peers_->skipped.empty() || current.number() != peers_->members.latest().number())
    leading.thrifty.reset(now);
  auto& deferred = leading.thrifty.update(current.acceptors(), peers_->acceptors.nodes(), current.quorum(), waits, now);
  if (deferred == peers_->deferred)
    return;
  if (deferred.empty())
    events_.changed("sending to all acceptors at once", "their speed must be measured again");
  else
    events_.changed("using a thrifty quorum", "the fastest acceptors are known", {{"deferred_acceptors", deferred.size()}});
  send_deferred(); // Flush to the previous set first, so that commanders need not resend.
  auto view = std::make_shared<peer_view>(*peers_);
  view->deferred = deferred;
  update_peers(std::move(view), open_requests::keep);
}

void leader::defer_p2a(active& leading, const message<schema::Pvalue>& pvalue) {
  if (peers_->deferred.empty())
    return;
  if (!std::exchange(deferred_timer_set_, true))
    delayed_send(this, thrifty_quorum::max_delay, later_atom_v);
  leading.deferred.push_back(pvalue);
  leading.deferred_bytes += pvalue.size_bytes();
  if (leading.deferred_bytes >= thrifty_quorum::max_deferred_bytes)
    send_deferred();
}

void leader::on_deferral_timer() {
  deferred_timer_set_ = false;
  send_deferred();
}

// A p2a that flow control blocks waits for credit. If its slot is decided first, the p2a is dropped: a quorum has the pvalue.
void leader::send_deferred() {
  auto* leading = std::get_if<active>(&state_);
  if (!leading)
    return;
  leading->deferred_bytes = 0;
  if (!leading->deferred.empty())
    leading->thrifty.sent_deferred(leading->deferred.back()->getSlot(), clock().now());
  for (auto& pvalue : std::exchange(leading->deferred, {})) {
    auto slot = pvalue->getSlot();
    for (auto node : peers_->deferred) {
      auto* to = peers_->acceptors.find(node);
      if (!to || !peers_->asks(node, slot))
        continue;
      uint64_t ack_offset = 0;
      if (to->flow->admit(pvalue.size_bytes(), clock().now(), ack_offset))
        send(to->handle, p2a_atom_v, pvalue, ack_offset);
      else
        on_send_blocked({node, slot});
    }
  }
}

// -- lease --------------------------------------------------------------------

// Lease: an acceptor grants the lease, or reports that a higher ballot waits for its expiry.
void leader::on_lease(const message<schema::Lease>& grant) {
  auto* leading = std::get_if<active>(&state_);
  if (!leading || ballot_of(grant->getBallot()) != ballot_)
    return events_.ignored("Lease", "its ballot is not active", {{"acceptor", node_ref{grant->getAcceptor()}}});
  if (auto waits = ballot_of(grant->getWaitingBallot()); waits != ballot{})
    return on_preempted(waits);
  leading->lease.on_grant(*grant, {peers_->members, leading->decided.below()});
  publish_lease(*leading);
}

// Every slot that may be decided is below the free slot. While the leader cannot decide its proposals, reads would wait for them
// indefinitely. The lease is then withheld, so that the replica asks the acceptors.
void leader::publish_lease(active& leading) {
  lease_service::undecided_slots slots{peers_->members, leading.decided.below()};
  leading.lease.report_end(slots);
  auto allows_reads = peers_->replicas.find(options_.node) && leading.blocking.empty() && !leading.is_stalled(clock().now());
  send_leased(allows_reads ? leading.lease.publish(slots, leading.free_slot()) : leading.lease.withdraw());
}

void leader::send_leased(const message<schema::Leased>& change) {
  if (change)
    send(peers_->replicas.handle_of(options_.node), change);
}

void leader::send_ask_lease(const message<schema::AskLease>& request) {
  if (request)
    for (auto& to : peers_->acceptors)
      send(to.handle, request);
}

} // namespace synod
