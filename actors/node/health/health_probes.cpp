#include "synod/actors/node/health/health_probes.hpp"

#include "synod/messages/operations.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod {

namespace {

/// The timer may fire slightly less than an interval after the previous probe.
constexpr auto min_probe_pause = health_probes::interval / 2;

/// The round of a probe is the time when it was sent, so a late reply needs no stored state.
message<schema::AskHighest> acceptor_probe(health_probes::time_point now) {
  builder<schema::AskHighest> ask;
  ask->setRound(static_cast<uint64_t>(now.time_since_epoch().count()));
  return ask.finish();
}

message<schema::Query> replica_probe(uint64_t number) {
  builder<schema::Query> query;
  query->setNumber(number);
  query->setIsProbe(true);
  operation_writer no_keys;
  no_keys.versions({});
  no_keys.write(query->initOperations());
  return query.finish();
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

} // namespace

// -- probing --------------------------------------------------------------------

void health_probes::on_peer(const peer& change) {
  auto renew = [&](auto& all) {
    all.erase(change.node);
    if (change.handle)
      all[change.node].handle = change.handle;
  };
  if (change.role == "acceptor")
    renew(acceptors_);
  else if (change.role == "replica")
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
    auto pause = replica.in_flight != 0 ? retry_pause : min_probe_pause;
    if ((node != self_.id && !asks_others) || (replica.asked && now - *replica.asked < pause))
      continue;
    replica.in_flight = ++reads_;
    replica.asked = now;
    replica.silent_since = replica.silent_since.value_or(now);
    all.push_back({replica.handle, caf::make_message(replica_probe(reads_))});
  }
  return all;
}

bool health_probes::needs_other_replicas() const {
  auto local = replicas_.find(self_.id);
  return self_.has("gateway") && (!self_.has("replica") || (local != replicas_.end() && is_quarantined(local->second)));
}

void health_probes::on_highest(schema::Highest::Reader highest, time_point now) {
  auto found = acceptors_.find(highest.getAcceptor());
  time_point sent{time_point::duration{static_cast<time_point::rep>(highest.getRound())}};
  if (found == acceptors_.end() || sent > now || sent < now - lifetime || sent < found->second.confirmed)
    return;
  found->second.confirmed = sent;
  found->second.can_vote = !highest.getCannotVote();
}

bool health_probes::on_read(schema::QueryReplies::Reader replies) {
  for (auto& [node, replica] : replicas_) {
    if (replica.in_flight == 0 || replica.in_flight != replies.getNumber())
      continue;
    replica.in_flight = 0;
    replica.silent_since.reset();
    if (!replies.getRefused())
      replica.confirmed = replica.asked;
    return true;
  }
  return false;
}

void health_probes::on_report(const message<schema::Performed>& report) {
  if (auto found = replicas_.find(report->getNode()); found != replicas_.end())
    found->second.report = report;
}

void health_probes::clear() {
  acceptors_.clear();
  replicas_.clear();
}

// -- judging --------------------------------------------------------------------

node_set health_probes::answering(const configuration& members, time_point now) const {
  return select_nodes(members.acceptors(), [&](node_id node) {
    auto found = acceptors_.find(node);
    return found != acceptors_.end() && is_recent(found->second.confirmed, now);
  });
}

node_set health_probes::voters(const configuration& members, time_point now) const {
  return select_nodes(answering(members, now), [this](node_id node) { return acceptors_.at(node).can_vote; });
}

bool health_probes::is_usable(const replica_state& replica, const configuration& members, time_point now) const {
  if (!replica.confirmed || is_quarantined(replica) || now - *replica.confirmed >= read_lifetime_)
    return false;
  return is_recent(replica.confirmed, now) || members.quorum(phase::promise).satisfied_by(answering(members, now));
}

/// Returns the local replica, or on a node without one any usable replica. Returns null if there is none.
const health_probes::replica_state* health_probes::serving_replica(const configuration& members, time_point now) const {
  for (auto& [node, replica] : replicas_)
    if (self_.has("replica") ? node == self_.id : is_usable(replica, members, now))
      return &replica;
  return nullptr;
}

