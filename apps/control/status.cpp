#include "synod/apps/control/status.hpp"

#include "synod/messages/status.hpp"

#include "synod/apps/control/table.hpp"

#include "synod/messages/facts.hpp"
#include "synod/messages/versions.hpp"

#include <nlohmann/json.hpp>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <set>

namespace synod::ctl {

namespace {

nlohmann::json json_of(schema::Entry::Reader entry) {
  if (!entry.isHistogram())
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
  result["ready"] = why_unready(status->getHealth()).empty();
  result["failures tolerated"] = status->getHealth().getFailuresTolerated();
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

std::string connections_of(const node_report& report) {
  std::string up, down;
  for (auto link : report.status->getConnections()) {
    auto& to = link.getUp() ? up : down;
    to += (to.empty() ? "" : " ") + std::string{link.getNode().cStr()};
  }
  return up + (down.empty() ? "" : (up.empty() ? "" : ", ") + std::string{"not with "} + down);
}

std::string nodes_table(reports_ref reports) {
  table rows{{{"process", false}, {"version", false}, {"memory MiB"}, {"connected with", false}}};
  for (auto& report : reports) {
    auto& status = report.status;
    auto resident = status ? static_cast<int64_t>(status->getResidentBytes()) : 0;
    rows.add({report.node.name, status ? status->getVersion().cStr() : "", resident > 0 ? mib(resident) : "",
              status ? connections_of(report) : "unreachable"});
  }
  return rows.text();
}

std::string leaders_table(reports_ref reports) {
  table rows{
    {{"leader", false}, {"state", false}, {"ballot", false}, {"decided below"}, {"proposals"}, {"watched ballot", false}}};
  for (auto& report : reports)
    if (auto facts = report.leader(); report.answers("leader"))
      rows.add({report.node.name, state_text(facts), ballot_in(reports, ballot_of(facts.getBallot())),
                cell(facts.getDecidedBelow()), cell(facts.getProposals()), ballot_in(reports, ballot_of(facts.getWatched()))});
  return rows.empty() ? "" : "\n" + rows.text();
}

/// A later version is no problem, because operators wait for a status without problems during an upgrade.
std::string upgrade_text(reports_ref reports) {
  engine_choice engine;
  for (auto& report : reports)
    engine = engine_choice::later(engine, engine_choice::of(report.replica()));
  if (engine.is_released())
    return "\nWRITES ARE REFUSED, because the engine is released. After all nodes have the new version, run synod-ctl "
           "raise-version.\n";
  auto in_use = version_in_use(reports);
  if (!in_use.is_set())
    return "";
  std::string later;
  for (auto& report : reports)
    if (auto newest = cluster_version::of(report.replica().getNewestVersion()); !in_use.includes(newest))
      later += fmt::format("{}node {} supports {}", later.empty() ? "" : ", ", report.node.name, to_string(newest));
  if (later.empty())
    return "";
  auto knows = std::ranges::find_if(reports, [](auto& report) { return report.status && report.status->hasRaiseOutlook(); });
  return fmt::format(
    "\nVersion {} of the state machine is in use; {}.\n{}After all nodes are upgraded, synod-ctl raise-version raises "
    "it at once. Until then, new commands are refused and nodes can go back.\n",
    to_string(in_use), later, knows == reports.end() ? "" : fmt::format("{}\n", knows->status->getRaiseOutlook().cStr()));
}

/// Likewise no problem, because only a new cluster removes it.
std::string hash_key_text(reports_ref reports) {
  if (std::ranges::none_of(reports, [](auto& report) { return report.replica().getLacksHashKey(); }))
    return "";
  return "\nThis cluster keeps the unkeyed hash of release 1.0, so chosen key names can slow it down.\nIf outsiders choose key "
         "names, restore a new backup; see upgrades.md.\n";
}

std::string replicas_table(reports_ref reports) {
  table rows{{{"replica", false}, {"slot_out"}, {"lag"}, {"durable below"}, {"snapshots MiB"}, {"commands"}, {"sessions"}}};
  auto max_slot = highest_slot_out(reports);
  for (auto& report : reports)
    if (auto facts = report.replica(); report.answers("replica"))
      rows.add({report.node.name, cell(facts.getSlotOut()), cell(max_slot - facts.getSlotOut()), cell(facts.getDurableBelow()),
                mib(facts.getSnapshotBytes()), cell(facts.getCommandsPerformed()), cell(facts.getSessions())});
  return rows.empty() ? "" : "\n" + rows.text();
}

std::string acceptors_table(reports_ref reports) {
  table rows{
    {{"acceptor", false}, {"ballot", false}, {"highest slot"}, {"lag"}, {"decided below"}, {"first kept slot"}, {"log MiB"}}};
  auto max_slot = highest(reports, [](auto& report) { return report.acceptor().getHighestSlot(); });
  for (auto& report : reports)
    if (auto facts = report.acceptor(); report.answers("acceptor"))
      rows.add({report.node.name, ballot_in(reports, ballot_of(facts.getBallot())), cell(facts.getHighestSlot()),
                cell(max_slot - facts.getHighestSlot()), cell(facts.getDecidedBelow()), cell(facts.getFirstKept()),
                mib(facts.getLogBytes())});
  return rows.empty() ? "" : "\n" + rows.text();
}

std::string gateways_table(reports_ref reports) {
  table rows{{{"gateway", false}, {"port"}, {"clients"}, {"commands"}, {"timed out"}, {"waiting"}}};
  for (auto& report : reports)
    if (auto facts = report.gateway(); report.answers("gateway"))
      rows.add({report.node.name, cell(facts.getListeningPort()), cell(facts.getClients()), cell(facts.getCommands()),
                cell(facts.getCommandsTimedOut()), cell(facts.getCommandsWaiting())});
  return rows.empty() ? "" : "\n" + rows.text();
}

std::string credentials_table(reports_ref reports) {
  table rows{{{"credentials", false},
              {"secret-file", false},
              {"users-file", false},
              {"resp-tls", false},
              {"valid until (UTC)", false},
              {"node-tls", false},
              {"valid until (UTC)", false}}};
  auto has_any = false;
  for (auto& report : reports) {
    if (!report.status)
      continue;
    for (auto credential : report.status->getCredentials())
      has_any |= credential.getId() != "none";
    auto valid_until = [&](const char* table) {
      auto tls = credential_of(report, table);
      return tls && tls->getValidUntil() != 0 ? time_text(tls->getValidUntil() * 1000) : "";
    };
    rows.add({report.node.name, cell(id_of(report, "secret-file")), cell(id_of(report, "users-file")),
              cell(id_of(report, "resp-tls")), valid_until("resp-tls"), cell(id_of(report, "node-tls")),
              valid_until("node-tls")});
  }
  return has_any ? "\n" + rows.text() : "";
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

bool any_server(reports_ref reports, auto test) {
  return std::ranges::any_of(reports, [&](auto& report) { return serves_clients(report) && test(report.status->getHealth()); });
}

bool is_reliable(const node_report& report) {
  return why_unready(report.status->getHealth()).empty() && report.status->getHealth().getCrashes() == 0;
}

std::string survival_text(reports_ref reports) {
  auto spare = failures_tolerated(reports).value_or(0);
  return fmt::format("survives {} more failure{}", spare, spare == 1 ? "" : "s");
}

std::string verdict_of(reports_ref reports, const std::vector<cluster_problem>& problems) {
  if (different_clusters(reports))
    return "The nodes belong to more than one cluster.\n";
  if (std::ranges::none_of(reports, [](auto& report) { return static_cast<bool>(report.status); }))
    return "No node answers.\n";
  if (!can_serve(reports))
    return "The cluster cannot serve.\n";
  if (!any_server(reports, [](auto health) { return health.getNoWrites().size() == 0; }))
    return "The cluster serves only reads.\n";
  auto is_healthy = problems.empty() && std::ranges::all_of(reports, is_reliable);
  return fmt::format("The cluster {}, and {}.\n", is_healthy ? "is healthy" : "serves", survival_text(reports));
}

std::string state_of(reports_ref reports, const node_report& report) {
  if (!report.status)
    return "unreachable";
  if (report.status->getStanding() != schema::Standing::RUNNING)
    return "not ready: waiting";
  auto health = report.status->getHealth();
  auto text = why_unready(health, true).empty()
                ? "ready"
                : fmt::format("not ready{}: {}", why_unready(health).empty() ? " for writes" : "", why_unready(health, true));
  if (health.getCrashes() > 0)
    text += fmt::format(", has crashed {} times in a row", health.getCrashes());
  if (auto facts = report.leader(); report.leads())
    text += fmt::format(", leads under ballot {}{}", ballot_in(reports, ballot_of(facts.getBallot())),
                        facts.getLease() == lease_state::OFF ? "" : ", lease " + lease_text(facts));
  if (report.status->getPreferredLeader() == report.node.name.c_str())
    text += ", preferred";
  for (auto role : report.status->getRoles())
    if (auto facts = role.getInterceptor(); role.hasInterceptor()) // Heartbeats bypass it, so nothing else would reveal it.
      text += fmt::format(", interceptor {} has passed {} of {} messages", role.getRole().cStr(), facts.getPassed(),
                          facts.getDiverted());
  return text;
}

/// Returns why the preferred node does not lead, or an empty text if it does or if there is none.
std::string preference_text(reports_ref reports) {
  auto source = std::ranges::find_if(reports, [](auto& report) { return report.status && report.status->hasPreferredLeader(); });
  std::string name = source == reports.end() ? "" : source->status->getPreferredLeader().cStr();
  auto own = std::ranges::find_if(reports, [&](auto& report) { return report.node.name == name; });
  if (own == reports.end() || own->leads())
    return "";
  std::string reason = own->status ? own->status->getPreferenceDelay().cStr() : "is unreachable";
  return fmt::format("the preferred leader {} {}", name, reason.empty() ? "does not lead" : reason);
}

std::string summary_table(reports_ref reports) {
  table rows{{{"node", false}, {"address", false}, {"uptime"}, {"state", false}}};
  for (auto& report : reports)
    rows.add({report.node.name, to_string(report.node.address), report.status ? duration_text(report.status->getUptimeMs()) : "",
              state_of(reports, report)});
  return rows.text();
}

} // namespace

nlohmann::json status_json(reports_ref reports, uint64_t window, bool covers_all_nodes) {
  auto all = nlohmann::json::array();
  auto problems = status_problems(reports, window, covers_all_nodes);
  for (auto& report : reports) {
    all.push_back(json_of(report));
    all.back()["consequences"] = all.back()["problems"] = nlohmann::json::array();
    for (auto& problem : problems)
      if (problem.node.empty() || problem.node == report.node.name)
        all.back()[problem.is_consequence ? "consequences" : "problems"].push_back(
          {{"code", problem.code}, {"text", problem.text}});
  }
  return all;
}

std::string status_text(reports_ref reports, uint64_t window, bool covers_all_nodes) {
  auto problems = status_problems(reports, window, covers_all_nodes);
  auto text = (covers_all_nodes ? verdict_of(reports, problems) : "") + summary_table(reports) + upgrade_text(reports)
              + hash_key_text(reports);
  if (auto unmet = preference_text(reports); !unmet.empty())
    text += "\nNote: " + unmet + ".\n";
  for (auto& problem : problems)
    if (!problem.is_consequence)
      text += fmt::format("\nPROBLEM: {} [{}]\n", problem.text, problem.code);
  return text;
}

namespace {

/// Returns one line, or `nullopt` unless all nodes but those of the `shared` problems are healthy.
std::optional<std::string> group_summary(reports_ref reports, const std::vector<cluster_problem>& shared) {
  auto leader = std::ranges::find_if(reports, &node_report::leads);
  auto is_known = [&](auto& report) {
    return std::ranges::contains(shared, report.node.name, &cluster_problem::node)
           || (report.status && is_reliable(report) && report.status->getHealth().getNoWrites().size() == 0);
  };
  if (leader == reports.end() || !std::ranges::all_of(reports, is_known) || !upgrade_text(reports).empty()
      || !hash_key_text(reports).empty() || !any_server(reports, [](auto health) { return health.getNoWrites().size() == 0; }))
    return std::nullopt;
  std::string names;
  for (auto& report : reports)
    names += " " + report.node.name;
  auto unmet = preference_text(reports);
  return fmt::format("{}, and {}; node {} leads{}; nodes:{}", shared.empty() ? "healthy" : "serves", survival_text(reports),
                     leader->node.name, unmet.empty() ? "" : " (" + unmet + ")", names);
}

} // namespace

group_summaries summarize_groups(const std::vector<std::vector<node_report>>& groups, uint64_t window) {
  std::vector<std::vector<cluster_problem>> causes;
  std::map<std::pair<std::string, std::string>, std::set<unsigned>> groups_with; // by code and node
  for (unsigned group = 0; group < groups.size(); ++group) {
    std::erase_if(causes.emplace_back(status_problems(groups[group], window)), [](auto& one) { return one.is_consequence; });
    for (auto& cause : causes.back())
      groups_with[{cause.code, cause.node}].insert(group);
  }
  auto sharing = [&](const cluster_problem& cause) -> auto& { return groups_with.at({cause.code, cause.node}); };
  group_summaries all;
  std::set<const void*> reported;
  for (unsigned group = 0; group < groups.size(); ++group) {
    auto is_shared = std::ranges::all_of(causes[group], [&](auto& cause) { return sharing(cause).size() > 1; });
    if (!all.lines.emplace_back(is_shared ? group_summary(groups[group], causes[group]) : std::nullopt))
      continue;
    for (auto& cause : causes[group])
      if (reported.insert(&sharing(cause)).second)
        all.shared_problems += fmt::format("\nPROBLEM in the groups {}, shown for group {}: {} [{}]\n",
                                           fmt::join(sharing(cause), ", "), group, cause.text, cause.code);
  }
  return all;
}

std::string status_tables(reports_ref reports) {
  auto in_use = version_in_use(reports);
  return "\n" + nodes_table(reports) + leaders_table(reports) + replicas_table(reports) + acceptors_table(reports)
         + gateways_table(reports) + credentials_table(reports) + other_roles(reports)
         + (in_use.is_set() ? "\nVersion " + to_string(in_use) + " of the state machine is in use.\n" : "") + legend;
}

} // namespace synod::ctl
