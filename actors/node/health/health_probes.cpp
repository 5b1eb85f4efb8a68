#include "synod/actors/node/health/health_probes.hpp"

#include "synod/messages/status.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod {

namespace {

/// The timer may fire slightly less than an interval after the previous probe.
constexpr auto min_probe_pause = timing::probe_interval / 2;

/// After so many rounds without service from the local replica, the other replicas get probes too.
constexpr unsigned max_failed_rounds = 3;

/// The round of a probe is the time when it was sent, so a late reply needs no stored state.
message<schema::AskHighest> acceptor_probe(health_probes::time_point now) {
  builder<schema::AskHighest> ask;
  ask->setRound(static_cast<uint64_t>(now.time_since_epoch().count()));
  return ask.finish();
}

message<schema::Probe> replica_probe(uint64_t number) {
  builder<schema::Probe> probe;
  probe->setNumber(number);
  return probe.finish();
}

node_set select_nodes(const auto& nodes, auto test) {
  node_set found;
  for (auto node : nodes)
    if (test(node))
      found.insert(node);
  return found;
}

void write_nodes(const node_set& nodes, capnp::List<uint32_t>::Builder to) {
  unsigned i = 0;
  for (auto node : nodes)
    to.set(i++, node);
}

/// A replica counts for the front from the moment when it has no lag, and for as long as it serves. One that still catches up
/// would lower the front, and thus hide the lag of others. `report` is a Performed or a Health.
void record_progress(auto& replica, const auto& report, slot_number slot_out) {
  replica.lag_ms = report.getLagMs();
  replica.condition = report.getCondition();
  auto has_caught_up = replica.lag_ms == 0 || (replica.front_slot && replica.lag_ms != unknown_lag_ms);
  replica.front_slot = is_serving(replica.condition) && has_caught_up && slot_out > 0 ? std::optional{slot_out} : std::nullopt;
}

} // namespace

// -- probing --------------------------------------------------------------------

void health_probes::on_peer(const peer& change) {
  auto renew = [&](auto& all) {
    all.erase(change.node);
    if (change.handle)
      all[change.node].handle = change.handle;
  };
  if (change.as<acceptor_actor>())
    renew(acceptors_);
  else if (change.as<replica_actor>())
    renew(replicas_);
  if (!change.handle)
    stopping_.erase(change.node);
}

std::vector<health_probes::probe> health_probes::due(time_point now) {
  std::vector<probe> all;
  for (auto& [node, acceptor] : acceptors_)
    if (now >= acceptor.next) {
      acceptor.next = now + min_probe_pause;
      all.push_back({acceptor.handle, caf::make_message(acceptor_probe(now))});
    }
  auto asks_others = needs_other_replicas();
  for (auto& [node, replica] : replicas_) {
    auto pause = replica.in_flight.empty() ? min_probe_pause : retry_pause;
    if ((node != self_.id && !asks_others) || (replica.asked && now - *replica.asked < pause))
      continue;
    if (replica.in_flight.size() == max_reads_in_flight)
      replica.in_flight.erase(replica.in_flight.begin());
    replica.in_flight[++reads_] = now;
    replica.asked = now;
    all.push_back({replica.handle, caf::make_message(replica_probe(reads_))});
  }
  return all;
}

bool health_probes::needs_other_replicas() const {
  auto local = replicas_.find(self_.id);
  auto has_failed = local != replicas_.end() && local->second.failed_rounds >= max_failed_rounds;
  return self_.serves_clients() && (!self_.has("replica") || has_failed);
}

