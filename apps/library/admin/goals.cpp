#include "synod/apps/library/admin/goals.hpp"

#include "synod/actors/node/actor/waiting_node.hpp"
#include "synod/actors/node/links/link_table.hpp"
#include "synod/actors/node/storage/shared_settings.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/transport/system_config.hpp"
#include "synod/actors/transport/tcp.hpp"
#include "synod/apps/library/admin/status_request.hpp"
#include "synod/messages/facts.hpp"

#include <spdlog/fmt/fmt.h>

#include <map>
#include <set>
#include <thread>

namespace synod::ctl {

namespace {

constexpr std::chrono::milliseconds request_interval{200};

/// Calls `attempt` until it returns another result than `late`, or until the time has passed.
goal_result repeat(const goal_options& options, std::chrono::milliseconds pause, const std::function<goal_result()>& attempt) {
  for (auto start = std::chrono::steady_clock::now();; std::this_thread::sleep_for(pause)) {
    auto result = attempt();
    auto waited = std::chrono::ceil<std::chrono::milliseconds>(std::chrono::steady_clock::now() - start);
    if (result.what != goal_result::late || waited >= options.patience || options.is_cancelled())
      return result;
    options.on_wait(result.text);
  }
}

/// Returns whether the node's leader is active and a majority answers it.
bool leads_with_majority(node_connection& node) {
  node_report reported{{}, node.status(), {}};
  return reported.leads() && !reported.leader().getLacksMajority();
}

/// Returns why a node shows that a cluster exists, although none of the nodes runs its roles, or an empty text.
std::string find_trace_of_cluster(const cluster& file, const std::vector<node_report>& reports, bool has_permitted) {
  for (auto& report : reports) {
    if (report.cluster_id != 0 && (!has_permitted || report.status)) // Otherwise the node may just be starting its roles.
      return "node " + report.node.name
             + " has belonged to a cluster, so a bootstrap would create a second one; delete nothing, and see its status";
    // After a permission, the new cluster's first node dials the others.
    if (report.status && (!has_permitted || report.node.name == file.bootstrap_node().name))
      for (auto problem : report.status->getProblems())
        if (problem.getCode() == known_to_cluster_code)
          return fmt::format("node {}: {}", report.node.name, problem.getText().cStr());
  }
  return {};
}

bool may_be_dialled_soon(const node_report& report) {
  return report.status && std::chrono::milliseconds{report.status->getUptimeMs()} < max_dial_delay;
}

/// Returns why the first node would wait forever for a node of its own list, or an empty text. `terms` has the names of all nodes
/// that get the permission.
std::string find_unequal_list(const std::map<std::string, std::string>& terms, const std::string& first_node) {
  if (!terms.contains(first_node))
    return {};
  for (auto* role : {"acceptor", "leader", "replica"})
    if (!terms.at(first_node).contains(fmt::format(" has role {}\n", role)))
      return fmt::format("no node in the list of node {} has the role '{}', which a new cluster needs", first_node, role);
  for (auto& name : bootstrap_nodes_in(terms.at(first_node))) {
    if (!terms.contains(name))
      return fmt::format("node {} lists node {}, which this node does not list; give all nodes the same list of nodes",
                         first_node, name);
    if (auto differs = disagreement(terms.at(first_node), terms.at(name)))
      return fmt::format(
        "nodes {0} and {1} have different lists or settings: {0}=\"{2}\" {1}=\"{3}\"; give all nodes the same ones", first_node,
        name, differs->first, differs->second);
  }
  return {};
}

/// Returns why a seed does not rule an existing cluster out, or `nullopt`. Its name may resolve to several nodes, including the
/// empty ones, so each address must answer. Nodes may listen on only one version of IP, so one version suffices.
std::optional<goal_result> check_seed(caf::scoped_actor& self, const cluster& file, const endpoint& seed) {
  auto doubt = [&](const std::string& why) {
    return goal_result{goal_result::late,
                       fmt::format("{} does not answer, so a cluster may exist there: {}", label_of({}, seed), why)};
  };
  auto addresses = resolve(seed, reply_timeout);
  if (!addresses)
    return doubt(synod::text_of(addresses.error()));
  std::map<bool, std::string> silent; // by whether the address is one of IPv6
  std::set<bool> answering;
  for (auto& address : *addresses) {
    node_connection node{self, file, address};
    auto hello = node.hello();
    if (hello && hello->getClusterId() != 0)
      return goal_result{goal_result::refused,
                         label_of({}, seed) + " belongs to a cluster, so a bootstrap would create a second one"};
    if (auto is_ipv6 = address.host.contains(':'); hello)
      answering.insert(is_ipv6);
    else
      silent[is_ipv6] = fmt::format("{}: {}", to_string(address), synod::text_of(node.problem()));
  }
  for (auto& [is_ipv6, why] : silent)
    if (answering.empty() || answering.contains(is_ipv6))
      return doubt(why);
  return std::nullopt;
}

/// Permits the bootstrap if all nodes answer, and expect the same node to create the cluster. Each node follows its own list, so
/// several nodes that come first in their lists would create several clusters.
goal_result permit_bootstrap(caf::scoped_actor& self, const cluster& file, const std::vector<node_report>& reports,
                             bool& has_permitted) {
  if (auto unreachable = find_unreachable(reports); !unreachable.empty())
    return {goal_result::late, unreachable};
  for (auto& seed : file.seeds)
    if (auto doubt = has_permitted ? std::nullopt : check_seed(self, file, seed))
      return *doubt;
  std::map<std::string, node_connection> nodes;
  std::map<std::string, std::string> terms;
  std::string first_node;
  for (auto& report : reports) {
    auto& name = report.node.name;
    auto& node = nodes.try_emplace(name, self, file, report.node.address).first->second;
    auto hello = node.hello();
    auto expected = hello ? bootstrap_node_in(hello->getSharedSettings().cStr()) : "";
    if (expected.empty())
      return {goal_result::late, "node " + name + " does not answer, or has just found a cluster"};
    if (!first_node.empty() && expected != first_node)
      return {goal_result::refused,
              fmt::format("the first node is {} in the list of node {}, but {} in that of node {}, so a bootstrap could create "
                          "two clusters; give all nodes the same list of nodes",
                          first_node, reports.front().node.name, expected, name)};
    first_node = expected;
    terms[name] = hello->getSharedSettings().cStr();
  }
  if (auto unequal = file.is_from_program ? find_unequal_list(terms, first_node) : ""; !unequal.empty())
    return {goal_result::refused, unequal};
  // A program's list may omit members. Their dials are then the only sign that the listed nodes have lost their directories.
  if (file.is_from_program && std::ranges::any_of(reports, may_be_dialled_soon))
    return {goal_result::late, "a node has just started, and the members of an existing cluster may still dial it"};
  builder<schema::Change> built;
  built->setBootstrap();
  auto permission = built.finish();
  has_permitted = true;
  auto missing = "node " + first_node + ", which creates the cluster, is not listed or does not answer";
  for (auto& [name, node] : nodes)
    if (auto state = node.ask(permission); state && name == first_node)
      missing = fmt::format("node {} is {}", name, state->getText().cStr());
  return {goal_result::late, missing};
}

/// `member` runs its roles. After an own permission, all nodes must serve, so that the caller can rely on each of them.
goal_result judge_existing(const cluster& file, const std::vector<node_report>& reports, const node_report& member,
                           bool has_permitted) {
  auto reads = [](auto& report) { return has_roles(report) && report.status->getHealth().getNoReads().size() == 0; };
  auto writes = [](auto& report) { return has_roles(report) && report.status->getHealth().getNoWrites().size() == 0; };
  if (has_permitted && std::ranges::all_of(reports, writes))
    return {goal_result::reached, "cluster '" + file.name + "' is bootstrapped"};
  if (!has_permitted && std::ranges::any_of(reports, reads))
    return {goal_result::unnecessary, "cluster '" + file.name + "' exists; nothing was changed"};
  auto unready = std::ranges::find_if_not(reports, writes);
  return {goal_result::late, "the cluster exists, but node " + (unready == reports.end() ? member : *unready).node.name
                               + " or others do not serve yet; if that lasts, see their logs and their status"};
}

} // namespace

bool has_roles(const node_report& report) {
  return report.status && report.status->getStanding() == schema::Standing::RUNNING;
}

std::string find_unreachable(const std::vector<node_report>& reports) {
  for (auto& report : reports)
    if (!report.status && report.node.has_paxos_role())
      return fmt::format("bootstrapping needs all nodes, but node {} at {} is unreachable: {}", report.node.name,
                         to_string(report.node.address), report.problem);
  return {};
}

goal_result bootstrap(const cluster& file, const goal_options& options) {
  system_config settings;
  caf::actor_system system{settings};
  caf::scoped_actor self{system};
  auto has_permitted = false;
  auto extended = options;
  auto result = repeat(extended, request_interval, [&]() -> goal_result {
    auto reports = ask_nodes(file, {});
    std::erase_if(reports, [](auto& report) { return !report.node.has_paxos_role(); });
    if (auto member = std::ranges::find_if(reports, has_roles); member != reports.end())
      return judge_existing(file, reports, *member, has_permitted);
    if (auto trace = find_trace_of_cluster(file, reports, has_permitted); !trace.empty())
      return {goal_result::refused, trace};
    // A timeout that is shorter than the wait for dials must still suffice.
    if (file.is_from_program && find_unreachable(reports).empty() && std::ranges::any_of(reports, may_be_dialled_soon))
      extended.patience =
        std::min<std::chrono::milliseconds>(options.patience, std::chrono::milliseconds::max() - max_dial_delay) + max_dial_delay;
    return permit_bootstrap(self, file, reports, has_permitted);
  });
  if (result.what == goal_result::late && !has_permitted)
    result.what = goal_result::refused;
  return result;
}

// The status is read more often than the request is repeated. Otherwise concurrent callers at several nodes would each miss their
// own term, and keep preempting each other.
goal_result take_leadership(node_connection& node, const std::string& name, const goal_options& options) {
  using clock = std::chrono::steady_clock;
  std::string waits_for = "it needs heartbeats from the active leader and replies from a majority of acceptors";
  auto start = clock::now(), next_request = start;
  return repeat(options, request_interval / 20, [&]() -> goal_result {
    if (!node.problem() && leads_with_majority(node))
      return {goal_result::reached, "node " + name + " leads"};
    if (auto now = clock::now(); now >= next_request || node.problem()) {
      next_request = now + request_interval;
      builder<schema::Change> what;
      what->setMoveLeader();
      what->setWaitedMs(static_cast<uint32_t>((now - start) / std::chrono::milliseconds{1}));
      auto state = node.problem() ? message<schema::ChangeState>{} : node.ask(what.finish());
      if (!state)
        return {goal_result::unanswered, "node " + name + ": " + synod::text_of(node.problem())};
      if (state->getOutcome() == schema::ChangeState::Outcome::REFUSED)
        return {goal_result::refused, state->getText().cStr()};
      if (state->getOutcome() == schema::ChangeState::Outcome::WAITS)
        waits_for = state->getText().cStr();
    }
    return {goal_result::late, fmt::format("the leader of node {} did not become active: {}", name, waits_for)};
  });
}

goal_result step_down(const cluster& file, const std::string& name, const goal_options& options) {
  auto reports = ask_nodes(file, {});
  auto active = std::ranges::find_if(reports, [](auto& report) { return report.leads() && !report.leader().getLacksMajority(); });
  if (active == reports.end())
    return {goal_result::refused, "no reachable leader is active with a majority"};
  auto leading = active->node.name;
  if (!name.empty() && name != leading)
    return {goal_result::unnecessary, "node " + leading + " leads"};
  std::erase_if(reports, [&](const node_report& report) {
    return report.node.name == leading || !report.answers("leader") || !why_unready(report.status->getHealth(), true).empty();
  });
  std::ranges::stable_sort(reports, std::greater{}, [&](const node_report& report) {
    return std::pair{report.node.name == file.preferred_leader(), report.replica().getSlotOut()};
  });
  system_config settings;
  caf::actor_system system{settings};
  caf::scoped_actor self{system};
  goal_result result{goal_result::refused, "no other node with a leader is ready"};
  for (auto next = reports.begin(); next != reports.end() && result.what == goal_result::refused; ++next)
    if (node_connection successor{self, file, next->node.address}; !successor.problem())
      result = take_leadership(successor, next->node.name, options);
  return result;
}

} // namespace synod::ctl
