#include "synod/actors/node/health/ok_to_stop.hpp"

#include "synod/actors/acceptor/disk_latency.hpp"
#include "synod/actors/role/machine/first_engine.hpp"
#include "synod/actors/role/replica_lag.hpp"
#include "synod/messages/configuration.hpp"
#include "synod/messages/facts.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod {

namespace {

using node_status = message<schema::NodeStatus>;

bool runs_role(const node_status& status, const char* role) {
  for (auto running : status->getRoles())
    if (running.getRole() == role)
      return true;
  return false;
}

node_set voters_of(const node_status& status) {
  node_set voters;
  for (auto node : status->getHealth().getVoters())
    voters.insert(node);
  return voters;
}

/// Returns why a member that answers, or null for one that does not, cannot be relied on. Returns `nullopt` if it can.
std::optional<std::string> weakness_of(const node_status* status, bool ignores_crashes) {
  if (!status || !(*status)->hasHealth())
    return "does not answer";
  if (auto reason = (*status)->getHealth().getNoReads(); reason.size() > 0)
    return fmt::format("is not ready ({})", reason.cStr());
  if (auto reason = why_not_caught_up((*status)->getHealth()))
    return reason;
  if (auto crashes = (*status)->getHealth().getCrashes(); crashes > 0 && !ignores_crashes)
    return fmt::format("has crashed {} times in a row, and has run for less than a minute", crashes);
  if (runs_role(*status, "acceptor") && !voters_of(*status).contains((*status)->getId()))
    return "has a full or stalled disk";
  for (auto role : (*status)->getRoles())
    if (role.getAcceptor().getDoubtedSlot() != 0)
      return "is repairing its damaged log";
    else if (role.getInterceptor().getBlocks())
      return fmt::format("has the role {}, which blocks messages of Paxos", role.getRole().cStr());
  return std::nullopt;
}

/// Returns the slot below which a restarted replica cannot rely on the log. The acceptors have truncated these slots, or the
/// slots belong to an earlier configuration, whose majority may be gone.
slot_number first_learnable_slot(const std::vector<node_status>& reached) {
  slot_number first = 1;
  for (auto& status : reached) {
    if (status->getMembers().getNumber() > 0)
      first = std::max(first, status->getMembersFrom());
    for (auto role : status->getRoles())
      first = std::max(first, role.getAcceptor().getFirstKept());
  }
  return first;
}

/// Returns the slot_out with which the node's replica would restart, or 0 if the node has none.
slot_number restart_slot_of(const node_status& status) {
  for (auto role : status->getRoles())
    if (role.getRole() == "replica")
      return std::max<slot_number>(1, role.getReplica().getLatestSnapshot());
  return 0;
}

/// Returns whether the first write of a new cluster would wait for further replicas.
bool would_await_engine(const std::vector<node_status>& remaining, const configuration& members) {
  std::vector<engine_version> present;
  for (auto& status : remaining)
    for (auto role : status->getRoles()) {
      auto engine = engine_choice::of(role.getReplica());
      if (engine.number != 0)
        return false;
      if (engine.version != 0)
        present.push_back(engine.version);
    }
  return !present.empty() && !first_engine(present, members.replicas().size());
}

/// Returns 0 if the node has no acceptor, or has not measured its disk.
uint64_t sync_us_of(const node_status& status) {
  for (auto role : status->getRoles())
    if (role.hasAcceptor())
      return role.getAcceptor().getSyncUs();
  return 0;
}

/// Returns why the disk of an acceptor cannot replace a disk that syncs in `stopping_us`, or `nullopt` if it can.
std::optional<std::string> slowness_of(const node_status& status, uint64_t stopping_us) {
  constexpr uint64_t max_slowdown = 3; // The measurements of equal disks vary.
  constexpr uint64_t min_slow_us = std::chrono::microseconds{disk_latency::min_slow}.count();
  auto sync_us = sync_us_of(status);
  if (sync_us == 0)
    return "has not measured its disk since its start";
  if (sync_us >= min_slow_us && sync_us / max_slowdown > stopping_us)
    return "has a slow disk";
  return std::nullopt;
}

} // namespace

