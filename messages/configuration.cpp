#include "synod/messages/configuration.hpp"

#include <set>

namespace synod {

configuration::configuration(uint64_t number, std::vector<member> nodes, std::vector<node_id> removed)
  : number_{number},
    nodes_{std::move(nodes)},
    removed_{std::move(removed)},
    replicas_{with("replica")},
    leaders_{with("leader")},
    acceptors_{with("acceptor")} {}

node_set configuration::with(std::string_view role) const {
  node_set found;
  for (auto& node : nodes_)
    if (node.has(role))
      found.insert(node.id);
  return found;
}

const member* configuration::find(node_id id) const {
  auto found = std::find_if(nodes_.begin(), nodes_.end(), [&](auto& node) { return node.id == id; });
  return found == nodes_.end() ? nullptr : &*found;
}

const member* configuration::find(const std::string& name) const {
  auto found = std::find_if(nodes_.begin(), nodes_.end(), [&](auto& node) { return node.name == name; });
  return found == nodes_.end() ? nullptr : &*found;
}

std::optional<std::string> check_successor(const configuration& next, const configuration& current) {
  if (next.number() != current.number() + 1)
    return "configuration " + std::to_string(current.number()) + " must be followed by number "
           + std::to_string(current.number() + 1) + ", not " + std::to_string(next.number());
  if (next.nodes().size() > configuration::max_nodes)
    return "a cluster can have at most " + std::to_string(configuration::max_nodes) + " nodes";
  if (next.removed().size() > configuration::max_removed)
    return "at most " + std::to_string(configuration::max_removed) + " removed nodes can be listed";
  std::set<node_id> ids;
  std::set<std::string> names;
  for (auto& node : next.nodes()) {
    if (node.name.empty() || node.host.empty() || node.port == 0 || node.roles.empty())
      return "node '" + node.name + "' has no name, address or role";
    if (!ids.insert(node.id).second || !names.insert(node.name).second)
      return "node '" + node.name + "' is named twice, or has the id of another one";
    if (next.has_removed(node.id))
      return "node '" + node.name + "' has id " + std::to_string(node.id) + " of a node that was removed; ids cannot be reused";
  }
  for (auto* members : {&next.replicas(), &next.leaders(), &next.acceptors()})
    if (members->empty())
      return "a replica, a leader and an acceptor must be left";
  return std::nullopt;
}

configuration configuration_of(schema::Configuration::Reader source) {
  std::vector<member> nodes;
  for (auto source_node : source.getNodes()) {
    member node{source_node.getId(),   source_node.getName().cStr(), source_node.getHost().cStr(), source_node.getPort(), {},
                source_node.getSince()};
    for (auto role : source_node.getRoles())
      node.roles.emplace_back(role.cStr());
    nodes.push_back(std::move(node));
  }
  std::vector<node_id> removed;
  for (auto id : source.getRemoved())
    removed.push_back(id);
  return {source.getNumber(), std::move(nodes), std::move(removed)};
}

void write(const configuration& source, schema::Configuration::Builder to) {
  to.setNumber(source.number());
  auto list = to.initNodes(static_cast<unsigned>(source.nodes().size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    auto& node = source.nodes()[i];
    list[i].setId(node.id);
    list[i].setName(node.name);
    list[i].setHost(node.host);
    list[i].setPort(node.port);
    auto roles = list[i].initRoles(static_cast<unsigned>(node.roles.size()));
    for (unsigned j = 0; j < roles.size(); ++j)
      roles.set(j, node.roles[j]);
    list[i].setSince(node.since);
  }
  auto removed = to.initRemoved(static_cast<unsigned>(source.removed().size()));
  unsigned i = 0;
  for (auto id : source.removed())
    removed.set(i++, id);
}

const configuration& configurations::for_slot(slot_number slot) const {
  auto later = std::find_if(all_.rbegin(), all_.rend(), [slot](auto& entry) { return entry.from <= slot; });
  return later == all_.rend() ? all_.front().config : later->config;
}

const configuration* configurations::find(uint64_t number) const {
  auto found = std::find_if(all_.begin(), all_.end(), [number](auto& entry) { return entry.config.number() == number; });
  return found == all_.end() ? nullptr : &found->config;
}

bool configurations::promised(slot_number first, slot_number end, const node_set& answered) const {
  return first >= first_slot() && !any(first, end, [&](auto& config) { return !config.quorum().satisfied_by(answered); });
}

bool configurations::promises_need_one_of(const node_set& subset, slot_number first) const {
  return first >= first_slot() && !any(first, no_end, [&](auto& config) { return !config.quorum().needs_one_of(subset); });
}

node_set configurations::acceptors(slot_number first, slot_number end) const {
  node_set found;
  any(first, end, [&](auto& config) {
    for (auto acceptor : config.acceptors())
      found.insert(acceptor);
    return false;
  });
  return found;
}

void configurations::add(configuration next, slot_number from) {
  all_.push_back({from, std::move(next)});
  if (all_.size() > max_size)
    all_.erase(all_.begin());
}

configurations configurations_of(schema::Configurations::Reader source) {
  configurations found;
  for (auto entry : source.getList()) {
    auto encoded = entry.getConfiguration();
    if (encoded.getNodes().size() > configuration::max_nodes || encoded.getRemoved().size() > configuration::max_removed)
      return {};
    auto config = configuration_of(encoded);
    auto follows =
      found.empty() || (config.number() == found.latest().number() + 1 && entry.getFirstSlot() > found.latest_from());
    if (!follows)
      return {};
    found.add(std::move(config), entry.getFirstSlot());
  }
  return found;
}

void write(const configurations& source, schema::Configurations::Builder to) {
  auto list = to.initList(static_cast<unsigned>(source.all_.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    list[i].setFirstSlot(source.all_[i].from);
    write(source.all_[i].config, list[i].initConfiguration());
  }
}

} // namespace synod
