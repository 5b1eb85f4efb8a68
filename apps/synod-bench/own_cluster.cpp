#include "own_cluster.hpp"

#include "synod/actors/acceptor/acceptor_role.hpp"
#include "synod/actors/leader/leader_role.hpp"
#include "synod/actors/node/process/built_in.hpp"
#include "synod/actors/node/process/cluster_file.hpp"
#include "synod/actors/node/process/command_line.hpp"
#include "synod/actors/redis/gateway/gateway_role.hpp"
#include "synod/actors/replica/replica_role.hpp"
#include "synod/actors/role/error_handlers.hpp"
#include "synod/actors/role/internal/error_text.hpp"
#include "synod/messages/status.hpp"

#include <iostream>
#include <utility>

namespace synod::bench {

namespace fs = std::filesystem;

namespace {

constexpr const char* clients_name = "load"; // the role that has the clients

/// Forwards `peer` messages to the client actors, and stops them when the node stops.
class client_keeper : public role_actor::base {
public:
  client_keeper(caf::actor_config& config, std::vector<session_actor> clients)
    : role_actor::base{config}, clients_{std::move(clients)} {}

  behavior_type make_behavior() override {
    return {
      [this](const peer& change) {
        for (auto& client : clients_)
          send(client, change);
      },
      [this](status_atom) {
        return role_status(clients_name, {{"clients", static_cast<int64_t>(clients_.size())}});
      },
    };
  }
  void on_exit() override {
    for (auto& client : clients_)
      anon_send_exit(client, caf::exit_reason::user_shutdown);
    clients_.clear();
  }

private:
  std::vector<session_actor> clients_;
};

/// Wraps the sockets of a gateway, and reports each receive and send to `stages`.
class watched_sockets : public sockets, private socket_events {
public:
  watched_sockets(std::shared_ptr<sockets> real, stages& watch) : real_{std::move(real)}, stages_{watch} {}

  uint16_t port() const override { return real_->port(); }
  void events(socket_events* events) override {
    events_ = events;
    real_->events(events ? this : nullptr);
  }
  void start() override { real_->start(); }
  void stop() override { real_->stop(); }
  void send(uint64_t id, std::string& bytes) override {
    real_->send(id, bytes);
    stages_.gateway_answers();
  }
  size_t unsent_bytes(uint64_t id) const override { return real_->unsent_bytes(id); }
  void read(uint64_t id, bool on) override { real_->read(id, on); }
  void close(uint64_t id) override { real_->close(id); }
  void end_turn_soon() override { real_->end_turn_soon(); }

private:
  bool on_connect(uint64_t id, std::string remote, std::string local, std::string& refusal) override {
    return events_->on_connect(id, std::move(remote), std::move(local), refusal);
  }
  void on_bytes(uint64_t id, std::string_view bytes) override {
    has_bytes_ = true;
    stages_.to_gateways_sockets();
    events_->on_bytes(id, bytes);
  }
  void on_end(uint64_t id) override { events_->on_end(id); }
  void on_sent(uint64_t id) override { events_->on_sent(id); }
  void on_close(uint64_t id) override { events_->on_close(id); }
  void on_turn_end() override {
    events_->on_turn_end();
    if (std::exchange(has_bytes_, false)) // Ignores the turns of other nodes' gateways, which receive no load.
      stages_.gateways_turn_ends();
  }