message<schema::Health> health_probes::end_round(const configuration& members, const node_set& active, time_point now,
                                                 const node_weaknesses& known,
                                                 const std::function<void(schema::Health::Builder)>& add) {
  links_.end_round(active);
  auto any_serves = std::ranges::any_of(replicas_, [&](auto& entry) { return serves(entry.second, now); });
  for (auto& [node, replica] : replicas_) {
    auto has_failed = (node == self_.id || needs_other_replicas()) && !serves(replica, now);
    replica.failed_rounds = has_failed ? replica.failed_rounds + 1 : 0;
    replica.slow_rounds = has_failed && any_serves ? replica.slow_rounds + 1 : 0;
  }
  builder<schema::Health> health{512};
  write_health(*health, members, active, now, known);
  auto round = health->initRound();
  round.setNode(self_.id);
  write_nodes(active, round.initActiveNodes(static_cast<unsigned>(active.size())));
  auto contacts = links_.contacts();
  write_nodes(contacts, round.initContacts(static_cast<unsigned>(contacts.size())));
  round.setCountsSilence(members.quorum().satisfied_by(active));
  round.setMaxSilentRounds(links_.max_silent_rounds());
  round.setFront(front(members));
  if (add)
    add(*health);
  for (auto& [node, replica] : replicas_)
    if (replica.condition == schema::ReplicaCondition::WORKING && active.contains(node) && replica.confirmed)
      replica.confirmed = std::min(now, *replica.confirmed + timing::probe_interval);
  return health.finish();
}

/// Compared with the fastest replica, all others could lag at the same time, and the nodes of a majority would be unready. Only
/// a node without an acceptor makes that comparison: no write waits for such nodes, so they would hide each other's lag for good.
slot_number health_probes::front(const configuration& members) const {
  std::vector<slot_number> reached;
  for (auto& [node, replica] : replicas_)
    if (node != self_.id && members.replicas().contains(node) && !links_.is_lost(node) && replica.front_slot)
      reached.push_back(*replica.front_slot);
  std::ranges::sort(reached, std::greater{});
  return reached.empty() ? 0 : reached[self_.has("acceptor") ? reached.size() / 2 : 0];
}

void health_probes::on_health_of_peer(schema::Health::Reader health) {
  auto round = health.getRound();
  links_.on_report(round.getNode(), lists_node(round.getActiveNodes(), self_.id));
  if (auto found = replicas_.find(round.getNode()); found != replicas_.end()) {
    record_progress(found->second, health, health.getSlotOut());
    found->second.leader = leader_in(health);
    found->second.memory.clear();
    for (auto setting : health.getMemorySettings())
      found->second.memory.push_back({setting.getName().cStr(), setting.getBytes(), setting.getMaxBytes()});
  }
}

void health_probes::on_highest(schema::Highest::Reader highest, time_point now) {
  auto found = acceptors_.find(highest.getAcceptor());
  time_point sent{time_point::duration{static_cast<time_point::rep>(highest.getRound())}};
  if (found == acceptors_.end() || sent > now || sent < now - lifetime_ || sent < found->second.confirmed)
    return;
  found->second.confirmed = sent;
  found->second.can_vote = !highest.getCannotVote();
}

bool health_probes::on_read(schema::QueryReplies::Reader replies) {
  for (auto& [node, replica] : replicas_) {
    auto read = replica.in_flight.find(replies.getNumber());
    if (read == replica.in_flight.end())
      continue;
    if (!replies.getRefused()) {
      replica.answered = read->second;
      replica.confirmed = std::max(replica.confirmed, replica.answered);
    }
    replica.in_flight.erase(replica.in_flight.begin(), std::next(read));
    return true;
  }
  return false;
}

void health_probes::on_report(const message<schema::Performed>& report) {
  if (auto found = replicas_.find(report->getNode()); found != replicas_.end()) {
    found->second.report = report;
    record_progress(found->second, *report, report->getBelow());
  }
}

void health_probes::on_readiness(const role_readiness& reported) {
  if (reported.unready_reason.empty())
    unready_reasons_.erase(reported.role);
  else
    unready_reasons_[reported.role] = reported.unready_reason;
}

void health_probes::clear() {
  acceptors_.clear();
  replicas_.clear();
}

// -- judging --------------------------------------------------------------------

node_set health_probes::answering(const configuration& members, time_point now) const {
  return select_nodes(members.acceptors(), [&](node_id node) {
    auto found = acceptors_.find(node);
    return found != acceptors_.end() && is_recent(found->second.confirmed, now) && !links_.is_lost(node);
  });
}

