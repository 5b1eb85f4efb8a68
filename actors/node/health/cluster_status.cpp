#include "synod/actors/node/health/cluster_status.hpp"

#include "synod/messages/facts.hpp"

#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <set>

namespace synod {

std::vector<std::string> silent_roles(const node_report& from) {
  auto silent = from.status->getStanding() == schema::Standing::RUNNING ? from.node.roles : std::vector<std::string>{};
  for (auto role : from.status->getRoles())
    std::erase(silent, std::string{role.getRole().cStr()});
  return silent;
}

slot_number highest_slot_out(reports_ref reports) {
  return highest(reports, [](auto& report) { return report.replica().getSlotOut(); });
}

cluster_version version_in_use(reports_ref reports) {
  cluster_version in_use;
  for (auto& report : reports)
    in_use = cluster_version::higher(in_use, cluster_version::of(report.replica().getVersion()));
  return in_use;
}

std::optional<schema::NodeStatus::Credential::Reader> credential_of(const node_report& from, const char* option) {
  if (from.status)
    for (auto credential : from.status->getCredentials())
      if (credential.getOption() == option)
        return credential;
  return std::nullopt;
}

std::optional<std::string> id_of(const node_report& from, const char* option) {
  auto credential = credential_of(from, option);
  return credential ? std::optional<std::string>{credential->getId().cStr()} : std::nullopt;
}

std::optional<uint32_t> failures_tolerated(reports_ref reports) {
  std::optional<uint32_t> lowest;
  for (auto& report : reports)
    if (report.status && report.status->getHealth().getHasMajority())
      lowest = std::min(lowest.value_or(UINT32_MAX), report.status->getHealth().getFailuresTolerated());
  for (auto& report : reports) // Probes bypass an interceptor, so such a node counts as a voter.
    for (auto role : report.status ? report.status->getRoles() : capnp::List<schema::RoleStatus>::Reader{})
      if (role.getInterceptor().getBlocks() && report.node.has("acceptor") && lowest > 0u)
        --*lowest;
  return lowest;
}

std::optional<cluster_problem> different_clusters(reports_ref reports) {
  auto first = std::ranges::find_if(reports, [](auto& report) { return report.cluster_id != 0; });
  auto is_foreign = [&](auto& report) { return report.cluster_id != 0 && report.cluster_id != first->cluster_id; };
  auto other = std::find_if(first, reports.end(), is_foreign);
  if (other == reports.end())
    return std::nullopt;
  auto describe = [](const node_report& report) {
    return fmt::format("node {} {}has performed {} slots", report.node.name,
                       report.status->getIsRestored() ? "was restored, and " : "",
                       std::max<slot_number>(1, report.replica().getSlotOut()) - 1);
  };
  return cluster_problem{
    "different-clusters", "",
    fmt::format(
      "nodes {} and {} belong to different clusters, because they were bootstrapped or restored separately ({}; {}); "
      "each cluster may have writes that the other lacks, so delete nothing; stop the nodes of the cluster that you give "
      "up, move their data directories aside, start them again, and add them",
      first->node.name, other->node.name, describe(*first), describe(*other))};
}

namespace {

/// Returns the problem if the nodes use different content for this option.
std::optional<cluster_problem> difference_in(reports_ref reports, const char* option) {
  std::set<std::string> ids;
  std::string list;
  for (auto& report : reports)
    if (auto id = id_of(report, option)) {
      ids.insert(*id);
      list += fmt::format("{}node {} has {}", list.empty() ? "" : ", ", report.node.name, *id);
    }
  if (ids.size() < 2)
    return std::nullopt;
  return cluster_problem{"credentials-differ", "",
                         fmt::format("the nodes differ in {}: {}; give all hosts the same files and settings", option, list)};
}

std::optional<cluster_problem> difference_in_preferences(reports_ref reports) {
  std::set<std::string> preferred;
  std::vector<std::string> list;
  for (auto& report : reports)
    if (report.status && report.status->hasPreferredLeader()) {
      std::string name = report.status->getPreferredLeader();
      preferred.insert(name);
      list.push_back(fmt::format("node {} prefers {}", report.node.name, name.empty() ? "none" : name));
    }
  preferred.erase(""); // Such a node causes no election. It may be waiting for its restart.
  if (preferred.size() < 2)
    return std::nullopt;
  return cluster_problem{"file-differs", "",
                         fmt::format("the nodes' settings differ in the preferred leader ({}), which causes needless elections; "
                                     "give all nodes the same one",
                                     fmt::join(list, ", "))};
}

/// Adds the problems that a node knows by itself, except those that the reports of all nodes show better.
void add_own_problems(std::vector<cluster_problem>& all, const node_report& from, reports_ref reports, bool covers_all_nodes) {
  std::set<std::string> covered{"not-connected", "replacing", "not-replaced", covers_all_nodes ? "no-leader" : "",
                                different_clusters(reports) ? "different-clusters" : ""};
  for (auto& found : all)
    if (found.node == from.node.name)
      covered.insert(found.code);
  for (auto known : from.status->getProblems())
    if (!covered.contains(known.getCode().cStr()))
      all.push_back({known.getCode().cStr(), from.node.name, known.getText().cStr()});
}

std::string nodes_text(const std::vector<std::string>& names) {
  return fmt::format("node{} {}", names.size() == 1 ? "" : "s", fmt::join(names, ", "));
}

void add_link_problems(std::vector<cluster_problem>& all, const node_report& from, reports_ref reports) {
  auto may_lack_connection = [&](const std::string& node) { // An unreachable node is reported separately.
    return std::ranges::any_of(
      reports, [&](auto& report) { return report.node.name == node && report.status->getUptimeMs() < connected_after_ms; });
  };
  auto& name = from.node.name;
  std::vector<std::string> missing;
  std::string failure;
  for (auto link : from.status->getConnections()) {
    std::string peer = link.getNode().cStr();
    if (link.getProblem().size() > 0) {
      all.push_back(
        {"node-refused", name, fmt::format("node {} cannot work with node {}: {}", name, peer, link.getProblem().cStr()), peer});
    } else if (!link.getUp() && !may_lack_connection(name) && !may_lack_connection(peer)) {
      missing.push_back(peer);
      if (link.getFailure().size() > 0)
        failure = fmt::format(": {}", link.getFailure().cStr());
    }
  }
  for (auto& peer : missing)
    all.push_back({"not-connected", name,
                   fmt::format("node {} is not connected to {}{}; check the network and firewalls between them", name,
                               nodes_text(missing), failure),
                   peer});
}

/// Returns the best news that any member has about the new node of that name, because one member can replace a node.
cluster_problem replacement_of(const std::string& name, reports_ref reports) {
  cluster_problem best{"replacing", name,
                       "node " + name
                         + " lacks the data directory of that member, and waits for its replacement; add the node if this lasts"};
  for (auto needs_operator : {true, false})
    for (auto& report : reports)
      for (auto known : report.status->getReplacements())
        if (known.getNode() == name.c_str() && known.getNeedsOperator() == needs_operator)
          best = {needs_operator ? "not-replaced" : "replacing", name, known.getText().cStr()};
  return best;
}

/// Adds the problems of nodes that run, but not as members.
void add_member_problems(std::vector<cluster_problem>& all, reports_ref reports) {
  configuration members;
  for (auto& report : reports)
    if (report.status->hasMembers() && report.status->getMembers().getNumber() >= members.number())
      members = configuration_of(report.status->getMembers());
  node_set lost_ids;
  std::vector<std::string> lost, joiners;
  for (auto& report : reports) {
    auto* known = members.find(report.node.name);
    auto has_roles = report.status->getStanding() == schema::Standing::RUNNING;
    if (!known) {
      if (report.status->hasMembers() && !members.has_removed(report.node.id))
        joiners.push_back(report.node.name);
    } else if (report.status && (!has_roles || known->id != report.node.id)) {
      lost_ids.insert(known->id);
      lost.push_back(known->name);
      if (has_roles && failures_tolerated(reports)) // Without a majority, the missing members are the cause.
        all.push_back(replacement_of(known->name, reports));
    }
  }
  if (!joiners.empty())
    all.push_back(
      {"not-a-member", "", fmt::format("{} joined, and must still be added; add each node to the cluster", nodes_text(joiners))});
  if (!lost.empty() && members.quorum().needs_one_of(lost_ids) && !failures_tolerated(reports))
    all.push_back(
      {"data-lost", "",
       fmt::format("no majority is left, because the data of {} is missing or outdated; mount any missing volume, or else "
                   "stop all nodes and restore the cluster from the data directories that remain; "
                   "move the old directories of all nodes aside, and keep them",
                   nodes_text(lost))});
}

/// Before the bootstrap, the first node's reason names every node that is absent or differs.
void keep_first_wait(std::vector<cluster_problem>& all, reports_ref reports) {
  auto first = std::ranges::find(all, "waiting", &cluster_problem::code);
  if (first != all.end() && std::ranges::all_of(reports, [](auto& report) { return report.cluster_id == 0; }))
    for (auto& problem : all)
      problem.is_consequence = &problem != &*first;
}

} // namespace

std::vector<cluster_problem> problems_of(reports_ref reports, uint64_t window, bool covers_all_nodes) {
  std::vector<cluster_problem> all;
  auto slot_out = highest_slot_out(reports);
  auto knows_progress = covers_all_nodes && slot_out != 0 && std::ranges::none_of(reports, &node_report::is_loading);
  for (auto& node_status : reports) {
    auto& name = node_status.node.name;
    auto report = [&](const char* code, std::string text) { all.push_back({code, name, std::move(text)}); };
    if (!node_status.status) {
      report("not-reached",
             fmt::format("node {}{} is unreachable: {}; check the node's process, its address and the network", name,
                         node_status.node.address.port == 0 ? "" : " at " + to_string(node_status.node.address),
                         node_status.problem));
      continue;
    }
    for (auto& role : silent_roles(node_status))
      report("role-silent",
             fmt::format("role {} of node {} is not running or does not answer; check the node's log", role, name));
    add_link_problems(all, node_status, reports);
    if (auto decided = node_status.leader().getDecidedBelow();
        knows_progress && node_status.leads() && decided >= slot_out + window)
      report("not-performed",
             fmt::format("slots below {} are decided, but no replica has performed slot {}; check the logs of the replicas",
                         decided, slot_out));
    if (auto newest = cluster_version::of(node_status.replica().getNewestVersion());
        newest.is_set() && !newest.includes(version_in_use(reports)))
      report("release-too-old", fmt::format("node {} supports up to version {}, but version {} is in use; upgrade that node",
                                            name, to_string(newest), to_string(version_in_use(reports))));
    add_own_problems(all, node_status, reports, covers_all_nodes);
  }
  for (auto* option : {"secret-file", "users-file", "resp-tls", "node-tls"})
    if (auto difference = difference_in(reports, option))
      all.push_back(std::move(*difference));
  for (auto& difference : {different_clusters(reports), difference_in_preferences(reports)})
    if (difference)
      all.push_back(*difference);
  if (auto kept = highest(reports, [](auto& report) { return report.acceptor().getFirstKept(); });
      knows_progress && kept > slot_out)
    all.push_back(
      {"state-lost", "",
       fmt::format("the slots below {} were truncated, but no reachable replica has performed slot {}; start a replica "
                   "that has its data directory, or restore the cluster from its directory or a backup",
                   kept, slot_out)});
  auto has_leader = std::any_of(reports.begin(), reports.end(), [](auto& report) { return report.answers("leader"); });
  if (covers_all_nodes && has_leader && std::ranges::none_of(reports, &node_report::leads))
    all.push_back(
      {"no-leader", "", "no reachable leader is active; check that a majority of acceptors is running and connected"});
  add_member_problems(all, reports);
  mark_consequences(all);
  keep_first_wait(all, reports);
  return all;
}

bool serves_clients(const node_report& report) {
  if (!report.status)
    return false;
  for (auto role : report.status->getClientRoles())
    if (report.node.has(role.cStr()))
      return true;
  return report.node.has("replica");
}

bool can_serve(reports_ref reports) {
  return std::ranges::any_of(
    reports, [](auto& report) { return serves_clients(report) && report.status->getHealth().getNoReads().size() == 0; });
}

std::vector<cluster_problem> status_problems(reports_ref reports, uint64_t window, bool covers_all_nodes) {
  auto all = problems_of(reports, window, covers_all_nodes);
  auto server = std::ranges::find_if(reports, serves_clients);
  if (all.empty() && covers_all_nodes && server != reports.end() && !can_serve(reports))
    all.push_back({"not-serving", "",
                   fmt::format("no node is ready for clients (node {}: {}); check the logs if this lasts", server->node.name,
                               server->status->getHealth().getNoReads().cStr())});
  auto is_starting = [](auto& report) {
    return report.status->getUptimeMs() < connected_after_ms && !why_unready(report.status->getHealth()).empty();
  };
  if (auto starting = std::ranges::find_if(reports, is_starting); all.empty() && starting != reports.end())
    all.push_back({"not-serving", starting->node.name,
                   fmt::format("node {} has just started, and is not ready ({}); check its log if this lasts",
                               starting->node.name, why_unready(starting->status->getHealth()))});
  return all;
}

} // namespace synod
