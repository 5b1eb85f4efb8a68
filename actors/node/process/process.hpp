// Hosts one node (synod-node) or several nodes (synod-dev) in an operating system process.
#pragma once

#include "synod/actors/node/members/node_start.hpp"
#include "synod/actors/node/process/credentials.hpp"
#include "synod/actors/node/process/http_port.hpp"
#include "synod/actors/node/transport/listener.hpp"
#include "synod/actors/node/transport/system_config.hpp"
#include "synod/actors/role/registry.hpp"

#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <random>
#include <vector>

namespace synod {

/// Owns the actor system, starts nodes with a real environment, and shuts them down. A program has one instance.
///
/// Call `start` for each node, `introduce` if there are several, then `publish`. `report_error` turns their errors into the
/// exit status.
class process {
public:
  struct options {
    std::string log_level = "info";
    bool log_json = false;
    std::function<void()> before_exit{}; ///< called before a fatal exit, possibly from several threads at once
    std::function<void(const std::string& text)> report_status{}; ///< for the service manager
    std::function<void()> leave{};        ///< called when a removed node may leave; should shut the process down
    std::function<void()> report_alive{}; ///< called from the loop every second, unless all nodes are in this process
  };

  process(const registry& known, std::shared_ptr<const cluster> config, options opts);
  ~process();

  /// Opens the data directory and starts the node's roles. `connects` is false if all nodes are in this process. The first
  /// node's cluster replaces the constructor's `config`, and further nodes must have the same one.
  caf::error start(node_start prepared, bool connects);

  /// Serves health and metrics of these nodes, also before they have started. Returns the bound address. `start` opens a node's
  /// own port, unless this function has done so.
  caf::expected<endpoint> open_http(const endpoint& where, const std::vector<std::string>& nodes, bool connects);

  /// Lets other nodes, and synod-ctl, connect to the nodes of this process. Called last.
  caf::error publish();
  /// Gives the nodes of this process each other's role handles. Fails if a data directory was wiped or is an older copy.
  caf::error introduce();
  /// Returns the address of the node's gateway with the port actually bound, or `nullopt` if the node has no gateway.
  std::optional<endpoint> clients_at(const node_description& node) const;
  /// Reloads the secret, the users and the certificates in the background. Requires a started node.
  void reload_credentials();
  /// Makes the nodes unready. They keep serving until `stop`, which the caller delays by `drain_time`. Safe from any thread after
  /// the start.
  void announce_stop(std::chrono::milliseconds drain_time);
  /// Stops all roles, gateways first, and waits for them and their disk jobs.
  void stop();

private:
  class local_environment;

  struct hosted_node {
    const node_description* self = nullptr;
    std::shared_ptr<local_environment> environment;
    std::vector<node::local_role> roles;
    caf::actor actor;
    uint64_t record = 0;                       // last durable record of the acceptor's log at the start
    std::unique_ptr<listener> peer_listener{}; // null if the node has no peer port
  };

  caf::error load_credentials(const std::string& node, bool connects);
  uint64_t open_files_of_node(bool connects) const;
  void describe(schema::NodeStatus::Builder status, status_entries& entries);
  [[noreturn]] void exit_now(spdlog::logger& log, const std::string& why, int status) const;
  caf::error start_role(hosted_node& of, const std::string& name, const identity& own_identity, const remote_actors& actors);
  void hand_over(const hosted_node& stopping);
  void stop_gateways();
  static caf::error check_identity(hosted_node& one, const hosted_node& other);
  uint64_t random();

  const registry& known_;
  std::shared_ptr<const cluster> config_;
  options options_;
  std::random_device device_;
  std::mutex random_mutex_;
  std::mt19937_64 random_;
  std::optional<credentials> credentials_; // loaded when the first node or HTTP port starts
  system_config system_config_{known_};
  caf::actor_system system_{system_config_};
  std::vector<hosted_node> nodes_;
  std::vector<std::pair<std::string, http_port>> http_ports_; // with the address that was asked for
};

} // namespace synod