node_set health_probes::voters(const configuration& members, time_point now) const {
  return select_nodes(answering(members, now), [this](node_id node) { return acceptors_.at(node).can_vote; });
}

bool health_probes::is_usable(const replica_state& replica, const configuration& members, time_point now) const {
  if (!replica.confirmed || !is_serving(replica.condition) || now - *replica.confirmed >= read_lifetime_)
    return false;
  return is_recent(replica.confirmed, now) || members.quorum().satisfied_by(answering(members, now));
}

/// Returns whether the replica answers reads and can pass writes on.
bool health_probes::serves(const replica_state& replica, time_point now) const {
  return is_recent(replica.confirmed, now) && replica.report && replica.report->getHasLeader() && is_serving(replica.condition);
}

/// A node without a replica needs no link to acceptors while another node's replica serves it.
bool health_probes::is_cut_off(const configuration& members, time_point now) const {
  auto linked = links_.reachable(members.acceptors());
  return !members.quorum().satisfied_by(linked) && (self_.has("replica") || !serving_replica(members, now));
}

/// Requires that the node is unready.
bool health_probes::is_busy(const configuration& members, time_point now) const {
  auto may_serve = [this](auto& entry) {
    return (self_.has("replica") ? entry.first == self_.id : !links_.is_lost(entry.first)) && !is_out_of_service(entry.second);
  };
  return !is_stopping() && unready_reasons_.empty() && members.find(self_.id) && !is_cut_off(members, now)
         && std::ranges::any_of(replicas_, may_serve);
}

/// Returns the local replica, or on a node without one a usable replica. Returns null if there is none.
/// Prefers the most up-to-date replica that `serves`, because a slow one may still report the previous leader.
const health_probes::replica_state* health_probes::serving_replica(const configuration& members, time_point now) const {
  auto progress = [&](const replica_state& replica) { return serves(replica, now) ? replica.report->getBelow() : 0; };
  const replica_state* found = nullptr;
  for (auto& [node, replica] : replicas_) {
    auto is_eligible = self_.has("replica") ? node == self_.id : is_usable(replica, members, now) && !links_.is_lost(node);
    if (is_eligible && (!found || progress(replica) > progress(*found)))
      found = &replica;
  }
  return found;
}

/// Returns the leader according to the most up-to-date replica that has one, for a node that probes no replica itself.
std::optional<leader_info> health_probes::leader_of_peers() const {
  const replica_state* found = nullptr;
  for (auto& [node, replica] : replicas_)
    if (replica.leader && !links_.is_lost(node) && (!found || replica.front_slot > found->front_slot))
      found = &replica;
  return found ? found->leader : std::nullopt;
}

std::string health_probes::why_no_reads(const configuration& members, time_point now, const node_weaknesses& known) const {
  if (is_stopping())
    return "stopping: the node was asked to stop";
  if (!members.find(self_.id) && self_.has_paxos_role())
    return members.has_removed(self_.id) ? "removed: the node is no longer a member"
           : members.find(self_.name)    ? "joining: the node waits to replace the member of its name"
                                         : "joining: the node becomes a member when you add it to the cluster";
  if (auto local = replicas_.find(self_.id);
      local != replicas_.end() && local->second.condition == schema::ReplicaCondition::LOADING)
    return fmt::format("loading: the replica has read {} % of its snapshot", local->second.report->getLoadedPercent());
  if (known.awaits_snapshots)
    return "joining: the node is a new member, and waits for the snapshots of that change";
  if (!self_.has("replica") && !self_.serves_clients())
    return !self_.has("acceptor") || answering(members, now).contains(self_.id) ? "" : "silent: the acceptor does not answer";
  auto* replica = serving_replica(members, now);
  if (!self_.has("replica") && replica)
    return {};
  if (auto answered = answering(members, now); !members.quorum().satisfied_by(answered))
    return fmt::format("no majority: {} of {} acceptors answer", answered.size(), members.acceptors().size());
  if (!replica)
    return "no replica: no replica has answered a recent read";
  auto report = replica->report ? *replica->report : schema::Performed::Reader{};
  if (replica->condition == schema::ReplicaCondition::QUARANTINED)
    return "quarantined: the state of the replica differs from that of a majority";
  if (replica->condition == schema::ReplicaCondition::STALLED)
    return "stalled: a call of the state machine does not return, or has ended the previous process";
  if (is_behind(*replica))
    return "lagging: the replica " + why_not_caught_up(report).value_or("");
  if (!is_usable(*replica, members, now) && report.getMissing() > 0)
    return fmt::format("lagging: the replica lacks {} slots", report.getMissing());
  return is_usable(*replica, members, now) ? "" : "no recent read: the replica has not completed a read round";
}

