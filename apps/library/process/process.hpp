// Hosts one node (synod-node) or several nodes (synod-dev) in an operating system process.
#pragma once

#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/registry.hpp"
#include "synod/actors/transport/system_config.hpp"
#include "synod/apps/library/process/hosted_node.hpp"
#include "synod/apps/library/process/http_port.hpp"

#include <filesystem>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

namespace synod {

/// Owns the actor system, starts nodes with a real environment, and shuts them down. Instances share nothing.
///
/// Call `start` for each node, `introduce` if there are several, then `publish`. `report_error` turns their errors into the
/// exit status.
class process {
public:
  struct options {
    std::function<std::shared_ptr<spdlog::logger>(const std::string& node)> make_log;
    /// Called before a fatal exit, possibly from several threads at once.
    std::function<void(const std::string& why)> before_exit{};
    /// If set, a fatal error stops all roles and calls this function once, in the loop. The process then does not exit.
    std::function<void(const std::string& why)> on_fatal{};
    client_factory spawn_client{}; ///< see `hosted_node::options`
    service_hooks service{};
  };

  process(const registry& known, std::shared_ptr<const cluster> config, options opts);

  /// Opens the data directory and starts the node's roles. `connects` is false if all nodes are in this process. Otherwise
  /// the node may have to wait for its cluster. A thread then starts the roles later, and treats an error as fatal.
  caf::error start(startup prepared, bool connects);

  /// Opens a port on loopback for all nodes, with `web_ui_factory::for_all_nodes`. Call it before `start`. The process must then
  /// never be destroyed, because the web UI's threads use it. With `in_container`, the port listens on every address, and
  /// needs no login.
  caf::expected<endpoint> open_dev_http(uint16_t port, bool in_container);

  /// Lets other nodes, and synod-ctl, connect to the nodes of this process. Then waits until their replicas have loaded their
  /// states. Called last.
  caf::error publish();
  /// Returns whether `publish` has left the start of the roles to a thread. Not thread-safe.
  bool has_waited() const { return starter_.joinable(); }
  /// Waits without a limit until the roles run, after `publish`. Not thread-safe.
  void await_roles();
  /// Gives the nodes of this process each other's role handles. Fails if a data directory is an older copy.
  caf::error introduce();
  /// Returns the address of the node's port `key` with the number actually bound, or `nullopt` if that port is not open.
  std::optional<endpoint> clients_at(const std::string& node, const std::string& key) const;
  /// Stops a node as a crash would, or starts it again. Requires that all nodes are in this process. Safe from any thread but the
  /// loop's.
  caf::error set_running(const std::string& node, bool runs);
  /// Reloads the secret, the users and the certificates in the background. Requires a started node.
  void reload_credentials();
  /// Makes the nodes unready. They keep serving until `stop`, which the caller delays by `drain_time`. Safe from any thread after
  /// the start.
  void announce_stop(std::chrono::milliseconds drain_time);
  /// Returns the actor that answers the requests of synod-ctl, or null if the node does not run.
  caf::strong_actor_ptr actor_of(const std::string& node) const;
  caf::actor_system& system() { return system_; }
  const cluster& config() const { return *config_; }
  /// Stops all roles, the draining ones first, and waits for them and their disk jobs. Returns false if actors that the roles
  /// have spawned are still running after `max_leftover_time`. This object must then never be destroyed.
  bool stop();
  static constexpr std::chrono::seconds max_leftover_time{3};

private:
  caf::error load_credentials(const std::string& node, bool connects);
  caf::expected<endpoint> open_http(const endpoint& where, const std::vector<std::string>& nodes, bool connects,
                                    std::shared_ptr<http::web_ui_source> web_ui = nullptr, bool waives_login = false);
  uint64_t open_files_of_node(bool connects) const;
  void fail(spdlog::logger& log, const std::string& cause, int status);
  void halt(const std::string& why);
  void note_spawned(const caf::actor& spawned);
  std::unique_ptr<hosted_node> make_node(startup prepared, bool connects);
  void end_wait(std::optional<initial_cluster> found);
  void enter_cluster();
  void announce_to_http(const hosted_node& changed);
  caf::error introduce(const std::function<bool(const hosted_node&)>& is_new);
  void stop_alone(hosted_node& stopping);
  void drain_roles();
  bool await_other_actors();

  const registry& known_;
  std::shared_ptr<const cluster> config_;
  options options_;
  std::optional<credentials> credentials_;   // loaded when the first node or HTTP port starts
  std::shared_ptr<node_observer> observer_;  // may be null
  std::mutex halt_mutex_;                    // for the next two members
  std::vector<caf::weak_actor_ptr> spawned_; // roles and node actors
  bool has_failed_ = false;
  std::promise<std::optional<initial_cluster>> found_; // `nullopt` if the process stops first
  std::once_flag wait_end_;
  std::thread starter_; // waits for `found_`
  system_config system_config_{known_};
  caf::actor_system system_{system_config_};
  mutable std::timed_mutex mutex_; // for the members below
  bool is_running_ = false;        // between the start and the stop of the whole process
  std::vector<std::unique_ptr<hosted_node>> nodes_;
  std::map<std::string, std::filesystem::path> directories_;  // by node
  std::vector<std::pair<std::string, http_port>> http_ports_; // with the address that was asked for
};

} // namespace synod
