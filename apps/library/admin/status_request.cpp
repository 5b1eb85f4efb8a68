#include "synod/apps/library/admin/status_request.hpp"

#include "synod/actors/node/config/credentials.hpp"
#include "synod/actors/node/links/hello_exchange.hpp"
#include "synod/actors/node/storage/membership.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/transport/connector.hpp"
#include "synod/actors/transport/system_config.hpp"
#include "synod/apps/library/admin/node_connection.hpp"
#include "synod/messages/roles.hpp"

#include <algorithm>
#include <map>
#include <set>

namespace synod::ctl {

namespace {

/// Sends requests to several nodes in parallel, and keeps the connections between requests.
class node_connections {
public:
  explicit node_connections(const cluster& file) : keys_{load_client_keys(file)} {}
  ~node_connections() {
    for (auto& target : targets_)
      if (target.connector)
        self_->send_exit(target.connector, caf::exit_reason::user_shutdown);
  }
  node_connections(const node_connections&) = delete;
  node_connections& operator=(const node_connections&) = delete;

  /// Selects the nodes for the following requests. Connects to each node that was never selected before.
  void select(const std::vector<node_description>& nodes) {
    auto ask = [this](const target& target) {
      return self_->request(target.connector, reply_timeout, caf::connect_atom::value, target.node.address.host,
                            target.node.address.port);
    };
    std::vector<std::pair<size_t, decltype(ask(targets_[0]))>> request;
    selected_.clear();
    for (auto& node : nodes) {
      selected_.push_back(find(node));
      if (selected_.back() < targets_.size()) {
        targets_[selected_.back()].node = node;
        continue;
      }
      if (!keys_) {
        exclude(node, synod::text_of(keys_.error()));
        continue;
      }
      targets_.push_back({node, spawn_connector(system_, *keys_, {}, {}, name_lookup::patient), {}, {}});
      request.emplace_back(targets_.size() - 1, ask(targets_.back()));
    }
    for (auto& [i, connecting] : request)
      connecting.receive([&to = targets_[i]](const caf::strong_actor_ptr& actor) { to.actor = actor; },
                         [&to = targets_[i]](const caf::error& why) { to.problem = synod::text_of(why); });
  }

  /// Makes `select` report `problem` for the node instead of connecting to it.
  void exclude(const node_description& node, std::string problem) { targets_.push_back({node, {}, {}, std::move(problem)}); }

  /// Sends a request to each selected node that is connected. Calls `on_reply` for each reply.
  template <class Reply, class... Request>
  void ask(const std::function<void(const node_description&, const Reply&)>& on_reply, const Request&... values) {
    auto ask_one = [&](const target& target) {
      return self_->request(caf::actor_cast<node_actor>(target.actor), reply_timeout, values...);
    };
    std::vector<std::pair<size_t, decltype(ask_one(targets_[0]))>> request;
    for (auto i : selected_)
      if (targets_[i].actor)
        request.emplace_back(i, ask_one(targets_[i]));
    for (auto& [i, response_handle] : request)
      response_handle.receive([&to = targets_[i], &on_reply](const Reply& found) { on_reply(to.node, found); },
                              [&to = targets_[i]](const caf::error& why) { to.problem = synod::text_of(why); });
  }

  /// Returns the status of each selected node, or the reason why it is missing. `reported` is indexed by node name.
  std::vector<node_report> reports(const std::map<std::string, message<schema::NodeStatus>>& reported) const {
    std::vector<node_report> all;
    for (auto i : selected_) {
      auto& target = targets_[i];
      auto found = reported.find(target.node.name);
      if (found == reported.end())
        all.push_back({target.node, {}, target.problem});
      else if (std::string name = found->second->getNode().cStr(); name != target.node.name)
        all.push_back({target.node, {}, "its address is used by node " + name});
      else
        all.emplace_back(node_report{target.node, found->second, {}}).node.id = found->second->getId();
    }
    return all;
  }

  std::map<node_id, uint64_t> cluster_ids; ///< of the nodes that have sent a hello

private:
  struct target {
    node_description node;
    connector_actor connector;
    caf::strong_actor_ptr actor; // null if the connection failed
    std::string problem;         // the last error
  };

  size_t find(const node_description& node) const {
    auto found = std::find_if(targets_.begin(), targets_.end(), [&](auto& target) {
      return target.node.name == node.name && to_string(target.node.address) == to_string(node.address);
    });
    return static_cast<size_t>(found - targets_.begin());
  }

