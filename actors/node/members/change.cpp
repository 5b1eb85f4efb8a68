#include "synod/actors/node/members/change.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <map>

namespace synod {

std::vector<planned_change> plan_changes(const configuration& current, const std::vector<member>& wanted) {
  using kind = planned_change::kind;
  std::vector<planned_change> plan;
  for (auto& node : wanted) {
    auto* present = current.find(node.name);
    auto is_present = present && (node.id == 0 || node.id == present->id);
    auto add = [&](kind what, const char* text) {
      plan.push_back({what, node, fmt::format(fmt::runtime(text), node.name, fmt::format("{}:{}", node.host, node.port))});
    };
    if (is_present && !has_same_roles(*present, node))
      add(kind::refusal, "node {} has other roles than requested: undo that edit, or change one node at a time: "
                         "when the cluster can spare it, move its data directory aside, keep that, and start the node");
    else if (is_present && has_same_address(*present, node))
      continue;
    else if (node.id == 0)
      add(kind::refusal, "node {} does not answer at {}: start or restart it with these settings, or leave it out");
    else if (current.has_removed(node.id))
      add(kind::refusal, "node {} at {} was removed: leave it out, or move its data directory aside and start it");
    else if (is_present)
      add(kind::move, "move node {} to {}");
    else if (present)
      add(kind::replace, "replace node {} with the new node at {}");
    else
      add(kind::add, "add node {} at {}");
  }
  std::ranges::stable_sort(plan, {}, &planned_change::what);
  return plan;
}

configuration with_member(const configuration& current, member node) {
  auto* old = current.find(node.name);
  auto rest = old ? without_member(current, *old) : current;
  auto nodes = rest.nodes();
  node.since = current.number() + 1;
  nodes.push_back(std::move(node));
  std::sort(nodes.begin(), nodes.end(), [](auto& a, auto& b) { return a.id < b.id; });
  return {current.number() + 1, std::move(nodes), rest.removed()};
}

configuration without_member(const configuration& current, const member& node) {
  auto nodes = current.nodes();
  std::erase(nodes, node);
  auto removed = current.removed();
  if (removed.size() >= configuration::max_removed) // A node that loses its disk at every start must not block all changes.
    removed.erase(removed.begin());
  removed.push_back(node.id);
  return {current.number() + 1, std::move(nodes), std::move(removed)};
}

bool has_same_address(const member& first, const member& second) {
  return first.host == second.host && first.port == second.port;
}

bool has_same_roles(const member& first, const member& second) {
  auto agree = [&](const char* role) { return first.has(role) == second.has(role); };
  return agree("acceptor") && agree("leader") && agree("replica");
}

std::optional<std::string> missing_quorum(const configuration& next, const node_set& reachable) {
  auto among = [&](const node_set& members) {
    return static_cast<size_t>(
      std::count_if(members.begin(), members.end(), [&](auto member) { return reachable.contains(member); }));
  };
  auto needed = next.quorum().needed();
  if (auto alive = among(next.acceptors()); alive < needed)
    return fmt::format("{} of {} acceptors are reachable, but {} are needed", alive, next.acceptors().size(), needed);
  if (among(next.leaders()) == 0)
    return "no leader is reachable";
  if (among(next.replicas()) == 0)
    return "no replica is reachable";
  return std::nullopt;
}

} // namespace synod