  std::shared_ptr<sockets> real_;
  stages& stages_;
  socket_events* events_ = nullptr;
  bool has_bytes_ = false; // in this turn
};

/// Spawns `Role` with an observer for its messages. Returns the handle in the form that a `role_definition` needs.
template <class Role, class Observer, class... Ts>
caf::expected<caf::actor> spawn_observed(const role_context& context, stages& watch, Observer observe, Ts&&... values) {
  return caf::actor_cast<caf::actor>(
    context.environment->system().spawn<observed_role<Role, Observer>>(watch, std::move(observe), std::forward<Ts>(values)...));
}

} // namespace

/// Replaces the built-in roles by versions that report their incoming messages to `stages`.
void own_cluster::watch_roles(registry& known) {
  auto& watch = *watch_;
  auto change = [&](const std::string& name, auto spawn) {
    auto role = *known.role(name);
    role.spawn = spawn;
    known.add(std::move(role));
  };
  change("replica", [&watch](const role_context& context) -> caf::expected<caf::actor> {
    auto options = replica_options(context);
    auto before = restored_state(context, options);
    if (!before)
      return before.error();
    auto observe = [node = context.self.node](stages& stages, const caf::message& what, caf::actor_id, caf::actor_id from) {
      stages.to_replica(node, what, from);
    };
    return spawn_observed<replica>(
      context, watch, observe, context.environment,
      replica::recovered{std::make_unique<execution>(std::move(before->state)), std::move(before->found)}, options);
  });
  change("leader", [&watch](const role_context& context) {
    auto observe = [](stages& stages, const caf::message& what, caf::actor_id, caf::actor_id) { stages.to_leader(what); };
    return spawn_observed<leader>(context, watch, observe, context.environment, leader_options(context));
  });
  change("acceptor", [&watch](const role_context& context) -> caf::expected<caf::actor> {
    auto before = acceptor_memory(context);
    if (!before)
      return before.error();
    auto observe = [node = context.self.node](stages& stages, const caf::message& what, caf::actor_id, caf::actor_id) {
      stages.to_acceptor(node, what);
    };
    return spawn_observed<acceptor>(context, watch, observe, std::move(*before), acceptor_options(context), context.environment);
  });
  if (options_.clients > 0)
    return;
  change("gateway", [&watch](const role_context& context) -> caf::expected<caf::actor> {
    auto clients = context.environment->listen(context.self.self().client_port());
    if (!clients)
      return clients.error();
    auto watched = std::make_shared<watched_sockets>(*clients, watch);
    auto observe = [](stages& stages, const caf::message& what, caf::actor_id, caf::actor_id) { stages.to_gateway(what); };
    auto spawned = spawn_observed<synod::gateway>(context, watch, observe, context.environment, watched,
                                                  gateway_options(context, watched->port()));
    watched->start();
    return spawned;
  });
}

/// Returns the role that owns the client actors. All clients run on the first node.
role_definition own_cluster::clients_role() {
  return {clients_name,
          "the clients that put load on the cluster",
          {},
          [this](const role_context& context) -> caf::expected<caf::actor> {
            auto& system = context.environment->system();
            system_ = &system;
            std::vector<session_actor> clients;
            client::options options;
            options.local_node = context.self.node;
            options.session.lifetime = context.self.config->options_of("replica").duration("session-lifetime");
            options.session.max_in_flight = max_operations;
            for (size_t i = 0; context.self.node == config_->nodes.front().id && i < options_.clients; ++i) {
              auto observe = [](stages& stages, const caf::message& what, caf::actor_id self, caf::actor_id) {
                stages.to_client(self, what);
              };
              clients.push_back(watch_ ? session_actor{system.spawn<observed_role<client, decltype(observe)>>(
                                  *watch_, observe, context.environment, options)}
                                       : session_actor{system.spawn<client>(context.environment, options)});
            }
            clients_.insert(clients_.end(), clients.begin(), clients.end());
            return spawn_role<client_keeper>(context, std::move(clients));
          }};
}

caf::error own_cluster::start() {
  known_ = built_in();
  known_.add(clients_role());
  auto config = local_cluster(options_.nodes, 0, known_);
  std::vector<node_id> nodes;
  for (auto& node : config.nodes) {
    node.resp->port = 0;
    node.roles.push_back(clients_name);
    nodes.push_back(node.id);
  }
  if (options_.staged) {
    watch_.emplace(options_.clients > 0 ? "client" : "gateway", nodes, nodes.size() / 2 + 1, nodes.front());
    watch_roles(known_);
  }
  config_ = std::make_shared<const cluster>(std::move(config));
  auto where = options_.data_directory;
  if (where.empty()) {
    std::error_code missing;
    auto pattern = (fs::temp_directory_path(missing) / "synod-bench-XXXXXX").string();
    if (missing || !::mkdtemp(pattern.data()))
      return runtime_failure("cannot make a temporary directory " + pattern);
    where = temporary_ = pattern;
  }
  running_ = new process{known_, config_, {"warn", false, [this] { delete_temporary(); }}};
  caf::error failure;
  for (auto& node : config_->nodes)
    if (!failure)
      failure = running_->start({config_, node.name, fs::path{where} / node.name}, false);
  if (!failure)
    failure = running_->introduce();
  if (!failure)
    failure = running_->publish();
  if (failure)
    delete_temporary();
  return failure;
}

endpoint own_cluster::gateway_at() const {
  return *running_->clients_at(config_->nodes.front());
}

void own_cluster::end() {
  clients_.clear();
  running_->stop();
  delete_temporary();
}

void own_cluster::delete_temporary() {
  std::error_code ignored;
  if (!temporary_.empty())
    fs::remove_all(temporary_, ignored);
}

} // namespace synod::bench