/// Requires that the node is ready for reads.
std::string health_probes::why_no_writes(const configuration& members, time_point now) const {
  auto* replica = serving_replica(members, now);
  auto can_vote = voters(members, now);
  if (!replica)
    return !self_.has("acceptor") || can_vote.contains(self_.id) ? "" : "disk full: the disk of the acceptor is full or stalled";
  auto report = replica->report ? *replica->report : schema::Performed::Reader{};
  if (report.getDisksAreFull() || !members.quorum().satisfied_by(can_vote))
    return fmt::format("disks full: {} of {} acceptors can vote; the others have full or stalled disks, or do not answer",
                       can_vote.size(), members.acceptors().size());
  if (report.getAwaitsAcceptor())
    return "restored: the cluster has only one acceptor; start the other nodes, and add them";
  if (!report.getHasLeader())
    return "no leader: no heartbeat of an active leader arrives";
  return report.getMachineIsFull() ? "store full: the state machine refuses commands that add data" : "";
}

/// Writes need a quorum of acceptors, one leader and one replica.
size_t health_probes::failures_tolerated(const configuration& members, const node_set& linked, time_point now,
                                         const node_weaknesses& known) const {
  auto answered = answering(members, now);
  auto stays = [&](node_id node) {
    auto may_end = stopping_.contains(node) || (node == self_.id && known.crashes > 0);
    return !may_end && (members.acceptors().contains(node) ? answered : linked).contains(node);
  };
  auto spare = [&](const node_set& nodes, size_t needed) { return std::max(select_nodes(nodes, stays).size(), needed) - needed; };
  auto quorum_size = members.quorum().needed();
  auto replicas = select_nodes(members.replicas(), [&](node_id node) {
    if (known.without_snapshot.contains(node))
      return false;
    auto found = replicas_.find(node);
    return found == replicas_.end() || is_serving(found->second.condition);
  });
  return std::min({spare(voters(members, now), quorum_size), spare(members.leaders(), 1), spare(replicas, 1)});
}

/// Writes the advice for the choice of a replica, and of a source for catching up.
void health_probes::write_replicas(schema::Health::Builder health, time_point now) const {
  node_set unusable, slow, leaving, working;
  auto reaches_leader = std::ranges::any_of(replicas_, [this](auto& entry) {
    auto& report = entry.second.report;
    return report && report->getHasLeader() && (report->getLeader() == self_.id || !links_.is_lost(report->getLeader()));
  });
  for (auto& [node, replica] : replicas_) {
    auto is_local = node == self_.id;
    // Such a replica may still answer reads, but it cannot pass writes on. If its node reaches the leader, it is only overloaded.
    auto lacks_leader = replica.slow_rounds >= max_failed_rounds && replica.report && !replica.report->getHasLeader()
                        && !(is_local && reaches_leader);
    if (links_.is_lost(node) || lacks_leader || (is_out_of_service(replica) && (is_local || needs_other_replicas())))
      unusable.insert(node);
    // Without lag, the local replica waits for the same slots as all others, even if one of them still answers reads.
    // The clients of a working replica would carry their slow queries to the next one.
    auto is_working = replica.condition == schema::ReplicaCondition::WORKING;
    if (replica.slow_rounds >= max_failed_rounds && ((!is_local && !is_working) || is_behind(replica)))
      slow.insert(node);
    if (is_working)
      working.insert(node);
    if (is_local)
      health.setLocalReplicaLags(!serves(replica, now) || replica.report->getDisksAreFull());
    else if (stopping_.contains(node))
      leaving.insert(node);
  }
  node_set lost;
  auto add_lost = [&](auto& connected) {
    for (auto& entry : connected)
      if (links_.is_lost(entry.first))
        lost.insert(entry.first);
  };
  add_lost(acceptors_);
  add_lost(replicas_);
  write_nodes(lost, health.initLostNodes(static_cast<unsigned>(lost.size())));
  write_nodes(unusable, health.initUnusableReplicas(static_cast<unsigned>(unusable.size())));
  write_nodes(slow, health.initSlowReplicas(static_cast<unsigned>(slow.size())));
  write_nodes(working, health.initWorkingReplicas(static_cast<unsigned>(working.size())));
  write_nodes(leaving, health.initStoppingReplicas(static_cast<unsigned>(leaving.size())));
}

