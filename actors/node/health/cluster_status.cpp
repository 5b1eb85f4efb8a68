#include "synod/actors/node/health/cluster_status.hpp"

#include <spdlog/fmt/fmt.h>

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
  return lowest;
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
  return cluster_problem{
    "credentials-differ", "",
    fmt::format("the nodes differ in {}: {}; give all hosts the same files and the same cluster file", option, list)};
}

/// Adds the problems that a node knows by itself, except those that the reports of all nodes show better.
void add_own_problems(std::vector<cluster_problem>& all, const node_report& from, bool covers_all_nodes) {
  std::set<std::string> covered{"not-connected", covers_all_nodes ? "no-leader" : ""};
  for (auto& found : all)
    if (found.node == from.node.name)
      covered.insert(found.code);
  for (auto known : from.status->getProblems())
    if (!covered.contains(known.getCode().cStr()))
      all.push_back({known.getCode().cStr(), from.node.name, known.getText().cStr()});
}

constexpr uint64_t connected_after_ms = 5000; // of uptime: until then nodes may still be connecting

} // namespace

std::vector<cluster_problem> problems_of(reports_ref reports, uint64_t window, bool covers_all_nodes) {
  std::vector<cluster_problem> all;
  auto has_just_started = [](const node_report& report) {
    return report.status && report.status->getUptimeMs() < connected_after_ms;
  };
  auto may_lack_connection = [&](const std::string& node) { // An unreachable node is reported separately.
    return std::any_of(reports.begin(), reports.end(),
                       [&](auto& report) { return report.node.name == node && (!report.status || has_just_started(report)); });
  };
  auto slot_out = highest_slot_out(reports);
  auto knows_progress = covers_all_nodes && slot_out != 0;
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
    for (auto link : node_status.status->getConnections())
      if (link.getProblem().size() > 0)
        report("node-refused", fmt::format("node {} refuses node {}: {}; check the logs of both nodes", name,
                                           link.getNode().cStr(), link.getProblem().cStr()));
      else if (!link.getUp() && !has_just_started(node_status) && !may_lack_connection(link.getNode().cStr()))
        report("not-connected", fmt::format("node {} is not connected to node {}; check the network and firewalls between them",
                                            name, link.getNode().cStr()));
    if (auto decided = node_status.leader().getDecidedBelow();
        knows_progress && node_status.leads() && decided >= slot_out + window)
      report("not-performed",
             fmt::format("slots below {} are decided, but no replica has performed slot {}; check the logs of the replicas",
                         decided, slot_out));
    if (auto lag = slot_out - node_status.replica().getSlotOut(); node_status.answers("replica") && lag >= window)
      report("replica-behind",
             fmt::format(
               "the replica of node {} lags by {} slots; wait for it to catch up, and check its log if the lag does not shrink",
               name, lag));
    if (auto newest = cluster_version::of(node_status.replica().getNewestVersion());
        newest.is_set() && !newest.includes(version_in_use(reports)))
      report("release-too-old", fmt::format("node {} supports up to version {}, but version {} is in use; upgrade that node",
                                            name, to_string(newest), to_string(version_in_use(reports))));
    add_own_problems(all, node_status, covers_all_nodes);
  }
  for (auto* option : {"secret-file", "users-file", "resp-tls"})
    if (auto difference = difference_in(reports, option))
      all.push_back(std::move(*difference));
  auto reached = std::find_if(reports.begin(), reports.end(), [](auto& report) { return report.cluster_id != 0; });
  auto is_foreign = [&](auto& report) { return report.cluster_id != 0 && report.cluster_id != reached->cluster_id; };
  if (auto other = std::find_if(reached, reports.end(), is_foreign); other != reports.end())
    all.push_back({"different-clusters", "",
                   fmt::format("nodes {} and {} belong to different clusters, because they were founded or restored separately; "
                               "keep one cluster, and let the other nodes join it with empty data directories",
                               reached->node.name, other->node.name)});
  if (auto kept = highest(reports, [](auto& report) { return report.acceptor().getFirstKept(); });
      knows_progress && kept > slot_out)
    all.push_back(
      {"state-lost", "",
       fmt::format("the slots below {} were truncated, but no reachable replica has performed slot {}; start a replica "
                   "that has its data directory, or restore a backup",
                   kept, slot_out)});
  auto has_leader = std::any_of(reports.begin(), reports.end(), [](auto& report) { return report.answers("leader"); });
  if (covers_all_nodes && has_leader && std::ranges::none_of(reports, &node_report::leads))
    all.push_back(
      {"no-leader", "", "no reachable leader is active; check that a majority of acceptors is running and connected"});
  return all;
}

} // namespace synod
