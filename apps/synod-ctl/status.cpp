#include "status.hpp"

#include "table.hpp"

#include <nlohmann/json.hpp>
#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <set>

namespace synod::ctl {

namespace {

/// Returns the configured roles of the node that reported no status.
std::vector<std::string> silent_roles(const answer& from) {
  auto silent = from.node.roles;
  for (auto role : from.status->getRoles())
    std::erase(silent, std::string{role.getRole().cStr()});
  return silent;
}

nlohmann::json json_of(const answer& got) {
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
  for (auto role : status->getRoles())
    for (auto entry : role.getEntries()) {
      auto& to = result["roles"][role.getRole().cStr()][entry.getName().cStr()];
      if (entry.isNumber())
        to = entry.getNumber();
      else
        to = entry.getText().cStr();
    }
  for (auto& role : silent_roles(got))
    result["silent"].push_back(role);
  for (auto each : status->getConnections())
    result["connections"][each.getNode().cStr()] = each.getUp();
  return result;
}

using answers_ref = const std::vector<answer>&;

/// Returns the highest value of an entry on any node, or `nullopt` if no node reports it.
std::optional<int64_t> highest(answers_ref answers, const std::string& role, const std::string& entry) {
  std::optional<int64_t> max_value;
  for (auto& each : answers)
    max_value = std::max(max_value, number_of(each, role, entry));
  return max_value;
}

std::optional<int64_t> lag_of(std::optional<int64_t> max_value, std::optional<int64_t> own) {
  return max_value && own ? std::optional{*max_value - *own} : std::nullopt;
}

bool leads(const answer& x) {
  return text_of(x, "leader", "state") == "active";
}

std::string connections_of(const answer& x) {
  std::string up, down;
  for (auto each : x.status->getConnections()) {
    auto& to = each.getUp() ? up : down;
    to += (to.empty() ? "" : " ") + std::string{each.getNode().cStr()};
  }
  return up + (down.empty() ? "" : (up.empty() ? "" : ", ") + std::string{"not with "} + down);
}

std::string nodes_table(answers_ref answers) {
  table x{{{"node", false}, {"address", false}, {"version", false}, {"uptime"}, {"memory MiB"}, {"connected with", false}}};
  for (auto& each : answers) {
    auto& status = each.status;
    auto resident = status ? static_cast<int64_t>(status->getResidentBytes()) : 0;
    x.add({each.node.name, to_string(each.node.address), status ? status->getVersion().cStr() : "",
           status ? duration_text(status->getUptimeMs()) : "", resident > 0 ? mib(resident) : "",
           status ? connections_of(each) : "unreachable"});
  }
  return x.text();
}

std::string leaders_table(answers_ref answers) {
  table x{{{"leader", false}, {"state", false}, {"ballot", false}, {"decided below"}, {"proposals"}, {"watches", false}}};
  for (auto& each : answers)
    if (role_of(each, "leader"))
      x.add({each.node.name, cell(text_of(each, "leader", "state")), cell(text_of(each, "leader", "ballot")),
             cell(number_of(each, "leader", "decided below")), cell(number_of(each, "leader", "proposals")),
             cell(text_of(each, "leader", "watches"))});
  return x.empty() ? "" : "\n" + x.text();
}

std::string replicas_table(answers_ref answers) {
  table x{{{"replica", false}, {"slot_out"}, {"lag"}, {"durable below"}, {"snapshots MiB"}, {"commands"}, {"sessions"}}};
  auto max_value = highest(answers, "replica", "slot_out");
  for (auto& each : answers)
    if (role_of(each, "replica")) {
      auto slot_out = number_of(each, "replica", "slot_out");
      x.add({each.node.name, cell(slot_out), cell(lag_of(max_value, slot_out)), cell(number_of(each, "replica", "durable below")),
             mib(number_of(each, "replica", "snapshot bytes")), cell(number_of(each, "replica", "commands performed")),
             cell(number_of(each, "replica", "sessions"))});
    }
  return x.empty() ? "" : "\n" + x.text();
}

std::string acceptors_table(answers_ref answers) {
  table x{
    {{"acceptor", false}, {"ballot", false}, {"highest slot"}, {"lag"}, {"decided below"}, {"first kept slot"}, {"log MiB"}}};
  auto max_value = highest(answers, "acceptor", "highest slot");
  for (auto& each : answers)
    if (role_of(each, "acceptor")) {
      auto slot = number_of(each, "acceptor", "highest slot");
      x.add({each.node.name, cell(text_of(each, "acceptor", "ballot")), cell(slot), cell(lag_of(max_value, slot)),
             cell(number_of(each, "acceptor", "decided below")), cell(number_of(each, "acceptor", "first kept slot")),
             mib(number_of(each, "acceptor", "log bytes"))});
    }
  return x.empty() ? "" : "\n" + x.text();
}

std::string gateways_table(answers_ref answers) {
  table x{{{"gateway", false}, {"port"}, {"clients"}, {"commands"}, {"timed out"}, {"waiting"}}};
  for (auto& each : answers)
    if (role_of(each, "gateway"))
      x.add({each.node.name, cell(number_of(each, "gateway", "port")), cell(number_of(each, "gateway", "clients")),
             cell(number_of(each, "gateway", "commands")), cell(number_of(each, "gateway", "commands timed out")),
             cell(number_of(each, "gateway", "commands waiting"))});
  return x.empty() ? "" : "\n" + x.text();
}

/// Lists all status entries of user-defined roles.
std::string other_roles(answers_ref answers) {
  const std::set<std::string> known{"leader", "replica", "acceptor", "gateway"};
  std::string all;
  for (auto& each : answers)
    for (auto role : each.status ? each.status->getRoles() : capnp::List<schema::RoleStatus>::Reader{}) {
      if (known.contains(role.getRole().cStr()))
        continue;
      all += fmt::format("\n{} of node {}:", role.getRole().cStr(), each.node.name);
      const char* separator = " ";
      for (auto entry : role.getEntries()) {
        all += fmt::format("{}{} {}", separator, entry.getName().cStr(),
                           entry.isNumber() ? std::to_string(entry.getNumber()) : entry.getText().cStr());
        separator = ", ";
      }
      all += "\n";
    }
  return all;
}

constexpr int64_t silent_disk_ms = 1000;

constexpr const char* legend =
  "\nlag: distance to the most advanced node, in slots; decided below: all lower slots are known to be decided;\n"
  "durable below: all lower slots are in two snapshots of the replica; first kept slot: all lower slots were truncated;\n"
  "memory: resident size of the node's process.\n";

std::string active_leaders_text(answers_ref answers) {
  std::string all;
  for (auto& each : answers)
    if (leads(each)) {
      auto lease = text_of(each, "leader", "lease").value_or("off");
      all += fmt::format("Node {} leads: state active, ballot {}{}.\n", each.node.name, cell(text_of(each, "leader", "ballot")),
                         lease == "off" ? "" : ", lease " + lease);
    }
  return all;
}

constexpr uint64_t connected_after_ms = 5000; // of uptime: until then nodes may still be connecting

} // namespace

std::vector<problem> problems_of(answers_ref answers, uint64_t window, bool asked_all_nodes) {
  std::vector<problem> all;
  auto has_just_started = [](const answer& x) { return x.status && x.status->getUptimeMs() < connected_after_ms; };
  auto may_lack_connection = [&](const std::string& node) { // An unreachable node is reported separately.
    return std::any_of(answers.begin(), answers.end(),
                       [&](auto& x) { return x.node.name == node && (!x.status || has_just_started(x)); });
  };
  auto max_value = highest(answers, "replica", "slot_out");
  for (auto& each : answers) {
    auto& name = each.node.name;
    auto report = [&](const char* code, std::string text) { all.push_back({code, name, std::move(text)}); };
    if (!each.status) {
      report("not-reached", fmt::format("node {} at {} is unreachable: {}; check the node's process, its address and the network",
                                        name, to_string(each.node.address), each.problem));
      continue;
    }
    for (auto& role : silent_roles(each))
      report("role-silent",
             fmt::format("role {} of node {} is not running or does not answer; check the node's log", role, name));
    for (auto link : each.status->getConnections())
      if (link.getProblem().size() > 0)
        report("node-refused", fmt::format("node {} rejects node {}: {}; check the logs of both nodes", name,
                                           link.getNode().cStr(), link.getProblem().cStr()));
      else if (!link.getUp() && !has_just_started(each) && !may_lack_connection(link.getNode().cStr()))
        report("not-connected", fmt::format("node {} is not connected to node {}; check the network and firewalls between them",
                                            name, link.getNode().cStr()));
    if (text_of(each, "leader", "majority") == "does not answer")
      report("no-majority", fmt::format("no majority of acceptors answers the leader of node {}, so it cannot decide commands; "
                                        "start or reconnect the missing acceptors",
                                        name));
    if (auto decided = number_of(each, "leader", "decided below");
        asked_all_nodes && leads(each) && max_value && decided && *decided - *max_value >= static_cast<int64_t>(window))
      report("not-performed",
             fmt::format("slots below {} are decided, but no replica has performed slot {}; check the logs of the replicas",
                         *decided, *max_value));
    if (auto lag = lag_of(max_value, number_of(each, "replica", "slot_out")); lag && *lag >= static_cast<int64_t>(window))
      report("replica-behind",
             fmt::format(
               "the replica of node {} lags by {} slots; wait for it to catch up, and check its log if the lag does not shrink",
               name, *lag));
    if (auto count = number_of(each, "replica", "snapshots fetched without catching up"); count && *count >= 3)
      report("snapshots-in-vain", fmt::format("the replica of node {} has fetched {} snapshots without catching up; raise "
                                              "snapshot-rate of [replica], or spare-limit of [acceptor]",
                                              name, *count));
    if (auto waits = number_of(each, "acceptor", "pending write ms"); waits && *waits >= silent_disk_ms)
      report("disk-silent",
             fmt::format("the acceptor of node {} has waited {} for a disk write; check the disk's health and load", name,
                         duration_text(static_cast<uint64_t>(*waits))));
    if (text_of(each, "acceptor", "full") == "yes")
      report("disk-full",
             fmt::format("the disk of node {} is full, so its acceptor refuses new values; free disk space or enlarge the disk",
                         name));
  }
  auto has_leader = std::any_of(answers.begin(), answers.end(), [](auto& x) { return role_of(x, "leader").has_value(); });
  if (asked_all_nodes && has_leader && std::none_of(answers.begin(), answers.end(), leads))
    all.push_back(
      {"no-leader", "", "no reachable leader is active; check that a majority of acceptors is running and connected"});
  return all;
}

nlohmann::json status_json(answers_ref answers, uint64_t window, bool asked_all_nodes) {
  auto all = nlohmann::json::array();
  auto problems = problems_of(answers, window, asked_all_nodes);
  for (auto& each : answers) {
    all.push_back(json_of(each));
    auto& listed = all.back()["problems"] = nlohmann::json::array();
    for (auto& x : problems)
      if (x.node.empty() || x.node == each.node.name)
        listed.push_back({{"code", x.code}, {"text", x.text}});
  }
  return all;
}

std::string status_text(answers_ref answers, uint64_t window, bool asked_all_nodes) {
  auto text = active_leaders_text(answers) + nodes_table(answers) + leaders_table(answers) + replicas_table(answers)
              + acceptors_table(answers) + gateways_table(answers) + other_roles(answers) + legend;
  auto problems = problems_of(answers, window, asked_all_nodes);
  text += problems.empty() ? "" : "\n";
  for (auto& each : problems)
    text += "PROBLEM: " + each.text + "\n";
  return text;
}

} // namespace synod::ctl
