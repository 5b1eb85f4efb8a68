// The part of the node actor that answers requests for its status.
#include "synod/actors/node/process/node_manager.hpp"

#include "synod/actors/transport/actor_directory.hpp"
#include "synod/messages/versions.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod {

namespace {

constexpr std::chrono::seconds role_status_timeout{2};

/// Lists the present problems of all parts of the status.
void collect_problems(schema::NodeStatus::Builder status) {
  constexpr std::string_view placeholder = "this node";
  std::vector<std::pair<std::string, std::string>> present;
  for (auto part : parts_of(status))
    for (auto problem : part.getProblems())
      if (std::string text = problem.getText().cStr(); !text.empty()) {
        if (auto at = text.find(placeholder); at != text.npos)
          text.replace(at, placeholder.size(), fmt::format("node {}", status.asReader().getNode().cStr()));
        present.emplace_back(problem.getCode().cStr(), std::move(text));
      }
  auto list = status.initProblems(static_cast<unsigned>(present.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    list[i].setCode(present[i].first);
    list[i].setText(present[i].second);
  }
}

} // namespace

/// Asks the roles for their status, or for their data about a slot, and combines the replies that arrive in time.
node_manager::status_promise node_manager::ask_roles(std::optional<slot_number> explained) {
  struct gathered {
    role_replies replies;
    size_t missing = 1; // this call itself
  };
  auto promise = make_response_promise<message<schema::NodeStatus>>();
  auto all = std::make_shared<gathered>();
  auto finish_one = [this, all, promise]() mutable {
    if (--all->missing == 0)
      promise.deliver(write_status(all->replies));
  };
  for (auto& role : options_.roles) {
    if (explained ? !role.explains : role.name == actor_directory_name || role.name == embedded_client_name)
      continue;
    ++all->missing;
    auto on_reply = [all, finish_one](const message<schema::RoleStatus>& status) mutable {
      all->replies.received.push_back(status);
      finish_one();
    };
    auto on_error = [all, finish_one, name = role.name](const caf::error&) mutable {
      all->replies.silent_roles.push_back(name);
      finish_one();
    };
    if (explained)
      request(role.handle, role_status_timeout, explain_atom_v, *explained).then(on_reply, on_error);
    else
      request(role.handle, role_status_timeout, status_atom_v).then(on_reply, on_error);
  }
  finish_one();
  return promise;
}

message<schema::NodeStatus> node_manager::write_status(const role_replies& replies) const {
  builder<schema::NodeStatus> built{32u << 10};
  built->setNode(self().name);
  built->setId(options_.self);
  built->setVersion(release_version);
  built->setUptimeMs(static_cast<uint64_t>((clock().now() - started_) / std::chrono::milliseconds{1}));
  auto judged = health();
  built->setHealth(*judged);
  write(options_.members.all().latest(), built->initMembers());
  auto roles = built->initRoles(static_cast<unsigned>(replies.received.size()));
  for (unsigned i = 0; i < roles.size(); ++i)
    roles.setWithCaveats(i, *replies.received[i]);
  write_connections(*built);
  auto of_node = own_entries(*judged);
  add_problems(of_node, replies);
  status_entries of_process;
  if (options_.describe_process)
    options_.describe_process(*built, of_process);
  auto own = built->initOwn(2);
  of_node.write("node", own[0]);
  of_process.write("process", own[1]);
  collect_problems(*built);
  return built.finish();
}

node_manager::handles node_manager::connected_members() const {
  handles all;
  for (auto& [other, link] : links_)
    if (link.other && options_.members.is_member(other))
      all.push_back(link.other);
  return all;
}

void node_manager::write_connections(schema::NodeStatus::Builder to) const {
  std::vector<node_id> shown;
  for (auto& [other, link] : links_)
    if (link.other || options_.members.is_member(other))
      shown.push_back(other);
  auto connections = to.initConnections(static_cast<unsigned>(shown.size()));
  for (unsigned i = 0; i < connections.size(); ++i) {
    auto& link = links_.at(shown[i]);
    auto is_namesake = link.joiner && options_.members.all().latest().find(link.name);
    connections[i].setNode(link.name + (is_namesake ? "(not-a-member)" : ""));
    if (!link.other && link.problem)
      connections[i].setProblem(*link.problem);
    connections[i].setUp(link.other != nullptr);
  }
}

status_entries node_manager::own_entries(schema::Health::Reader health) const {
  auto& members = options_.members.all().latest();
  auto now = clock().now();
  status_entries all;
  all.flag("ready", health.getNoReads().size() == 0, "Whether this node can serve reads now (/readyz)")
    .flag("ready for writes", health.getNoWrites().size() == 0, "Whether writes are accepted too (/readyz?write)")
    .flag("stopping", health.getIsStopping(), "Whether this node is about to stop")
    .flag("majority", health.getHasMajority(), "Whether a majority of acceptors answers this node")
    .gauge("failures tolerated", health.getFailuresTolerated(), "How many more nodes may fail before writes stop")
    .gauge("members", members.nodes().size(), "Nodes in the latest configuration")
    .gauge("members limit", configuration::max_nodes, "Limit for the nodes of a configuration")
    .gauge("acceptors", members.acceptors().size(), "Acceptors in the latest configuration")
    .gauge("answering acceptors", probes_.answering(members, now).size(), "Acceptors that have answered a recent probe")
    .gauge("uptime ms", std::chrono::duration_cast<std::chrono::milliseconds>(now - started_),
           "Time since the roles have started")
    .gauge("last backup timestamp ms", std::chrono::milliseconds{options_.last_backup_ms},
           "When synod-ctl backup last succeeded while this node was running, since 1970; 0 means never");
  return all;
}

/// Declares each code at least once, so that its series exists.
void node_manager::add_problems(status_entries& to, const role_replies& replies) const {
  auto now = clock().now();
  auto judged = health();
  to.problem("no-majority", !judged->getHasMajority() && now - majority_at_ >= absence_warning_delay,
             "no majority of acceptors answers this node; start or reconnect the missing acceptors");
  to.problem("no-leader",
             (self().has("replica") || self().has("gateway")) && judged->getLeader().size() == 0
               && now - leader_at_ >= absence_warning_delay,
             "this node knows no active leader; check that a majority of acceptors is running and connected");
  for (auto* code : {"role-silent", "node-refused", "not-connected", "older-copy-voted"})
    to.problem(code, false, {});
  for (auto& role : replies.silent_roles)
    to.problem("role-silent", true, "role " + role + " of this node is not running or does not answer; check the node's log");
  for (auto& [other, link] : links_) {
    if (link.other || !options_.members.is_member(other))
      continue;
    if (link.problem)
      to.problem("node-refused", true,
                 fmt::format("this node refuses node {}: {}; check the logs of both nodes", link.name, *link.problem));
    else if (now - link.lost_at >= absence_warning_delay)
      to.problem("not-connected", true, "this node is not connected to node " + link.name + "; check that node and the network");
  }
  for (auto& [other, known] : options_.known->all())
    if (known.has_voted_as_copy && options_.members.is_member(other))
      to.problem("older-copy-voted", true, voting_copy_error(known.name));
}

} // namespace synod
