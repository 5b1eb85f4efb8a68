#include "synod/apps/library/admin/node_connection.hpp"

#include "synod/actors/node/config/credentials.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/transport/connector.hpp"
#include "synod/messages/roles.hpp"

namespace synod::ctl {

node_connection::node_connection(caf::scoped_actor& self, const cluster& file, const endpoint& where) : self_{self} {
  auto keys = load_client_keys(file);
  if (!keys) {
    problem_ = keys.error();
    return;
  }
  connector_ = spawn_connector(self->system(), *keys, {}, {}, name_lookup::patient);
  self_->request(connector_, reply_timeout, caf::connect_atom::value, where.host, where.port)
    .receive([&](const caf::strong_actor_ptr& found) { node_ = found; }, [&](const caf::error& why) { problem_ = why; });
  if (!node_ && !problem_)
    problem_ = runtime_failure("the process at this address has no node actor");
}

node_connection::~node_connection() {
  if (connector_)
    self_->send_exit(connector_, caf::exit_reason::user_shutdown);
}

template <class Reply>
Reply node_connection::request(const auto& content) {
  Reply got{};
  if (!node_)
    return got;
  auto pending = self_->request(caf::actor_cast<node_actor>(node_), reply_timeout, content);
  // The loop of a local node also delivers the timeout, and the user's code may block that loop.
  if (connector_ || self_->await_data(std::chrono::high_resolution_clock::now() + reply_timeout))
    pending.receive([&](const Reply& reply) { got = reply; }, [&](const caf::error& why) { problem_ = why; });
  else
    problem_ = caf::sec::request_timeout;
  return got;
}

message<schema::ChangeState> node_connection::ask(const message<schema::Change>& what) {
  return request<message<schema::ChangeState>>(what);
}

void node_connection::report_backup() {
  request<caf::ok_atom>(backup_atom_v);
}

message<schema::NodeStatus> node_connection::status() {
  return request<message<schema::NodeStatus>>(status_atom_v);
}

message<schema::Hello> node_connection::hello() {
  return request<message<schema::Hello>>(caf::get_atom_v);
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

} // namespace synod::ctl
