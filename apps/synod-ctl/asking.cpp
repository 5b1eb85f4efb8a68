#include "asking.hpp"

#include "synod/actors/node/members/membership.hpp"
#include "synod/actors/node/transport/connector.hpp"
#include "synod/actors/node/transport/system_config.hpp"
#include "synod/actors/role/internal/error_text.hpp"
#include "synod/messages/roles.hpp"

#include <algorithm>
#include <map>

namespace synod::ctl {

namespace {

/// Sends requests to several nodes in parallel, and keeps the connections between requests.
class node_group {
public:
  explicit node_group(const cluster& file) : file_{file} {}
  ~node_group() {
    for (auto& each : targets_)
      self_->send_exit(each.connector, caf::exit_reason::user_shutdown);
  }
  node_group(const node_group&) = delete;
  node_group& operator=(const node_group&) = delete;

  /// Selects the nodes for the following requests. Connects to each node that was never selected before.
  void select(const std::vector<node_description>& nodes) {
    auto ask = [this](const target& x) {
      return self_->request(x.connector, answer_limit, caf::connect_atom::value, x.node.address.host, x.node.address.port);
    };
    std::vector<std::pair<size_t, decltype(ask(targets_[0]))>> asked;
    selected_.clear();
    for (auto& each : nodes) {
      selected_.push_back(find(each));
      if (selected_.back() < targets_.size())
        continue;
      targets_.push_back({each, spawn_connector(system_, std::make_shared<cluster_keys>(file_), {}), {}, {}});
      asked.emplace_back(targets_.size() - 1, ask(targets_.back()));
    }
    for (auto& [i, connecting] : asked)
      connecting.receive([&to = targets_[i]](const caf::strong_actor_ptr& actor) { to.actor = actor; },
                         [&to = targets_[i]](const caf::error& why) { to.problem = synod::text_of(why); });
  }

  /// Sends a request to each selected node that is connected. Calls `on_response` for each response.
  template <class Answer, class... Request>
  void ask(const std::function<void(const node_description&, const Answer&)>& on_response, const Request&... xs) {
    auto ask_one = [&](const target& x) { return self_->request(caf::actor_cast<node_actor>(x.actor), answer_limit, xs...); };
    std::vector<std::pair<size_t, decltype(ask_one(targets_[0]))>> asked;
    for (auto i : selected_)
      if (targets_[i].actor)
        asked.emplace_back(i, ask_one(targets_[i]));
    for (auto& [i, each] : asked)
      each.receive([&to = targets_[i], &on_response](const Answer& found) { on_response(to.node, found); },
                   [&to = targets_[i]](const caf::error& why) { to.problem = synod::text_of(why); });
  }

  /// Returns the status of each selected node, or the reason why it is missing. `reported` is indexed by node name.
  std::vector<answer> answers(const std::map<std::string, message<schema::NodeStatus>>& reported) const {
    std::vector<answer> all;
    for (auto i : selected_) {
      auto& x = targets_[i];
      auto found = reported.find(x.node.name);
      if (found == reported.end())
        all.push_back({x.node, {}, x.problem});
      else if (std::string name = found->second->getNode().cStr(); name != x.node.name)
        all.push_back({x.node, {}, "its address is used by node " + name});
      else
        all.push_back({x.node, found->second, {}});
    }
    return all;
  }

private:
  struct target {
    node_description node;
    connector_actor connector;
    caf::strong_actor_ptr actor; // null if the connection failed
    std::string problem;         // the last error
  };

  size_t find(const node_description& x) const {
    auto found = std::find_if(targets_.begin(), targets_.end(), [&](auto& each) {
      return each.node.name == x.name && to_string(each.node.address) == to_string(x.address);
    });
    return static_cast<size_t>(found - targets_.begin());
  }

  const cluster& file_;
  system_config settings_;
  caf::actor_system system_{settings_};
  caf::scoped_actor self_{system_};
  std::vector<target> targets_;
  std::vector<size_t> selected_; // indexes into `targets_`
};

/// Returns the members of the latest configuration that a node reports, or the nodes of the cluster file if no change was
/// decided. Adds other running nodes of the file, which are about to join or leave. A non-empty `only` selects the node with that
/// name.
std::vector<node_description> nodes_to_ask(node_group& group, const cluster& file, const std::string& only) {
  group.select(file.nodes);
  membership latest;
  std::vector<node_description> others;
  group.ask<message<schema::Hello>>(
    [&](const node_description& from, const message<schema::Hello>& reported) {
      latest.learn(configurations_of(reported->getConfigurations()));
      others.push_back(from);
      others.back().name = reported->getNode().cStr(); // The file may be older than the node.
    },
    caf::get_atom_v);
  auto nodes = latest.number() == 0 ? file.nodes : std::vector<node_description>{};
  if (latest.number() > 0) {
    for (auto& each : latest.all().latest().nodes())
      nodes.push_back({each.name, each.id, {each.host, each.port}, {}, each.roles});
    if (auto* named = file.find(only))
      others.push_back(*named);
    for (auto& each : others)
      if (std::none_of(nodes.begin(), nodes.end(), [&](auto& x) { return x.name == each.name; }))
        nodes.push_back(each);
  }
  std::erase_if(nodes, [&](auto& x) { return !only.empty() && x.name != only; });
  auto file_position = [&](const node_description& x) {
    return std::find_if(file.nodes.begin(), file.nodes.end(), [&](auto& each) { return each.name == x.name; })
           - file.nodes.begin();
  };
  std::stable_sort(nodes.begin(), nodes.end(), [&](auto& x, auto& y) { return file_position(x) < file_position(y); });
  return nodes;
}

} // namespace

std::vector<answer> ask_nodes(const cluster& config, const std::string& only, std::optional<uint64_t> slot) {
  node_group group{config};
  group.select(nodes_to_ask(group, config, only));
  std::map<std::string, message<schema::NodeStatus>> reported;
  auto on_response = [&](const node_description& from, const message<schema::NodeStatus>& found) { reported[from.name] = found; };
  if (slot)
    group.ask<message<schema::NodeStatus>>(on_response, explain_atom_v, *slot);
  else
    group.ask<message<schema::NodeStatus>>(on_response, status_atom_v);
  return group.answers(reported);
}

bool all_reached(const std::vector<answer>& answers) {
  return std::all_of(answers.begin(), answers.end(), [](auto& x) { return static_cast<bool>(x.status); });
}

std::optional<schema::RoleStatus::Reader> role_of(const answer& from, const std::string& role) {
  if (from.status)
    for (auto each : from.status->getRoles())
      if (each.getRole() == role.c_str())
        return each;
  return std::nullopt;
}

namespace {

std::optional<schema::Entry::Reader> entry_of(const answer& from, const std::string& role, const std::string& name) {
  if (auto found = role_of(from, role))
    for (auto each : found->getEntries())
      if (each.getName() == name.c_str())
        return each;
  return std::nullopt;
}

} // namespace

std::optional<int64_t> number_of(const answer& from, const std::string& role, const std::string& entry) {
  auto found = entry_of(from, role, entry);
  return found && found->isNumber() ? std::optional{found->getNumber()} : std::nullopt;
}

std::optional<std::string> text_of(const answer& from, const std::string& role, const std::string& entry) {
  auto found = entry_of(from, role, entry);
  return found && found->isText() ? std::optional<std::string>{found->getText().cStr()} : std::nullopt;
}

} // namespace synod::ctl
