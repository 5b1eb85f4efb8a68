// Part of class leader: acceptors that are unresponsive, full or slow, and their leases.
#include "synod/actors/leader/leader.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>

namespace synod {

// -- unresponsive acceptors ---------------------------------------------------

// A stalled leader should be replaced by one with better connections. Slow decisions under load do not count as a stall.
bool leader::active::is_stalled(time_point now) const {
  return !proposals.empty() && now - std::max(proposals.begin()->second.since, decided_at) > detector.timeout();
}

bool leader::has_majority(const active& leading) const {
  return !leading.is_stalled(clock().now())
         && peers_->members.quorum(phase::accept, leading.free_slot()).satisfied_by(peers_->acceptors.nodes());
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
  auto accept = peers_->members.quorum(phase::accept, leading.free_slot());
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
      && full_.quorum_may_have_space(peers_->members.for_slot(slot).acceptors(), peers_->members.quorum(phase::accept, slot)))
    ask_to_lead(elections_.successor_for_full_disks(leaders_.nodes(), clock().now()));
}

// -- thrifty quorum -----------------------------------------------------------

void leader::update_thrifty_quorum(active& leading) {
  auto now = clock().now();
  auto& current = peers_->members.for_slot(leading.free_slot());
  auto waits = leading.proposals.empty() ? time_point::duration{0} : now - leading.proposals.begin()->second.since;
  if (!peers_->skipped.empty() || current.number() != peers_->members.latest().number())
    leading.thrifty.reset(now);
  auto& deferred =
    leading.thrifty.update(current.acceptors(), peers_->acceptors.nodes(), current.quorum(phase::accept), waits, now);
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

// A p2a that flow control blocks waits for credit. If its slot is decided first, the p2a is dropped: a quorum has the pvalue.
void leader::send_deferred() {
  auto* leading = std::get_if<active>(&state_);
  if (!leading)
    return;
  leading->deferred_bytes = 0;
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
