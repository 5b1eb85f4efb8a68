// Part of class leader: the messages that decide which leader is active (explanations/liveness.md).
#include "synod/actors/leader/leader.hpp"

#include <spdlog/spdlog.h>

namespace synod {

// -- heartbeats and fitness ---------------------------------------------------

void leader::send_heartbeats() {
  if (std::holds_alternative<passive>(state_))
    return;
  auto heartbeat = [this](uint64_t transit_bytes) {
    builder<schema::Heartbeat> built;
    write(ballot_, built->initBallot());
    // A leader that has to go may be unable to reach a successor, so it must not prevent elections.
    built->setIsFit(fitness_ == schema::Fitness::FIT && elections_.may_lead());
    built->setTransitBytes(transit_bytes);
    return built.finish();
  };
  for (auto& to : peers_->acceptors) {
    deadlines_.on_heartbeat_sent(to.node, running_time());
    send(to.handle, heartbeat(0));
  }
  uint64_t undecided_bytes = 0;
  if (auto* leading = std::get_if<active>(&state_))
    for (auto& [slot, proposal] : leading->proposals)
      undecided_bytes += proposal.pvalue.size_bytes();
  for (auto& to : peers_->replicas)
    send(to.handle, heartbeat(undecided_bytes + to.flow->unacknowledged_bytes()));
}

void leader::on_heartbeat_reply(const message<schema::HeartbeatReply>& reply) {
  clock_.note(reply->getAcceptor(), reply->getWallClock(), clock().now());
  deadlines_.on_reply(*reply);
  if (auto promised = ballot_of(reply->getBallot()); promised > ballot_) // An idle leader gets no p2b that would preempt it.
    on_preempted(promised);
}

// Health: the node has completed a round. Its bytes may all have arrived at the start, so a crash is noticed no later.
void leader::on_health(schema::Health::Reader health) {
  auto start = running_time() - timing::probe_interval;
  for (auto node : health.getRound().getContacts()) {
    detector_.on_bytes(node, start);
    deadlines_.on_bytes(node, start);
  }
}

void leader::update_fitness() {
  auto now = running_time();
  leader_deadlines::task work{};
  if (auto* leading = std::get_if<active>(&state_))
    work = {leading->free_slot(), leading->free_slot() + 1, leading->waits_since(), detector_.timeout()};
  else if (auto* election = std::get_if<candidate>(&state_)) // Promises may wait for the lease of the previous leader.
    work = {.first_slot = elections_.decided_below(),
            .end_slot = configurations::no_end,
            .since = election->adoption.progress_at,
            .timeout = detector_.timeout() + options_.leasing.length,
            .is_phase_1 = true};
  else
    return;
  work.doublings = elections_.recent_stalls(now);
  auto before = std::exchange(fitness_, deadlines_.assess(*peers_, work, now));
  if (fitness_ == before)
    return;
  send_heartbeats();
  if (auto* leading = std::get_if<active>(&state_))
    log_fitness(*leading);
}

void leader::log_fitness(const active& leading) {
  auto& log = environment_->log();
  if (fitness_ == schema::Fitness::FIT) {
    events_.changed("able to decide", "a majority answers");
    log.info("leader: a majority of acceptors answers again");
  } else if (fitness_ == schema::Fitness::STALLED) {
    events_.changed("unable to decide", "the votes are overdue");
    log.warn("leader: a majority of acceptors answers, but their votes are overdue; check their disks and the bandwidth of the "
             "links; unacknowledged_bytes={}",
             peers_->acceptors.max_unacknowledged_bytes());
  } else if (has_majority(leading)) {
    events_.changed("unable to decide", "no replica is connected");
    log.warn("leader: no replica is connected, so no commands are performed; check the other nodes and the network");
  } else {
    events_.changed("unable to decide", "no majority answers");
    log.warn("leader: no majority of acceptors answers, so no commands are performed; check the other nodes and the network; "
             "connected_acceptors={}",
             peers_->acceptors.size());
  }
}

bool leader::has_majority(const active& leading) const {
  return peers_->members.quorum(leading.free_slot()).satisfied_by(deadlines_.answering(*peers_, running_time()));
}

// -- elections and transfers --------------------------------------------------

// A passive leader that suspects the active one asks the acceptors for a pre-vote, and a relay to take over. The acceptors
// agree if the active leader has failed. The relay agrees if only the link has failed.
void leader::seek_election() {
  if (!std::holds_alternative<passive>(state_))
    return;
  auto now = running_time();
  auto can_win = elections_.may_compete() && !peers_->replicas.empty()
                 && peers_->is_promise_quorum(peers_->acceptors.nodes(), elections_.decided_below());
  if (!can_win && !detector_.watched()) // Otherwise all leaders of a starting cluster would compete when a quorum connects.
    detector_.start(options_.first, now);
  if (can_win && detector_.suspects(now))
    pre_vote_.open(ballot{}, now);
  else if (!can_win || !pre_vote_.is_for_takeover())
    pre_vote_.close();
  if (auto question = pre_vote_.take_question(now))
    for (auto& to : peers_->acceptors)
      send(to.handle, question);
  ask_to_lead(elections_.take_relay(leaders_.nodes(), now));
}

void leader::on_pre_vote(const message<schema::PreVote>& answer) {
  seek_election(); // Closes the question if its cause has gone.
  if (!peers_->acceptors.find(answer->getAcceptor()) || !pre_vote_.add(*answer, running_time()))
    return events_.ignored("PreVote", "its question is closed", {{"acceptor", node_ref{answer->getAcceptor()}}});
  if (peers_->is_promise_quorum(pre_vote_.agreed(), elections_.decided_below()))
    start_election(pre_vote_.is_for_takeover() ? elections_.cause_of_takeover()
                                               : elections_.cause_of_suspicion(leaders_.nodes()));
}

void leader::ask_to_lead(std::optional<node_id> successor) {
  if (!successor)
    return;
  builder<schema::TakeOver> request;
  request->setPing(*make_ping());
  request->setSilence(static_cast<uint64_t>(detector_.silence(running_time()).count()));
  send(leaders_.handle_of(*successor), request.finish());
}

// TakeOver: the active leader transfers its leadership, or a passive one has no contact with the active leader.
void leader::on_take_over(const message<schema::TakeOver>& request) {
  auto ping = request->getPing();
  auto replaced = ballot_of(ping.getBallot());
  on_ping(ping);
  if (!accepts_request_to_lead())
    return;
  if (replaced.leader == ping.getNode() && replaced == detector_.watched())
    return start_election(elections_.cause_of_transfer(ping.getNode()));
  if (elections_.accepts_takeover(*request, running_time()))
    pre_vote_.open(replaced, running_time()); // The answers show that this leader reaches a quorum.
  seek_election();
}

void leader::on_lead() {
  if (accepts_request_to_lead())
    start_election(elections::cause_of_move());
}

bool leader::accepts_request_to_lead() const {
  if (std::holds_alternative<passive>(state_))
    return elections_.accepts_request(running_time());
  events_.ignored("request to lead", "this leader is already a candidate or active");
  return false;
}

// The node is about to stop. Start no further election, and reply when another leader has taken over or none can.
caf::result<caf::ok_atom> leader::on_retire() {
  elections_.retire();
  // A candidate's p1a may have preempted the active leader, so a candidate first finishes its election.
  if (std::holds_alternative<passive>(state_) || leaders_.empty())
    return caf::ok_atom::value;
  environment_->log().info("leader starts a leadership transfer, because this node is stopping; ballot={}",
                           elections_.name_of(ballot_));
  transfer_reply_ = make_response_promise<caf::ok_atom>();
  if (leads()) {
    next_pings_ = running_time() + options_.times.ping_interval; // Delays the next request to take over.
    ask_to_lead(elections_.successor(leaders_.nodes(), running_time()));
  }
  return transfer_reply_;
}

// The successor may need this node's acceptor, so the node stays until the successor is active.
void leader::finish_transfer() {
  if (transfer_reply_.pending())
    transfer_reply_.deliver(caf::ok_atom::value);
}

// -- pings --------------------------------------------------------------------

void leader::send_pings() {
  auto ping = make_ping();
  for (auto& to : leaders_)
    send(to.handle, ping);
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

void leader::on_ping(schema::Ping::Reader ping) {
  clock_.note(ping.getNode(), ping.getWallClock(), clock().now());
  if (!leads()) // The active leader computes the cluster time itself, and ignores reports from former leaders.
    clock_.on_report(ping.getClusterTime(), clock().now());
  auto reported = ballot_of(ping.getBallot());
  if (leads() && reported > ballot_) // The others watch that ballot, even if no acceptor has promised it.
    on_preempted(reported);
  if (reported > ballot_ && reported.leader == ping.getNode() && reported.round <= max_round) {
    // The sender has won an election. A leader that still watched the previous ballot would start another one.
    if (std::holds_alternative<passive>(state_))
      detector_.on_higher_ballot(reported, running_time());
    ask_successor_to_decide_again(ping);
    finish_transfer();
  }
  if (ping.getWasPlanned())
    detector_.on_planned(reported);
  answer_ping();
}

void leader::answer_ping() {
  if (!current_sender())
    return events_.ignored("Ping", "it has no sender");
  auto* leading = std::get_if<active>(&state_);
  // A passive leader omits its own ballot, which it may never have used. Other leaders would start to watch that ballot.
  auto own = std::holds_alternative<passive>(state_) ? ballot{} : ballot_;
  builder<schema::Pong> pong;
  pong->setNode(options_.node);
  write(std::max(detector_.watched().value_or(ballot{}), own), pong->initBallot());
  pong->setActive(leading != nullptr);
  pong->setFitness(fitness_);
  elections_.write_counts(*pong, running_time());
  pong->setHasLeaderContact(std::holds_alternative<passive>(state_) && detector_.watched_is_alive(running_time()));
  pong->setWallClock(environment_->wall_clock_ms());
  pong->setDecidedBelow(leading ? leading->decided.below() : elections_.decided_below());
  pong->setPerformedBelow(elections_.may_lead() ? transfer_.local_progress() : 0); // 0 makes the leader choose another successor.
  if (leading)
    write(cluster_time(), pong->initClusterTime());
  send(caf::actor_cast<leader_actor>(current_sender()), pong.finish());
}

void leader::on_pong(const message<schema::Pong>& pong) {
  clock_.note(pong->getNode(), pong->getWallClock(), clock().now());
  if (leaders_.find(pong->getNode()))
    transfer_.set_remote_progress(pong->getNode(), pong->getPerformedBelow(), running_time());
  elections_.recall_stalls(pong->getStalls(), running_time());
  if (leads())
    return;
  clock_.on_report(pong->getClusterTime(), clock().now());
  auto winner = elections_.on_pong(*pong, leaders_.nodes(), running_time());
  if (winner && (!is_candidate() || *winner > ballot_))
    finish_transfer();
  skip_decided(pong->getDecidedBelow());
}

} // namespace synod
