#include "own_cluster.hpp"

#include "synod/actors/library/embedding/local_directories.hpp"
#include "synod/actors/library/errors.hpp"
#include "synod/actors/node/process/cluster_file.hpp"
#include "synod/actors/node/process/command_line.hpp"
#include "synod/actors/node/process/logging.hpp"
#include "synod/actors/redis/with_gateway.hpp"
#include "synod/actors/redis/with_store.hpp"
#include "synod/actors/role/error_handlers.hpp"
#include "synod/actors/role/error_text.hpp"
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

} // namespace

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
            for (size_t i = 0; context.self.node == config_->nodes.front().id && i < options_.clients; ++i)
              clients.push_back(system.spawn<client>(context.environment, options));
            clients_.insert(clients_.end(), clients.begin(), clients.end());
            return spawn_role<client_keeper>(context, std::move(clients));
          }};
}

caf::error own_cluster::start() {
  known_ = with_gateway(with_store());
  known_.add(clients_role());
  auto config = dev_cluster(options_.nodes, 0, known_);
  for (auto& node : config.nodes) {
    node.resp->port = 0;
    node.roles.push_back(clients_name);
  }
  auto where = options_.data_directory;
  if (where.empty()) {
    std::error_code missing;
    auto pattern = (fs::temp_directory_path(missing) / "synod-bench-XXXXXX").string();
    if (missing || !::mkdtemp(pattern.data()))
      return runtime_failure("cannot make a temporary directory " + pattern);
    where = temporary_ = pattern;
  }
  try {
    prepare_directories(config, where);
  } catch (const start_error& refusal) {
    delete_temporary();
    return invalid_input(refusal.what());
  }
  config_ = std::make_shared<const cluster>(std::move(config));
  running_ = new process{
    known_, config_, {[](auto& node) { return make_logger(node, "warn", false); }, [this](auto&) { delete_temporary(); }}};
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
  return *running_->clients_at(config_->nodes.front().name);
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