std::string health_probes::why_no_reads(const configuration& members, time_point now) const {
  if (is_stopping())
    return "stopping: the node was asked to stop";
  if (!members.find(self_.id) && self_.has_paxos_role())
    return members.removed().contains(self_.id) ? "removed: the node is no longer a member"
                                                : "joining: the node becomes a member with synod-ctl add-node or replace-node";
  if (!self_.has("replica") && !self_.has("gateway"))
    return !self_.has("acceptor") || answering(members, now).contains(self_.id) ? "" : "silent: the acceptor does not answer";
  auto* replica = serving_replica(members, now);
  if (!self_.has("replica") && replica)
    return {};
  if (auto answered = answering(members, now); !members.quorum(phase::promise).satisfied_by(answered))
    return fmt::format("no majority: {} of {} acceptors answer", answered.size(), members.acceptors().size());
  if (!replica)
    return "no replica: no replica has answered a recent read";
  auto report = replica->report ? *replica->report : schema::Performed::Reader{};
  if (report.getQuarantined())
    return "quarantined: the state of the replica differs from that of a majority";
  if (report.getIsBehind() || (!is_usable(*replica, members, now) && report.getMissing() > 0))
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
  if (report.getDisksAreFull() || !members.quorum(phase::accept).satisfied_by(can_vote))
    return fmt::format("disks full: {} of {} acceptors can vote; the others have full or stalled disks, or do not answer",
                       can_vote.size(), members.acceptors().size());
  if (!report.getHasLeader())
    return "no leader: no heartbeat of an active leader arrives";
  return report.getMachineIsFull() ? "store full: the state machine refuses commands that add data" : "";
}

/// Writes need a quorum of acceptors, one leader and one replica. A node with a replica knows the state of no other replica, so
/// the lowest result of all nodes is the true one.
size_t health_probes::failures_tolerated(const configuration& members, const node_set& linked, time_point now) const {
  auto answered = answering(members, now);
  auto stays = [&](node_id node) {
    return !stopping_.contains(node) && (members.acceptors().contains(node) ? answered : linked).contains(node);
  };
  auto spare = [&](const node_set& nodes, size_t needed) { return std::max(select_nodes(nodes, stays).size(), needed) - needed; };
  auto quorum_size = std::max(members.quorum(phase::promise).needed(), members.quorum(phase::accept).needed());
  auto replicas = select_nodes(members.replicas(), [this](node_id node) {
    auto found = replicas_.find(node);
    return found == replicas_.end() || !found->second.report
           || !(is_quarantined(found->second) || found->second.report->getIsBehind());
  });
  return std::min({spare(voters(members, now), quorum_size), spare(members.leaders(), 1), spare(replicas, 1)});
}

/// The silence of a replica proves something only while another replica answers. The gateway itself decides when to leave a slow
/// local replica.
node_set health_probes::unusable_replicas(time_point now) const {
  auto has_usable =
    std::any_of(replicas_.begin(), replicas_.end(), [&](auto& entry) { return is_recent(entry.second.confirmed, now); });
  node_set found;
  for (auto& [node, replica] : replicas_) {
    auto is_silent = has_usable && node != self_.id && replica.silent_since && !is_recent(replica.silent_since, now);
    if (is_silent || is_quarantined(replica))
      found.insert(node);
  }
  return found;
}

message<schema::Health> health_probes::judge(const configuration& members, const node_set& linked, time_point now) const {
  builder<schema::Health> health{512};
  auto no_reads = why_no_reads(members, now);
  health->setNoReads(no_reads);
  health->setNoWrites(no_reads.empty() ? why_no_writes(members, now) : no_reads);
  auto* replica = serving_replica(members, now);
  health->setHasMajority(members.quorum(phase::promise).satisfied_by(answering(members, now))
                         || (replica && !self_.has("replica")));
  if (replica && replica->report) {
    health->setMissingSlots(replica->report->getMissing());
    if (replica->report->getHasLeader())
      health->setLeader(name_or_id(replica->report->getLeader(), &members));
  }
  health->setFailuresTolerated(static_cast<uint32_t>(failures_tolerated(members, linked, now)));
  health->setAcceptQuorum(static_cast<uint8_t>(members.quorum(phase::accept).needed()));
  health->setIsStopping(is_stopping());
  auto staying = select_nodes(voters(members, now), [this](node_id node) { return !stopping_.contains(node); });
  write_nodes(staying, health->initVoters(static_cast<unsigned>(staying.size())));
  auto unusable = unusable_replicas(now);
  write_nodes(unusable, health->initUnusableReplicas(static_cast<unsigned>(unusable.size())));
  auto leaving = select_nodes(stopping_, [this](node_id node) { return node != self_.id && replicas_.contains(node); });
  write_nodes(leaving, health->initStoppingReplicas(static_cast<unsigned>(leaving.size())));
  return health.finish();
}

} // namespace synod
