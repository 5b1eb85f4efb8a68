// Part of class leader: connects the additions to the paper with the acceptors, the replicas and the timer.
#include "synod/actors/leader/leader.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>

namespace synod {

// -- cluster time -------------------------------------------------------------

std::optional<cluster_clock::interval> leader::cluster_time() {
  return clock_.median(environment_->wall_clock_ms(), clock().now());
}

// -- peers and timer ----------------------------------------------------------

void leader::on_tick() {
  delayed_send(this, options_.times.leader_tick(), tick_atom_v);
  auto now = running_time();
  send_acks(*this, acks_, options_.node);
  peers_->acceptors.ask_for_late_acks(*this, now);
  peers_->replicas.ask_for_late_acks(*this, now);
  if (leads() || detector_.watched_is_alive(now))
    detector_.on_quiet_time(options_.times.leader_tick());
  check_wall_clock(clock().now());
  update_fitness();
  if (auto* running = find_scout(scouts_); running && running->take_retry(now))
    send(running->scout, tick_atom_v); // A candidate keeps its ballot until it is adopted or preempted.
  if (auto* leading = std::get_if<active>(&state_))
    tick_while_active(*leading, now);
  if (now >= next_pings_)
    on_ping_interval(now);
  seek_election();
}

void leader::on_ping_interval(time_point now) {
  next_pings_ = now + options_.times.ping_interval;
  send_heartbeats();
  send_pings();
  if (auto* leading = std::get_if<active>(&state_)) {
    send_leading(*leading);
    ask_to_lead(elections_.successor(leaders_.nodes(), now));
  }
}

// Runs on the tick, because clock readings arrive from every acceptor and leader.
void leader::check_wall_clock(time_point now) {
  if (auto wrong = clock_.check_local_clock(environment_->wall_clock_ms(), now); wrong && *wrong)
    environment_->log().warn("this node's wall clock is far from the others', or their messages arrive very late; log "
                             "time is not affected; check this host's time synchronization and links; clock_limit_ms={}",
                             options_.clock_limit.count());
  else if (wrong)
    environment_->log().info("this node's wall clock agrees with the others' again");
}

void leader::tick_while_active(active& leading, time_point now) {
  leading.proposals.remind(now, [this](auto& entry) {
    send_deferred(); // A reminder must follow its p2a.
    send(entry.commander, tick_atom_v);
  });
  update_full_acceptors(leading);
  update_thrifty_quorum(leading);
  transfer_if_disks_full(leading);
  send_ask_lease(leading.lease.renew(peers_->members));
  publish_lease(leading);
}

/// Returns `Leading.proposer`. A replica whose node has another leader never stands in, because that leader takes over instead.
node_id leader::choose_proposer() {
  auto& members = peers_->members.latest();
  auto now = running_time();
  if (!members.replicas().contains(options_.node))
    return proposer_.choose(members.replicas(), now);
  auto own = transfer_.local();
  node_set without_leader;
  for (auto node : members.replicas())
    if (!members.leaders().contains(node))
      without_leader.insert(node);
  return proposer_.stand_in(without_leader, {own.slot_out, own.full_window}, transfer_.is_grace_over(now), now);
}

void leader::send_leading(const active& leading) {
  builder<schema::Leading> built;
  write(ballot_, built->initBallot());
  built->setDecidedBelow(leading.decided.below());
  built->setFreeSlot(leading.free_slot());
  built->setAwaitsAcceptor(options_.awaits_acceptor);
  write(cluster_time(), built->initClusterTime());
  built->setProposer(choose_proposer());
  auto full = built->initFull(static_cast<unsigned>(leading.blocking.size()));
  unsigned i = 0;
  for (auto acceptor : leading.blocking)
    full.set(i++, acceptor);
  auto report = built.finish();
  for (auto& to : peers_->replicas)
    send_paxos(to.node, to.handle, report);
}

// Alive: replicas that reach this leader may have no link with each other, and no takeover would join them.
void leader::on_alive(const message<schema::Alive>& alive) {
  for (auto& to : peers_->replicas)
    if (to.handle != current_sender())
      send(to.handle, alive);
}

void leader::on_peer(const peer& change) {
  if (auto other = change.as<leader_actor>())
    return on_leader_peer(*other);
  auto acceptor = change.as<acceptor_actor>();
  auto replica = change.as<replica_actor>();
  auto view = std::make_shared<peer_view>(*peers_);
  if (acceptor)
    view->acceptors.renew(*acceptor);
  else if (replica)
    view->replicas.renew(*replica);
  else
    return;
  // Messages on the previous connection with an acceptor may be lost.
  update_peers(std::move(view), acceptor && change.handle ? open_requests::remind : open_requests::keep);
  if (acceptor)
    deadlines_.forget(change.node);
  else
    proposer_.forget(change.node);
  update_fitness();
  if (change.handle) // A restarted acceptor supports no leader until it gets a heartbeat.
    send_heartbeats();
  if (auto* leading = std::get_if<active>(&state_)) {
    if (acceptor) { // The commanders send their p2a's on a new connection, and report again if they are blocked.
      leading->waiting.forget(change.node);
      leading->votes.complete_below(change.node, leading->decided.below()); // Its replica passes the missed slots on.
    }
    if (replica && change.node == options_.node)
      leading->lease.forget_published();
    publish_lease(*leading);
    send_leading(*leading);
    update_full_acceptors(*leading);
    update_thrifty_quorum(*leading);
  }
}

void leader::on_leader_peer(const typed_peer<leader_actor>& change) {
  if (change.node == options_.node)
    return;
  leaders_.renew(change);
  transfer_.forget(change.node);
  if (change.handle)
    return send(leaders_.handle_of(change.node), make_ping());
  elections_.on_disconnected(change.node);
  detector_.on_disconnected(change.node, leaders_.nodes(), running_time());
  seek_election();
  if (leaders_.empty())
    finish_transfer();
}

void leader::update_peers(peer_view_ptr view, open_requests unanswered) {
  peers_ = std::move(view);
  auto notify = [&](auto& actor) {
    send(actor, peers_);
    if (unanswered == open_requests::remind)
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

// -- full disks ---------------------------------------------------------------

bool leader::is_slow(const active& leading) const {
  auto since = leading.waits_since();
  return since && running_time() - *since > detector_.timeout();
}

void leader::note_disk_state(node_id acceptor, bool full) {
  auto is_new = full_.record(acceptor, full, running_time());
  if (auto* leading = std::get_if<active>(&state_); leading && is_new)
    update_full_acceptors(*leading);
}

void leader::update_full_acceptors(active& leading) {
  auto accept = peers_->members.quorum(leading.free_slot());
  auto disks = full_.assess(peers_->acceptors.nodes(), accept, is_slow(leading), running_time());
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
  elections_.on_disks_changed(running_time());
  send_leading(leading);
}

void leader::transfer_if_disks_full(active& leading) {
  auto slot = leading.free_slot();
  if (!leading.blocking.empty()
      && full_.quorum_may_have_space(peers_->members.for_slot(slot).acceptors(), peers_->members.quorum(slot)))
    ask_to_lead(elections_.successor_for_full_disks(leaders_.nodes(), running_time()));
}

// -- thrifty quorum -----------------------------------------------------------

void leader::update_thrifty_quorum(active& leading) {
  auto now = running_time();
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
  if (!std::exchange(is_deferred_timer_set_, true))
    delayed_send(this, thrifty_quorum::max_delay, later_atom_v);
  leading.deferred.push_back(pvalue);
  leading.deferred_bytes += pvalue.size_bytes();
  // After a transfer, one recovery must cover the deferred slots and those in flight.
  if (leading.deferred_bytes >= thrifty_quorum::max_deferred_bytes || leading.deferred.size() >= slot_recovery::max_slots / 4)
    send_deferred();
}

void leader::on_deferral_timer() {
  is_deferred_timer_set_ = false;
  send_deferred();
}

// A p2a that flow control blocks waits for credit. If its slot is decided first, the p2a is dropped: a quorum has the pvalue.
void leader::send_deferred() {
  auto* leading = std::get_if<active>(&state_);
  if (!leading)
    return;
  leading->deferred_bytes = 0;
  if (!leading->deferred.empty())
    leading->thrifty.sent_deferred(leading->deferred.back()->getSlot(), running_time());
  for (auto& pvalue : std::exchange(leading->deferred, {})) {
    auto slot = pvalue->getSlot();
    for (auto node : peers_->deferred) {
      auto* to = peers_->acceptors.find(node);
      if (!to || !peers_->asks(node, slot))
        continue;
      uint64_t ack_offset = 0;
      if (to->flow->admit(pvalue.size_bytes(), ack_offset))
        send_paxos(node, to->handle, p2a_atom_v, pvalue, ack_offset);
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
  auto allows_reads = peers_->replicas.find(options_.node) && leading.blocking.empty() && !is_slow(leading);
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
