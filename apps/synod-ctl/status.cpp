#include "status.hpp"

#include "synod/messages/status.hpp"

#include "table.hpp"

#include "synod/messages/versions.hpp"

#include <nlohmann/json.hpp>
#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <set>

namespace synod::ctl {

namespace {

/// Returns the configured roles of the node that reported no status.
std::vector<std::string> silent_roles(const node_report& from) {
  auto silent = from.node.roles;
  for (auto role : from.status->getRoles())
    std::erase(silent, std::string{role.getRole().cStr()});
  return silent;
}

nlohmann::json json_of(schema::Entry::Reader entry) {
  if (!entry.getHistogram().hasCounts())
    return entry.isNumber() ? nlohmann::json(entry.getNumber()) : nlohmann::json(value_text(entry));
  auto buckets = nlohmann::json::array();
  auto counts = entry.getHistogram().getCounts();
  uint64_t count = 0;
  for (unsigned i = 0; i < counts.size(); ++i) {
    count += counts[i];
    if (i < latency_histogram::bounds_us.size())
      buckets.push_back({latency_histogram::bounds_us[i], count});
  }
  return {{"count", count}, {"sum us", entry.getHistogram().getSumNs() / 1000}, {"up to us", buckets}};
}

nlohmann::json json_of(schema::RoleStatus::Reader part) {
  auto all = nlohmann::json::object();
  for (auto entry : part.getEntries())
    all[entry.getName().cStr()] = json_of(entry);
  return all;
}

nlohmann::json json_of(const node_report& got) {
  auto& status = got.status;
  nlohmann::json result{
    {"node", got.node.name}, {"address", to_string(got.node.address)}, {"reached", static_cast<bool>(status)}};
  if (!status) {
    result["problem"] = got.problem;
    return result;
  }
  result["version"] = status->getVersion().cStr();
  result["uptime ms"] = status->getUptimeMs();
  result["resident bytes"] = status->getResidentBytes();
  for (auto part : status->getOwn())
    result["own"][part.getRole().cStr()] = json_of(part);
  for (auto role : status->getRoles()) {
    result["roles"][role.getRole().cStr()] = json_of(role);
    if (role.hasMachine())
      result["state machine"] = json_of(role.getMachine());
  }
  if (status->hasHealth()) {
    result["ready"] = status->getHealth().getNoReads().size() == 0;
    result["failures tolerated"] = status->getHealth().getFailuresTolerated();
  }
  for (auto& role : silent_roles(got))
    result["silent"].push_back(role);
  for (auto link : status->getConnections())
    result["connections"][link.getNode().cStr()] = link.getUp();
  for (auto credential : status->getCredentials()) {
    auto& to = result["credentials"][credential.getOption().cStr()] = {{"id", credential.getId().cStr()}};
    if (credential.getValidUntil() != 0)
      to["valid until"] = credential.getValidUntil();
  }
  return result;
}

using reports_ref = const std::vector<node_report>&;

/// Returns the highest value of an entry on any node, or `nullopt` if no node reports it.
std::optional<int64_t> highest(reports_ref reports, const std::string& role, const std::string& entry) {
  std::optional<int64_t> max_value;
  for (auto& report : reports)
    max_value = std::max(max_value, number_of(report, role, entry));
  return max_value;
}

std::optional<int64_t> lag_of(std::optional<int64_t> max_value, std::optional<int64_t> own) {
  return max_value && own ? std::optional{*max_value - *own} : std::nullopt;
}

bool leads(const node_report& report) {
  return text_of(report, "leader", "state") == "active";
}

std::string connections_of(const node_report& report) {
  std::string up, down;
  for (auto link : report.status->getConnections()) {
    auto& to = link.getUp() ? up : down;
    to += (to.empty() ? "" : " ") + std::string{link.getNode().cStr()};
  }
  return up + (down.empty() ? "" : (up.empty() ? "" : ", ") + std::string{"not with "} + down);
}

std::string nodes_table(reports_ref reports) {
  table rows{{{"node", false}, {"address", false}, {"version", false}, {"uptime"}, {"memory MiB"}, {"connected with", false}}};
  for (auto& report : reports) {
    auto& status = report.status;
    auto resident = status ? static_cast<int64_t>(status->getResidentBytes()) : 0;
    rows.add({report.node.name, to_string(report.node.address), status ? status->getVersion().cStr() : "",
              status ? duration_text(status->getUptimeMs()) : "", resident > 0 ? mib(resident) : "",
              status ? connections_of(report) : "unreachable"});
  }
  return rows.text();
}

std::string leaders_table(reports_ref reports) {
  table rows{
    {{"leader", false}, {"state", false}, {"ballot", false}, {"decided below"}, {"proposals"}, {"watched ballot", false}}};
  for (auto& report : reports)
    if (role_of(report, "leader"))
      rows.add({report.node.name, cell(text_of(report, "leader", "state")), cell(text_of(report, "leader", "ballot")),
                cell(number_of(report, "leader", "decided below")), cell(number_of(report, "leader", "proposals")),
                cell(text_of(report, "leader", "watched ballot"))});
  return rows.empty() ? "" : "\n" + rows.text();
}

/// Returns the version that a replica uses, or with the prefix "newest " the newest one that it supports.
cluster_version version_of(const node_report& from, const std::string& prefix = "") {
  auto part = [&](const char* entry) { return static_cast<uint16_t>(number_of(from, "replica", prefix + entry).value_or(0)); };
  return {part("rules version"), part("state machine version")};
}

cluster_version version_in_use(reports_ref reports) {
  cluster_version in_use;
  for (auto& report : reports)
    in_use = cluster_version::higher(in_use, version_of(report));
  return in_use;
}

/// A later version is no problem, because operators wait for a status without problems during an upgrade.
std::string versions_text(reports_ref reports) {
  auto in_use = version_in_use(reports);
  if (!in_use.is_set())
    return "";
  std::string later;
  for (auto& report : reports)
    if (auto newest = version_of(report, "newest "); !in_use.includes(newest))
      later += fmt::format("{}node {} supports {}", later.empty() ? "" : ", ", report.node.name, to_string(newest));
  auto text = fmt::format("\nVersion {} of the state machine is in use", to_string(in_use));
  if (later.empty())
    return text + ".\n";
  return text + "; " + later
         + ".\nAfter all nodes are upgraded, run synod-ctl raise-version. Until then, new commands are refused and nodes can go "
           "back.\n";
}

std::string replicas_table(reports_ref reports) {
  table rows{{{"replica", false}, {"slot_out"}, {"lag"}, {"durable below"}, {"snapshots MiB"}, {"commands"}, {"sessions"}}};
  auto max_value = highest(reports, "replica", "slot_out");
  for (auto& report : reports)
    if (role_of(report, "replica")) {
      auto slot_out = number_of(report, "replica", "slot_out");
      rows.add({report.node.name, cell(slot_out), cell(lag_of(max_value, slot_out)),
                cell(number_of(report, "replica", "durable below")), mib(number_of(report, "replica", "snapshot bytes")),
                cell(number_of(report, "replica", "commands performed")), cell(number_of(report, "replica", "sessions"))});
    }
  return rows.empty() ? "" : "\n" + rows.text();
}

std::string acceptors_table(reports_ref reports) {
  table rows{
    {{"acceptor", false}, {"ballot", false}, {"highest slot"}, {"lag"}, {"decided below"}, {"first kept slot"}, {"log MiB"}}};
  auto max_value = highest(reports, "acceptor", "highest slot");
  for (auto& report : reports)
    if (role_of(report, "acceptor")) {
      auto slot = number_of(report, "acceptor", "highest slot");
      rows.add({report.node.name, cell(text_of(report, "acceptor", "ballot")), cell(slot), cell(lag_of(max_value, slot)),
                cell(number_of(report, "acceptor", "decided below")), cell(number_of(report, "acceptor", "first kept slot")),
                mib(number_of(report, "acceptor", "log bytes"))});
    }
  return rows.empty() ? "" : "\n" + rows.text();
}

std::string gateways_table(reports_ref reports) {
  table rows{{{"gateway", false}, {"port"}, {"clients"}, {"commands"}, {"timed out"}, {"waiting"}}};
  for (auto& report : reports)
    if (role_of(report, "gateway"))
      rows.add({report.node.name, cell(number_of(report, "gateway", "port")), cell(number_of(report, "gateway", "clients")),
                cell(number_of(report, "gateway", "commands")), cell(number_of(report, "gateway", "commands timed out")),
                cell(number_of(report, "gateway", "commands waiting"))});
  return rows.empty() ? "" : "\n" + rows.text();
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

std::string credentials_table(reports_ref reports) {
  table rows{
    {{"credentials", false}, {"secret-file", false}, {"users-file", false}, {"resp-tls", false}, {"valid until (UTC)", false}}};
  auto has_any = false;
  for (auto& report : reports) {
    if (!report.status)
      continue;
    for (auto credential : report.status->getCredentials())
      has_any |= credential.getId() != "none";
    auto tls = credential_of(report, "resp-tls");
    rows.add({report.node.name, cell(id_of(report, "secret-file")), cell(id_of(report, "users-file")),
              cell(id_of(report, "resp-tls")), tls && tls->getValidUntil() != 0 ? time_text(tls->getValidUntil() * 1000) : ""});
  }
  return has_any ? "\n" + rows.text() : "";
}

/// Returns the problem if the nodes use different content for this option.
std::optional<problem> difference_in(reports_ref reports, const char* option) {
  std::set<std::string> ids;
  std::string list;
  for (auto& report : reports)
    if (auto id = id_of(report, option)) {
      ids.insert(*id);
      list += fmt::format("{}node {} has {}", list.empty() ? "" : ", ", report.node.name, *id);
    }
  if (ids.size() < 2)
    return std::nullopt;
  return problem{
    "credentials-differ", "",
    fmt::format("the nodes differ in {}: {}; give all hosts the same files and the same cluster file", option, list)};
}

/// Lists all status entries of the state machine and of user-defined roles.
std::string other_roles(reports_ref reports) {
  const std::set<std::string> known{"node", "process", "leader", "replica", "acceptor", "gateway"};
  std::string all;
  for (auto& report : reports)
    for (auto role : parts_of(report.status ? *report.status : schema::NodeStatus::Reader{})) {
      if (known.contains(role.getRole().cStr()) || role.getEntries().size() == 0)
        continue;
      all += fmt::format("{} of node {}:", role.getRole().cStr(), report.node.name);
      const char* separator = " ";
      for (auto entry : role.getEntries()) {
        all += fmt::format("{}{} {}", separator, entry.getName().cStr(), value_text(entry));
        separator = ", ";
      }
      all += "\n";
    }
  return all.empty() ? "" : "\n" + all;
}

constexpr const char* legend =
  "\nlag: distance to the most advanced node, in slots; decided below: all lower slots are known to be decided;\n"
  "durable below: all lower slots are in two snapshots of the replica; first kept slot: all lower slots were truncated;\n"
  "memory: resident size of the node's process.\n";

std::string active_leaders_text(reports_ref reports) {
  std::string all;
  for (auto& report : reports)
    if (leads(report)) {
      auto lease = text_of(report, "leader", "lease").value_or("off");
      all += fmt::format("Node {} leads: state active, ballot {}{}.\n", report.node.name,
                         cell(text_of(report, "leader", "ballot")), lease == "off" ? "" : ", lease " + lease);
    }
  return all;
}

/// Each node knows some weaknesses that the others do not, so the lowest number of tolerated failures counts.
std::string health_text(reports_ref reports) {
  std::string text;
  for (auto& report : reports)
    if (auto reason = report.status ? report.status->getHealth().getNoWrites() : ""; reason.size() > 0)
      text += fmt::format("Node {} is not ready{}: {}.\n", report.node.name,
                          report.status->getHealth().getNoReads().size() > 0 ? "" : " for writes", reason.cStr());
  auto count = UINT32_MAX;
  for (auto& report : reports)
    if (report.status && report.status->getHealth().getHasMajority())
      count = std::min(count, report.status->getHealth().getFailuresTolerated());
  return count == UINT32_MAX ? text
                             : text + fmt::format("The cluster survives {} more failure{}.\n", count, count == 1 ? "" : "s");
}

/// Adds the problems that a node knows by itself, except those that the reports of all nodes show better.
void add_own_problems(std::vector<problem>& all, const node_report& from, bool covers_all_nodes) {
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

std::vector<problem> problems_of(reports_ref reports, uint64_t window, bool covers_all_nodes) {
  std::vector<problem> all;
  auto has_just_started = [](const node_report& report) {
    return report.status && report.status->getUptimeMs() < connected_after_ms;
  };
  auto may_lack_connection = [&](const std::string& node) { // An unreachable node is reported separately.
    return std::any_of(reports.begin(), reports.end(),
                       [&](auto& report) { return report.node.name == node && (!report.status || has_just_started(report)); });
  };
  auto max_value = highest(reports, "replica", "slot_out");
  for (auto& node_status : reports) {
    auto& name = node_status.node.name;
    auto report = [&](const char* code, std::string text) { all.push_back({code, name, std::move(text)}); };
    if (!node_status.status) {
      report("not-reached", fmt::format("node {} at {} is unreachable: {}; check the node's process, its address and the network",
                                        name, to_string(node_status.node.address), node_status.problem));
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
    if (auto decided = number_of(node_status, "leader", "decided below");
        covers_all_nodes && leads(node_status) && max_value && decided && *decided - *max_value >= static_cast<int64_t>(window))
      report("not-performed",
             fmt::format("slots below {} are decided, but no replica has performed slot {}; check the logs of the replicas",
                         *decided, *max_value));
    if (auto lag = lag_of(max_value, number_of(node_status, "replica", "slot_out")); lag && *lag >= static_cast<int64_t>(window))
      report("replica-behind",
             fmt::format(
               "the replica of node {} lags by {} slots; wait for it to catch up, and check its log if the lag does not shrink",
               name, *lag));
    if (auto newest = version_of(node_status, "newest "); newest.is_set() && !newest.includes(version_in_use(reports)))
      report("release-too-old", fmt::format("node {} supports up to version {}, but version {} is in use; upgrade that node",
                                            name, to_string(newest), to_string(version_in_use(reports))));
    add_own_problems(all, node_status, covers_all_nodes);
  }
  for (auto* option : {"secret-file", "users-file", "resp-tls"})
    if (auto difference = difference_in(reports, option))
      all.push_back(std::move(*difference));
  auto reached = std::find_if(reports.begin(), reports.end(), [](auto& report) { return static_cast<bool>(report.status); });
  auto is_foreign = [&](auto& report) { return report.status && report.origin != reached->origin; };
  if (auto other = std::find_if(reached, reports.end(), is_foreign); other != reports.end())
    all.push_back({"different-clusters", "",
                   fmt::format("nodes {} and {} belong to different clusters, because their data comes from different restores; "
                               "keep one cluster, and let the other nodes join it with empty data directories",
                               reached->node.name, other->node.name)});
  if (auto kept = highest(reports, "acceptor", "first kept slot"); covers_all_nodes && max_value && kept > max_value)
    all.push_back(
      {"state-lost", "",
       fmt::format("the slots below {} were truncated, but no reachable replica has performed slot {}; start a replica "
                   "that has its data directory, or restore a backup",
                   *kept, *max_value)});
  auto has_leader =
    std::any_of(reports.begin(), reports.end(), [](auto& report) { return role_of(report, "leader").has_value(); });
  if (covers_all_nodes && has_leader && std::none_of(reports.begin(), reports.end(), leads))
    all.push_back(
      {"no-leader", "", "no reachable leader is active; check that a majority of acceptors is running and connected"});
  return all;
}

nlohmann::json status_json(reports_ref reports, uint64_t window, bool covers_all_nodes) {
  auto all = nlohmann::json::array();
  auto problems = problems_of(reports, window, covers_all_nodes);
  for (auto& report : reports) {
    all.push_back(json_of(report));
    auto& listed = all.back()["problems"] = nlohmann::json::array();
    for (auto& problem : problems)
      if (problem.node.empty() || problem.node == report.node.name)
        listed.push_back({{"code", problem.code}, {"text", problem.text}});
  }
  return all;
}

std::string status_text(reports_ref reports, uint64_t window, bool covers_all_nodes) {
  auto text = active_leaders_text(reports) + health_text(reports) + nodes_table(reports) + leaders_table(reports)
              + replicas_table(reports) + acceptors_table(reports) + gateways_table(reports) + credentials_table(reports)
              + other_roles(reports) + versions_text(reports) + legend;
  auto problems = problems_of(reports, window, covers_all_nodes);
  text += problems.empty() ? "" : "\n";
  for (auto& problem : problems)
    text += "PROBLEM: " + problem.text + "\n";
  return text;
}

} // namespace synod::ctl
