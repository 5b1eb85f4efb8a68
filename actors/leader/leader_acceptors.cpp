// Part of class leader: acceptors that are unresponsive, full or slow.
#include "synod/actors/leader/leader.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>

namespace synod {

// -- unresponsive acceptors ---------------------------------------------------

// A stalled leader should be replaced by one with better connections. Slow decisions under load do not count as a stall.
bool leader::stalled(const active& leading) const {
  if (leading.proposals.empty())
    return false;
  auto waits_since = std::max(leading.proposals.begin()->second.since, leading.decided_at);
  return clock().now() - waits_since > failure_detector_.timeout();
}

bool leader::has_majority(const active& leading) const {
  return !stalled(leading) && peers_->members.quorum(phase::accept, leading.free_slot()).satisfied_by(peers_->acceptors.nodes());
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
  auto disks = full_.assess(peers_->acceptors.nodes(), accept, stalled(leading), clock().now());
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
      names += (names.empty() ? "" : ",") + node_name(acceptor);
    environment_->log().error("leader: no majority has disk space, so writes fail with DISKFULL; reads still work; writes resume "
                              "without a restart when you free space; full_nodes={}",
                              names);
  }
  publish_lease(leading);
  leading.transfer_backoff = backoff{min_transfer_pause, max_transfer_pause};
  leading.transfer_backoff.tried(clock().now());
  send_heartbeat(leading);
}

// The connected acceptors lack disk space, but another leader may be connected to acceptors that have some.
void leader::transfer_if_disks_full(active& leading) {
  auto now = clock().now();
  auto slot = leading.free_slot();
  if (leading.blocking.empty() || leaders_.empty() || !leading.transfer_backoff.due(now)
      || !full_.quorum_may_have_space(peers_->members.for_slot(slot).acceptors(), peers_->members.quorum(phase::accept, slot)))
    return;
  leading.transfer_backoff.tried(now);
  auto next = std::find_if(leaders_.begin(), leaders_.end(), [this](auto& node) { return node.node > options_.node; });
  ask_to_lead((next == leaders_.end() ? leaders_.begin() : next)->node, "no connected quorum has disk space");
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
  update_peers(std::move(view), false);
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

} // namespace synod
