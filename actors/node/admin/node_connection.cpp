#include "synod/actors/node/admin/node_connection.hpp"

#include "synod/actors/role/error_text.hpp"
#include "synod/actors/transport/connector.hpp"
#include "synod/messages/roles.hpp"

#include <random>

namespace synod::ctl {

node_connection::node_connection(caf::scoped_actor& self, const cluster& file, const endpoint& where)
  : self_{self}, connector_{spawn_connector(self->system(), std::make_shared<cluster_keys>(file), {})} {
  self_->request(connector_, reply_timeout, caf::connect_atom::value, where.host, where.port)
    .receive([&](const caf::strong_actor_ptr& found) { node_ = found; }, [&](const caf::error& why) { problem_ = why; });
  if (!node_ && !problem_)
    problem_ = runtime_failure("the process at this address has no node actor");
}

node_connection::~node_connection() {
  if (connector_)
    self_->send_exit(connector_, caf::exit_reason::user_shutdown);
}

message<schema::ChangeState> node_connection::ask(const message<schema::Change>& what) {
  message<schema::ChangeState> got;
  self_->request(caf::actor_cast<node_actor>(node_), reply_timeout, what)
    .receive([&](const message<schema::ChangeState>& state) { got = state; }, [&](const caf::error& why) { problem_ = why; });
  return got;
}

void node_connection::report_backup() {
  self_->request(caf::actor_cast<node_actor>(node_), reply_timeout, backup_atom_v)
    .receive([](caf::ok_atom) {}, [&](const caf::error& why) { problem_ = why; });
}

message<schema::NodeStatus> node_connection::status() {
  message<schema::NodeStatus> got;
  if (!node_)
    return got;
  self_->request(caf::actor_cast<node_actor>(node_), reply_timeout, status_atom_v)
    .receive([&](const message<schema::NodeStatus>& status) { got = status; }, [&](const caf::error& why) { problem_ = why; });
  return got;
}

message<schema::Hello> node_connection::hello() {
  message<schema::Hello> got;
  if (node_)
    self_->request(caf::actor_cast<node_actor>(node_), reply_timeout, caf::get_atom_v)
      .receive([&](const message<schema::Hello>& hello) { got = hello; }, [&](const caf::error& why) { problem_ = why; });
  return got;
}

configuration identify_nodes(caf::scoped_actor& self, const cluster& file) {
  std::vector<member> nodes;
  for (auto& node : file.nodes) {
    auto hello = node_connection{self, file, node.address}.hello();
    auto answers = hello->getNode() == node.name.c_str() && hello->getHost() == node.address.host.c_str()
                   && hello->getPort() == node.address.port;
    nodes.push_back({answers ? hello->getId() : 0, node.name, node.address.host, node.address.port, node.roles});
  }
  return {0, std::move(nodes)};
}

uint64_t random_number() {
  std::random_device device;
  return (uint64_t{device()} << 32) | device();
}

} // namespace synod::ctl