  caf::expected<std::shared_ptr<const cluster_keys>> keys_;
  system_config settings_;
  caf::actor_system system_{settings_};
  caf::scoped_actor self_{system_};
  std::vector<target> targets_;
  std::vector<size_t> selected_; // indexes into `targets_`
};

/// Returns the members of the latest configuration that a node reports, or the nodes of the cluster file if none
/// does. Adds other running nodes of the file, which are about to join or leave. A non-empty `only` selects the node with that
/// name.
std::vector<node_description> nodes_to_ask(node_connections& connections, const cluster& file, const std::string& only) {
  connections.select(file.nodes);
  membership latest;
  std::vector<node_description> running;
  std::map<node_id, endpoint> announced;
  connections.ask<message<schema::Hello>>(
    [&](const node_description& from, const message<schema::Hello>& reported) {
      auto members = configurations_of(reported->getConfigurations());
      latest.learn(members);
      announced[reported->getId()] = address_of(*reported);
      connections.cluster_ids[reported->getId()] = reported->getClusterId();
      running.push_back(from);
      running.back().name = reported->getNode().cStr(); // The file may be older than the node.
      running.back().id = reported->getId();
    },
    caf::get_atom_v);
  auto nodes = latest.empty() ? file.nodes : std::vector<node_description>{};
  if (!latest.empty()) {
    for (auto& node : latest.all().latest().nodes()) {
      // Like a node that has moved, prefer the file: the stored addresses may be those of the cluster from which this one was
      // copied.
      auto any_has_moved = std::any_of(announced.begin(), announced.end(), [&](auto& entry) {
        return !trusts_stored_address(latest.all(), entry.first, entry.second, node.id);
      });
      auto found = std::find_if(running.begin(), running.end(), [&](auto& other) { return other.id == node.id; });
      if (found == running.end()) // A successor may run at another address.
        found = std::ranges::find(running, node.name, &node_description::name);
      auto* listed = found != running.end() ? &*found : any_has_moved ? file.find(node.name) : nullptr;
      nodes.push_back(description_of(node, file));
      if (listed)
        nodes.back().address = listed->address;
      if (!listed && any_has_moved)
        connections.exclude(nodes.back(),
                            "nodes have moved, so only the listed addresses are tried, and the list lacks this node");
    }
    if (auto* named = file.find(only))
      running.push_back(*named);
    for (auto& other : running)
      if (std::none_of(nodes.begin(), nodes.end(), [&](auto& node) { return node.name == other.name; }))
        nodes.push_back(other);
  }
  std::erase_if(nodes, [&](auto& node) { return !only.empty() && node.name != only; });
  auto file_position = [&](const node_description& candidate) {
    return std::find_if(file.nodes.begin(), file.nodes.end(), [&](auto& node) { return node.name == candidate.name; })
           - file.nodes.begin();
  };
  std::stable_sort(nodes.begin(), nodes.end(),
                   [&](auto& first, auto& second) { return file_position(first) < file_position(second); });
  return nodes;
}

} // namespace

std::vector<node_report> ask_nodes(const cluster& config, const std::string& only, std::optional<uint64_t> slot) {
  node_connections connections{config};
  connections.select(nodes_to_ask(connections, config, only));
  std::map<std::string, message<schema::NodeStatus>> reported;
  auto on_reply = [&](const node_description& from, const message<schema::NodeStatus>& found) { reported[from.name] = found; };
  if (slot)
    connections.ask<message<schema::NodeStatus>>(on_reply, explain_atom_v, *slot);
  else
    connections.ask<message<schema::NodeStatus>>(on_reply, status_atom_v);
  auto reports = connections.reports(reported);
  for (auto& report : reports)
    if (auto found = connections.cluster_ids.find(report.node.id); found != connections.cluster_ids.end())
      report.cluster_id = found->second;
  return reports;
}

bool may_have_member(const cluster& config, const std::string& name) {
  node_connections connections{config};
  connections.select(config.nodes);
  auto has_answer = false, is_known = false;
  connections.ask<message<schema::Hello>>(
    [&](const node_description&, const message<schema::Hello>& hello) {
      auto all = configurations_of(hello->getConfigurations());
      has_answer |= !all.empty();
      for (auto number = all.empty() ? 0 : all.latest().number(); auto* members = all.find(number); --number)
        is_known |= members->find(name) != nullptr;
    },
    caf::get_atom_v);
  return is_known || !has_answer;
}

bool all_reached(const std::vector<node_report>& reports) {
  return std::all_of(reports.begin(), reports.end(), [](auto& report) { return static_cast<bool>(report.status); });
}

} // namespace synod::ctl