std::optional<std::string> why_not_stop(const std::string& name, const std::vector<node_status>& reached) {
  configuration members;
  for (auto& status : reached)
    if (members.nodes().empty() || status->getMembers().getNumber() > members.number())
      members = configuration_of(status->getMembers());
  if (members.nodes().empty())
    return "no node answers";
  uint64_t stopping_us = 0; // Stays 0 if writes already do without this node's disk.
  for (auto& status : reached)
    if (status->getNode() == name.c_str() && members.acceptors().contains(status->getId())
        && voters_of(status).contains(status->getId()))
      stopping_us = sync_us_of(status);
  // If a bad release crashes everywhere, its fix must be able to roll out.
  auto is_crashing = std::ranges::any_of(
    reached, [&](auto& status) { return status->getNode() == name.c_str() && status->getHealth().getCrashes() > 0; });
  std::vector<node_status> remaining;
  std::string causes;
  for (auto& node : members.nodes()) {
    if (node.name == name)
      continue;
    auto found = std::find_if(reached.begin(), reached.end(), [&](auto& status) { return status->getId() == node.id; });
    auto has_its_name = [&](auto& status) { return status->getNode() == node.name.c_str(); };
    if (found == reached.end() && std::ranges::any_of(reached, has_its_name))
      causes += fmt::format("; node {} runs without its earlier data, and is not yet a member again", node.name);
    else if (auto weakness = weakness_of(found == reached.end() ? nullptr : &*found, is_crashing))
      causes += fmt::format("; node {} {}", node.name, *weakness);
    else
      remaining.push_back(*found);
  }
  node_set usable; // A node with a slow disk still counts as a leader and as a replica.
  for (auto& status : remaining) {
    if (!members.acceptors().contains(status->getId()))
      continue;
    if (auto slowness = stopping_us > 0 ? slowness_of(status, stopping_us) : std::nullopt)
      causes += fmt::format("; node {} {}", status->getNode().cStr(), *slowness);
    else
      usable.insert(status->getId());
  }
  auto quorum = members.quorum();
  auto voters_seen_by = [&](const node_status& viewer) {
    node_set seen;
    for (auto& status : remaining)
      if (usable.contains(status->getId()) && voters_of(viewer ? viewer : status).contains(status->getId()))
        seen.insert(status->getId());
    return seen;
  };
  if (auto voters = voters_seen_by({}); !quorum.satisfied_by(voters))
    return fmt::format("{} of {} acceptors would be left, and a majority is {}{}", voters.size(), members.acceptors().size(),
                       quorum.needed(), causes);
  for (auto* role : {"leader", "replica"})
    if (std::none_of(remaining.begin(), remaining.end(),
                     [&](auto& status) { return runs_role(status, role) && quorum.satisfied_by(voters_seen_by(status)); }))
      return fmt::format("no other ready {} reaches a majority of the remaining acceptors{}", role, causes);
  if (would_await_engine(remaining, members))
    return fmt::format("too few replicas would be left to choose the new cluster's version of its engine, which the first write "
                       "does{}",
                       causes);
  auto first = first_learnable_slot(reached);
  if (std::ranges::none_of(remaining, [&](auto& status) { return restart_slot_of(status) >= first; }))
    return fmt::format("no other ready replica has a snapshot of the slots below {}, which a restart would need; a comparison of "
                       "the states causes snapshots{}",
                       first, causes);
  // A node that a role keeps unready has no clients to lose. If a bad release does that everywhere, its fix must be able to roll
  // out.
  if (std::ranges::any_of(
        reached, [&](auto& status) { return status->getNode() == name.c_str() && status->getHealth().hasUnreadyReason(); }))
    return std::nullopt;
  auto* stopping = members.find(name);
  for (auto& role : client_roles(reached)) {
    auto takes_clients = [&](auto& status) {
      return status->getNode() != name.c_str() && runs_role(status, role.c_str()) && status->hasHealth()
             && why_unready(status->getHealth()).empty();
    };
    if (stopping && stopping->has(role) && std::none_of(reached.begin(), reached.end(), takes_clients))
      return fmt::format("no other {} is ready for clients{}", role, causes);
  }
  return std::nullopt;
}

std::set<std::string> client_roles(const std::vector<node_status>& reached) {
  std::set<std::string> names;
  for (auto& status : reached)
    for (auto role : status->getClientRoles())
      names.emplace(role.cStr());
  return names;
}

} // namespace synod
