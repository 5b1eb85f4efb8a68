// Part of class leader: cluster time, peers and the timer.
#include "synod/actors/leader/leader.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>

namespace synod {

// -- cluster time -------------------------------------------------------------

void leader::note_wall_clock(node_id node, int64_t wall_clock_ms) {
  clock_.note(node, wall_clock_ms, clock().now());
}

// The active leader computes the cluster time itself, and ignores reports from former leaders.
void leader::note_cluster_time(schema::ClusterTime::Reader reported) {
  if (auto interval = interval_of(reported); interval && !std::holds_alternative<active>(state_))
    clock_.set_from_leader(*interval, clock().now());
}

std::optional<cluster_clock::interval> leader::cluster_time() {
  return clock_.median(environment_->wall_clock_ms(), clock().now());
}

// -- peers and timer ----------------------------------------------------------

void leader::on_tick() {
  delayed_send(this, tick_interval, tick_atom_v);
  send_acks(*this, acks_, options_.node);
  auto now = clock().now();
  auto late = last_tick_ == time_point{} ? time_point::duration{0} : now - last_tick_ - tick_interval;
  if (late > tick_interval)
    failure_detector_.on_local_pause(std::chrono::duration_cast<std::chrono::milliseconds>(late), now);
  auto* blocker = loop_activity::current ? loop_activity::current->blocker.exchange(nullptr) : nullptr;
  if (late > options_.leading.min_timeout)
    environment_->log().warn(
      "this process was paused or overloaded for {} ms, which can cause elections; check the host's load and slow commands{}{}",
      late / std::chrono::milliseconds{1}, blocker ? "; running_role=" : "", blocker ? blocker : "");
  last_tick_ = now;
  if (leads() || failure_detector_.watched_is_alive(now))
    failure_detector_.on_quiet_time(tick_interval);
  // Check on the tick, because clock readings arrive with every p2b.
  if (auto wrong = clock_.check_local_clock(environment_->wall_clock_ms(), now); wrong && *wrong)
    environment_->log().warn("this node's wall clock is far from the others'; log time is not affected; check the time "
                             "synchronization of this host; clock_limit_ms={}",
                             options_.clock_limit.count());
  else if (wrong)
    environment_->log().info("this node's wall clock agrees with the others' again");
  if (auto* leading = std::get_if<active>(&state_)) {
    leading->proposals.retransmit(now, [this](auto& entry) { send(entry.commander, tick_atom_v); });
    retransmit(leading->recovery_scout, now);
    log_majority_change(*leading);
    update_full_acceptors(*leading);
    update_thrifty_quorum(*leading);
    transfer_if_disks_full(*leading);
    ask_for_lease(*leading);
    publish_lease(*leading);
    if (now - leading->last_heartbeat >= options_.leading.ping_interval) {
      send_heartbeat(*leading);
      ping(true);
      transfer_if_needed(leading->decided.below(), now);
    }
    return;
  }
  // Without contact to an active leader, ping all leaders to find one.
  if (failure_detector_.ping_due(now))
    ping(!failure_detector_.watched_is_alive(now));
  if (auto* election = std::get_if<candidate>(&state_))
    retransmit(election->adoption, now); // A candidate keeps its ballot until it is adopted or preempted.
  else
    start_election_if_due(now);
}

void leader::retransmit(running_scout& running, time_point now) {
  if (!running.scout || !running.retry.due(now))
    return;
  send(running.scout, tick_atom_v);
  running.retry.tried(now);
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
  if (change.role == "leader") {
    if (change.node == options_.node)
      return;
    leaders_.renew(change);
    transfer_.forget(change.node);
    if (change.handle) {
      failure_detector_.on_connected(change.node, clock().now());
      if (!leads())
        send_ping(leaders_.handle_of(change.node), false);
    } else if (failure_detector_.on_disconnected(change.node) && !leads()) {
      ping(true);
    }
    if (leaders_.empty())
      finish_handover();
    return;
  }
  auto view = std::make_shared<peer_view>(*peers_);
  if (change.role == "acceptor")
    view->acceptors.renew(change);
  else if (change.role == "replica")
    view->replicas.renew(change);
  else
    return;
  update_peers(std::move(view), change.role == "acceptor" && change.handle); // Messages on the previous connection may be lost.
  if (auto* leading = std::get_if<active>(&state_)) {
    if (change.role == "replica" && change.node == options_.node)
      leading->published_lease = {}; // The new replica has not received the lease.
    publish_lease(*leading);
    send_heartbeat(*leading);
    update_full_acceptors(*leading);
    update_thrifty_quorum(*leading);
  }
}

void leader::update_peers(std::shared_ptr<const peer_view> view, bool resend) {
  peers_ = std::move(view);
  auto notify = [&](auto& actor) {
    send(actor, peers_);
    if (resend)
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

} // namespace synod
