#include "synod/actors/node/config/groups.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/machine/key_groups.hpp"
#include "synod/actors/transport/tcp.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <cstdio>

namespace synod {

namespace {

/// Calls `use` with the key and the value of each address of the node. `Node` may be const.
template <class Node>
void for_each_address(Node& node, auto use) {
  use("address", node.address);
  if (node.listen)
    use("address", *node.listen);
  if (node.http)
    use("http", *node.http);
  for (auto& port : node.ports) {
    use(port.key, port.address);
    if (port.listen)
      use(port.key, *port.listen);
  }
}

bool lists(const std::optional<std::vector<unsigned>>& groups, unsigned group) {
  return groups && std::ranges::contains(*groups, group);
}

/// Returns the nodes that the group may prefer, in the order of the file.
std::vector<std::string> leader_candidates(const cluster& file, unsigned group) {
  std::vector<std::string> names;
  for (auto& node : file.nodes) {
    if (lists(node.leads, group))
      return {node.name};
    if (!node.leads && node.has("leader") && runs_group(node, group))
      names.push_back(node.name);
  }
  return std::ranges::contains(names, file.preferred_leader()) ? std::vector{file.preferred_leader()} : names;
}

/// Returns the preferred node of each group, or an empty name for a group without candidates.
///
/// Each group in turn adds one to the least loaded node that it can reach: either a candidate, or the end of a chain in which
/// earlier groups move to other candidates. The result is as even as possible (Harvey et al., "Semi-matchings for bipartite
/// graphs and load balancing"). Without the chains, a node that runs only the first groups could lead none.
std::vector<std::string> spread_leaders(const cluster& file) {
  std::vector<std::vector<std::string>> candidates;
  std::vector<std::string> chosen(file.group_count);
  for (unsigned added = 0; added < file.group_count; ++added) {
    std::vector<std::string> reached = candidates.emplace_back(leader_candidates(file, added));
    std::map<std::string, unsigned> would_get; // by reached node: the group that can move there
    for (auto& node : reached)
      would_get[node] = added;
    for (size_t i = 0; i < reached.size(); ++i)
      for (unsigned group = 0; group < added; ++group)
        for (auto& other : candidates[group])
          if (chosen[group] == reached[i] && would_get.try_emplace(other, group).second)
            reached.push_back(other);
    auto least = std::ranges::min_element(reached, {}, [&](auto& node) { return std::ranges::count(chosen, node); });
    for (auto node = least == reached.end() ? "" : *least; !node.empty();)
      std::swap(node, chosen[would_get.at(node)]);
  }
  return chosen;
}

struct port_use {
  const node_description* node;
  std::string key;
  endpoint where;
};

bool share_host(const port_use& a, const port_use& b) {
  auto is_local = [](auto& use) { return is_loopback(use.where.host) || is_any_address(use.where.host); };
  auto is_equal = plain_host(a.where.host) == plain_host(b.where.host);
  auto &first = a.node->address.host, &second = b.node->address.host;
  if (plain_host(first) != plain_host(second) && !(is_loopback(first) && is_loopback(second)))
    return is_equal && !is_local(a);
  return is_equal || is_any_address(a.where.host) || is_any_address(b.where.host);
}

} // namespace

bool runs_group(const node_description& node, unsigned group) {
  return node.groups.empty() || std::ranges::contains(node.groups, group);
}

std::string group_name(const std::string& cluster_name, unsigned group, unsigned count) {
  return fmt::format("{}.{}-of-{}", cluster_name, group, count);
}

std::optional<group_name_parts> parse_group_name(const std::string& name) {
  auto dot = name.rfind('.');
  unsigned group = 0, count = 0;
  if (dot == name.npos || std::sscanf(name.c_str() + dot, ".%2u-of-%2u", &group, &count) != 2 || count > max_groups
      || group >= count || name != group_name(name.substr(0, dot), group, count))
    return std::nullopt;
  return group_name_parts{name.substr(0, dot), group, count};
}

cluster group_of(const cluster& file, unsigned group) {
  if (!has_groups(file))
    return file;
  auto derived = file;
  derived.group = group;
  derived.name = group_name(file.name, group, file.group_count);
  derived.role_options.at("leader").set("preferred", spread_leaders(file).at(group));
  std::erase_if(derived.nodes, [group](auto& node) { return !runs_group(node, group); });
  for (auto& node : derived.nodes)
    for_each_address(node, [group](const std::string&, endpoint& where) {
      if (where.port != 0) // Port 0 selects any free port.
        where.port = static_cast<uint16_t>(where.port + group);
    });
  for (auto& seed : derived.seeds)
    seed.port = static_cast<uint16_t>(seed.port + group);
  return derived;
}

std::vector<cluster> groups_of(const cluster& file) {
  std::vector<cluster> all;
  all.reserve(file.group_count);
  for (unsigned group = 0; group < (has_groups(file) ? file.group_count : 1); ++group)
    all.push_back(group_of(file, group));
  return all;
}

caf::expected<cluster> select_group(const cluster& file, std::optional<unsigned> group) {
  auto source = file.path.empty() ? "the cluster" : file.path.string();
  auto count = file.group_count;
  if (!group && has_groups(file))
    return invalid_input(fmt::format("{} has {} groups: select one with --group, or in C++ with the option `group`. To run or "
                                     "reach all of them, use node_groups, connect_groups or local_groups",
                                     source, count));
  if (group >= count)
    return invalid_input(count == 1 ? fmt::format("unknown group {}: {} has no key 'groups'", *group, source)
                                    : fmt::format("unknown group {}: {} has the groups 0 to {}", *group, source, count - 1));
  return group_of(file, group.value_or(0));
}

std::filesystem::path directory_of(const cluster& config, const std::filesystem::path& of_node) {
  return config.group ? of_node / std::to_string(*config.group) : of_node;
}

std::optional<std::string> find_wrong_leads(const cluster& file, const node_description& node) {
  if (!node.leads)
    return std::nullopt;
  if (file.group_count == 1)
    return "expected also groups = N above the first table; a single cluster has the key 'preferred' in [leader]";
  if (node.name == file.preferred_leader())
    return "expected either this key, or the node's name in the key 'preferred' of [leader]";
  for (auto group : *node.leads) {
    if (group >= file.group_count || !runs_group(node, group) || !node.has("leader"))
      return fmt::format("the node has no leader in group {}: expected only groups that it runs with that role", group);
    for (auto& other : file.nodes)
      if (other.name != node.name && lists(other.leads, group))
        return fmt::format("node '{}' lists group {} too: expected at most one node for each group", other.name, group);
  }
  return std::nullopt;
}

// All groups count for each node, so that moving a group never needs other ports.
std::optional<std::string> find_port_conflict(const cluster& file) {
  std::vector<port_use> uses;
  for (auto& node : file.nodes)
    for_each_address(node, [&](const std::string& key, const endpoint& where) {
      if (where.port != 0)
        uses.push_back({&node, key, where});
    });
  auto last_port = [&](const port_use& use) { return use.where.port + file.group_count - 1; };
  auto describe = [&](const port_use& use) {
    return fmt::format("key '{}' of node '{}' needs the ports {} to {}", use.key, use.node->name, use.where.port, last_port(use));
  };
  for (auto use = uses.begin(); use != uses.end(); ++use) {
    if (last_port(*use) > UINT16_MAX)
      return describe(*use) + ": expected ports up to 65535";
    for (auto other = uses.begin(); other != use; ++other) {
      auto is_same_socket = use->node == other->node && use->key == other->key;
      if (!is_same_socket && use->where.port <= last_port(*other) && other->where.port <= last_port(*use)
          && share_host(*use, *other))
        return fmt::format("{}, and {}: expected ranges that do not overlap, because each group adds its number to each port",
                           describe(*other), describe(*use));
    }
  }
  return std::nullopt;
}

hash_slot_range hash_slot_range::of_cluster(const std::string& name) {
  auto parts = parse_group_name(name);
  if (!parts)
    return {0, hash_slot_count};
  auto first_of = [count = parts->count](unsigned group) { return (group * hash_slot_count + count - 1) / count; };
  return {first_of(parts->group), first_of(parts->group + 1)};
}

} // namespace synod
