// Part of class leader: elections, leadership transfer, and pings between leaders.
#include "synod/actors/leader/leader.hpp"

#include "synod/actors/role/check_invariant.hpp"

#include <spdlog/spdlog.h>

#include <algorithm>

namespace synod {

// -- elections ----------------------------------------------------------------

void leader::start_election(std::string_view cause, bool requested, bool planned) {
  step_down();
  auto fresh = scouts_ == 0 && !failure_detector_.watched(); // The paper's first ballot is <0, leader>.
  ballot next{fresh ? 0 : failure_detector_.next_round(ballot_.round), options_.node, options_.incarnation};
  check_invariant(fresh || next > ballot_, "C1", "leader {} would go from ballot {} to {}", options_.node, to_string(ballot_),
                  to_string(next));
  ballot_ = next;
  ++elections_;
  planned_ballot_ = planned ? ballot_ : planned_ballot_;
  environment_->log().info("leader starts an election: {}; candidate={} ballot={}", cause, node_name(options_.node),
                           to_string(ballot_));
  events_.changed("candidate", "an election starts", {{"ballot", ballot_}, {"cause", cause}});
  state_ = candidate{start_scout(ballot_, decided_below_, 0), requested, clock().now()};
}

void leader::restart_election(const candidate& before) {
  start_election("the configuration changed during the previous election", before.requested, ballot_ == planned_ballot_);
}

void leader::start_election_if_due(time_point now) {
  if (!may_lead() || !failure_detector_.timed_out(now) || !peers_->can_reach_promise_quorum(decided_below_))
    return;
  auto& watched = failure_detector_.watched();
  std::string cause = "no active leader is known";
  if (watched && watched->leader != options_.node)
    cause = fmt::format("the leader on node {} {}", node_name(watched->leader),
                        leaders_.find(watched->leader) ? "is connected, but has not confirmed in time that it leads a majority"
                                                       : "is disconnected");
  if (auto relay = failure_detector_.take_relay(leaders_.nodes(), now)) {
    environment_->log().info("leader asks node {}, which is better connected, to start an election: {}", node_name(*relay),
                             cause);
    return ask_to_lead(*relay, "the successor still has contact with the active leader");
  }
  start_election(cause);
}

// HigherBallot: an idle leader sends no p2a, so no acceptor preempts it. A replica reports the higher ballot instead.
void leader::on_higher_ballot(const message<schema::HigherBallot>& report) {
  if (!leads())
    return events_.ignored("HigherBallot", "this leader is not active");
  on_preempted(ballot_of(report->getBallot()));
}

// -- leadership transfer ------------------------------------------------------

void leader::transfer_if_needed(slot_number decided_below, time_point now) {
  auto connected = leaders_.nodes();
  if (may_lead()) {
    if (auto successor = transfer_.successor(decided_below, connected, now))
      ask_to_lead(*successor, "the local replica lags too far to propose");
    return;
  }
  std::vector<node_id> eligible;
  for (auto node : peers_->members.latest().leaders())
    if (connected.contains(node))
      eligible.push_back(node);
  std::stable_partition(eligible.begin(), eligible.end(),
                        [&](auto node) { return transfer_.is_ready(node, decided_below, now); });
  if (!eligible.empty()) // Round robin, because some leaders may be unable to take over.
    ask_to_lead(eligible[transfer_requests_++ % eligible.size()],
                is_retiring_ ? "this node is stopping" : "this leader was removed from the configuration");
}

// The node is about to stop. Start no further election, and reply when another leader has taken over or none can.
caf::result<caf::ok_atom> leader::on_retire() {
  is_retiring_ = true;
  // A candidate's p1a may have preempted the active leader, so a candidate first finishes its election.
  if (std::holds_alternative<passive>(state_) || leaders_.empty())
    return caf::ok_atom::value;
  environment_->log().info("leader hands over, because this node is stopping; ballot={}", to_string(ballot_));
  handover_ = make_response_promise<caf::ok_atom>();
  if (auto* leading = std::get_if<active>(&state_)) {
    send_heartbeat(*leading); // The next request to take over then waits for a whole ping interval.
    transfer_if_needed(leading->decided.below(), clock().now());
  }
  return handover_;
}

// The successor may need this node's acceptor, so the node stays until the successor is active.
void leader::finish_handover() {
  if (handover_.pending())
    handover_.deliver(caf::ok_atom::value);
}

void leader::ask_to_lead(node_id successor, const char* reason) {
  events_.changed("asking another leader to take over", reason, {{"successor", node_ref{successor}}});
  send_ping(leaders_.handle_of(successor), true);
}

void leader::on_asked_to_lead(schema::Ping::Reader ping, bool leader_alive) {
  if (!std::holds_alternative<passive>(state_))
    return events_.ignored("request to lead", "this leader is already a candidate or active");
  if (!leader_alive)
    return events_.ignored("request to lead", "this leader has no contact with the active leader");
  if (!may_lead())
    return events_.ignored("request to lead", "this leader is stopping, or is not in the latest configuration");
  if (!current_sender())
    return start_election("an operator asked this node to lead", true, true);
  auto planned = ballot_of(ping.getBallot()).leader == ping.getNode();
  auto cause = fmt::format("node {} {}", node_name(ping.getNode()),
                           planned ? "transfers its leadership" : "cannot reach the active leader and asked this node to lead");
  start_election(cause, true, planned);
}

// -- pings --------------------------------------------------------------------

void leader::ping(bool all_leaders) {
  failure_detector_.pinged(clock().now());
  auto& watched = failure_detector_.watched();
  for (auto& to : leaders_)
    if (all_leaders || (watched && to.node == watched->leader))
      send_ping(to.handle, false);
}

void leader::send_ping(const leader_actor& to, bool requests_election) {
  builder<schema::Ping> ping;
  ping->setNode(options_.node);
  ping->setWallClock(environment_->wall_clock_ms());
  ping->setRequestsElection(requests_election);
  write(leads() ? ballot_ : failure_detector_.watched().value_or(ballot{}), ping->initBallot());
  ping->setWasPlanned(leads() && ballot_ == planned_ballot_);
  if (std::holds_alternative<active>(state_))
    write(cluster_time(), ping->initClusterTime());
  send(to, ping.finish());
}

void leader::on_ping(const message<schema::Ping>& ping) {
  note_wall_clock(ping->getNode(), ping->getWallClock());
  note_cluster_time(ping->getClusterTime());
  auto reported = ballot_of(ping->getBallot());
  if (leads() && reported > ballot_) // An idle leader sends no p2a, so no acceptor preempts it.
    on_preempted(reported);
  if (reported > ballot_ && reported.leader == ping->getNode() && reported.round <= max_round) {
    // The sender has won an election. A leader that still watched the previous ballot would start another one.
    if (std::holds_alternative<passive>(state_))
      failure_detector_.on_higher_ballot(reported, clock().now());
    finish_handover();
  }
  if (ping->getWasPlanned())
    failure_detector_.on_planned(reported);
  auto leader_alive = failure_detector_.watched_is_alive(clock().now());
  if (ping->getRequestsElection())
    on_asked_to_lead(*ping, leader_alive);
  auto* leading = std::get_if<active>(&state_);
  if (!current_sender())
    return; // The local node sent the ping for an operator, and expects no pong.
  // A passive leader omits its own ballot, which it may never have used. Other leaders would start to watch that ballot.
  auto own = std::holds_alternative<passive>(state_) ? ballot{} : ballot_;
  builder<schema::Pong> pong;
  pong->setNode(options_.node);
  write(std::max(failure_detector_.watched().value_or(ballot{}), own), pong->initBallot());
  pong->setActive(leading && !stalled(*leading));
  pong->setHasLeaderContact(!leading && leader_alive);
  pong->setWallClock(environment_->wall_clock_ms());
  pong->setDecidedBelow(leading ? leading->decided.below() : decided_below_);
  pong->setPerformedBelow(transfer_.local_progress());
  if (leading)
    write(cluster_time(), pong->initClusterTime());
  send(caf::actor_cast<leader_actor>(current_sender()), pong.finish());
  // The sender has probably noticed the same loss a moment later than this leader, and so may others. Ask again now.
  if (std::holds_alternative<passive>(state_) && failure_detector_.take_doubted_relay(ping->getNode()))
    this->ping(true);
}

void leader::on_pong(const message<schema::Pong>& pong) {
  note_wall_clock(pong->getNode(), pong->getWallClock());
  note_cluster_time(pong->getClusterTime());
  if (leaders_.find(pong->getNode()))
    transfer_.set_remote_progress(pong->getNode(), pong->getPerformedBelow(), clock().now());
  if (leads())
    return;
  auto decided_below = pong->getDecidedBelow();
  if (decided_below > decided_below_)
    failure_detector_.on_decisions(decided_below - decided_below_);
  update_watched_leader(*pong);
  skip_decided(decided_below);
  if (std::holds_alternative<passive>(state_) && failure_detector_.is_leader_lost(clock().now()))
    start_election_if_due(clock().now()); // The pong may have confirmed the loss, so do not wait for the tick.
}

void leader::update_watched_leader(schema::Pong::Reader pong) {
  auto reported = ballot_of(pong.getBallot());
  if (reported.round > max_round)
    return events_.ignored("Pong", "the round is out of range", {{"ballot", reported}});
  failure_detector_.on_pong(pong, leaders_.nodes(), clock().now());
  auto sender_is_active = pong.getActive() && reported.leader == pong.getNode() && failure_detector_.watched() == reported;
  if (sender_is_active && std::exchange(logged_winner_, reported) != reported)
    environment_->log().info("the active leader is on node {0}; ballot={1} leader={0}", node_name(reported.leader),
                             to_string(reported));
  if (sender_is_active && (reported > ballot_ || std::holds_alternative<passive>(state_)))
    finish_handover();
  auto* election = std::get_if<candidate>(&state_);
  if (!sender_is_active || !election || election->adoption.answered || election->requested)
    return;
  // A p1a with a higher ballot is already in flight, and will preempt that leader. A candidate that gave up now would leave the
  // cluster without a leader. So give up only when the acceptors evidently do not promise, for example because of a lease.
  if (reported > ballot_ || clock().now() - election->since >= options_.leading.min_timeout) {
    environment_->log().info("leader cancels its election: the active leader on node {} answers; ballot={}",
                             node_name(reported.leader), to_string(ballot_));
    events_.changed("passive", "the active leader answers", {{"leader", node_ref{reported.leader}}});
    step_down();
  }
}

} // namespace synod