message<schema::Health> health_probes::judge(const configuration& members, const node_set& linked, time_point now,
                                             const node_weaknesses& known) const {
  builder<schema::Health> health{512};
  write_health(*health, members, linked, now, known);
  return health.finish();
}

void health_probes::write_health(schema::Health::Builder health, const configuration& members, const node_set& linked,
                                 time_point now, const node_weaknesses& known) const {
  auto no_reads = why_no_reads(members, now, known);
  health.setCrashes(known.crashes);
  if (!unready_reasons_.empty())
    health.setUnreadyReason(fmt::format("role {}: {}", unready_reasons_.begin()->first, unready_reasons_.begin()->second));
  health.setNoReads(no_reads);
  health.setIsCutOff(is_cut_off(members, now));
  health.setIsBusy(!no_reads.empty() && !known.awaits_snapshots && is_busy(members, now));
  health.setNoWrites(no_reads.empty() ? why_no_writes(members, now) : no_reads);
  auto* replica = serving_replica(members, now);
  health.setHasMajority(members.quorum().satisfied_by(answering(members, now)) || (replica && !self_.has("replica")));
  if (replica && replica->report) {
    health.setLastLeader(replica->report->getLeader());
    write(ballot_of(replica->report->getLeaderBallot()), health.initLeaderBallot());
    health.setMissingSlots(replica->report->getMissing());
    if (replica->report->getHasLeader())
      health.setLeader(name_or_id(replica->report->getLeader(), &members));
  } else if (auto leader = self_.has("replica") || self_.serves_clients() ? std::nullopt : leader_of_peers()) {
    health.setLeader(leader->name);
    health.setLastLeader(leader->id);
    write(leader->under, health.initLeaderBallot());
  }
  health.setFailuresTolerated(static_cast<uint32_t>(failures_tolerated(members, linked, now, known)));
  health.setAcceptQuorum(static_cast<uint8_t>(members.quorum().needed()));
  health.setIsStopping(is_stopping());
  auto staying = select_nodes(voters(members, now), [this](node_id node) { return !stopping_.contains(node); });
  write_nodes(staying, health.initVoters(static_cast<unsigned>(staying.size())));
  if (auto local = replicas_.find(self_.id); local != replicas_.end() && local->second.report) {
    health.setSlotOut(local->second.report->getBelow());
    health.setCondition(local->second.condition);
    health.setLagMs(local->second.lag_ms);
    health.setDataBytes(local->second.report->getDataBytes());
    if (local->second.report->hasMemorySettings())
      health.setMemorySettings(local->second.report->getMemorySettings());
  }
  write_replicas(health, now);
}

void health_probes::write_peer_memory(const configuration& members, schema::NodeStatus::Builder to) const {
  std::vector<std::pair<node_id, const memory_setting*>> all;
  for (auto& [node, replica] : replicas_)
    for (auto& setting : replica.memory)
      if (members.replicas().contains(node))
        all.emplace_back(node, &setting);
  auto list = to.initPeerMemory(static_cast<unsigned>(all.size()));
  for (unsigned i = 0; auto [node, setting] : all) {
    list[i].setNode(name_or_id(node, &members));
    list[i].setName(setting->name);
    list[i].setBytes(setting->bytes);
    list[i++].setMaxBytes(setting->max_bytes);
  }
}

} // namespace synod
