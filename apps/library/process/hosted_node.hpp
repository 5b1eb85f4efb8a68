// A node that runs in an operating system process.
#pragma once

#include "synod/actors/node/config/credentials.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/registry.hpp"
#include "synod/actors/transport/listener.hpp"
#include "synod/apps/library/call_queue.hpp"
#include "synod/apps/library/process/startup.hpp"
#include "synod/apps/library/process/web_ui_factory.hpp"

#include <functional>
#include <memory>
#include <optional>
#include <vector>

namespace synod {

/// Owns the data directory, the roles, the node actor and the ports of a node, from `start` to `stop`. A node that starts again
/// is a new object. All functions may block, so they must not run in the loop. They are not thread-safe. The
/// steps of the start throw `start_error`.
class hosted_node : startup::launcher {
public:
  /// The referenced objects must outlive the node's actors.
  struct options {
    const registry& known;
    caf::actor_system& system;
    credentials& secrets;
    std::shared_ptr<spdlog::logger> log;
    bool connects;                                                ///< false if all nodes are in this process
    uint64_t open_files;                                          ///< this node's share of the limit
    node_observer* observer;                                      ///< may be null
    std::function<void()> open_http;                              ///< called when the node has locked its directory
    std::function<void(const std::string& why, int status)> exit; ///< after a fatal error
    service_hooks service;
    std::shared_ptr<call_queue> calls;                 ///< of the program's clients; may be null
    std::function<void(const caf::actor&)> on_spawned; ///< called for each role and for the node actor
  };

  hosted_node(startup prepared, options opts);

  /// Opens the data directory, and starts the roles and the node actor. If the node must wait for its cluster, `on_found` is
  /// later called in the loop instead. After an error, only `stop` may be called.
  void start(std::function<void(const initial_cluster&)> on_found);
  bool is_waiting() const;
  /// Ends the wait: stores the cluster, and starts and publishes the roles.
  void enter(const initial_cluster& found);
  /// Lets other nodes, and synod-ctl, connect.
  void publish();
  /// Waits until the replica has loaded its state. Call it after `publish`, so that the other roles take part meanwhile.
  void finish_start();

  /// Checks and stores the identity of a node of the same process, as the hello does between processes. Fails if its data
  /// directory is an older copy.
  void check_identity_of(const hosted_node& other);
  /// Notifies the roles that a node of the same process has started or stopped.
  void update_peer(const hosted_node& other);

  /// Makes the node unready.
  void announce_stop();
  /// Lets another node lead. Otherwise the other nodes would have to treat the stop as a crash.
  void transfer_leadership();
  /// Returns the roles that must finish their work before the others stop.
  std::vector<caf::actor> draining_roles() const;
  /// Starts to stop the actors, so that several nodes can stop together.
  void ask_to_stop();
  /// Waits until the roles and the node actor have stopped. Their children may still use the disk.
  void stop_actors();
  /// Stops the node at once, as a crash would, and releases its directory and its ports.
  void stop();

  const node_description& self() const;
  spdlog::logger& log() const { return *options_.log; }
  /// Returns the node actor, or null if the node does not run.
  const caf::actor& actor() const { return actor_; }
  /// Returns the address for the clients of that port, with the number actually bound, or `nullopt` if the port is not open.
  std::optional<endpoint> clients_at(const std::string& key) const;

private:
  class local_environment;

  void claim();
  void start_roles();
  link_table::transport transport() const;
  bool has_links() const override { return options_.connects; }
  remote_actors start_actor_directory() override;
  caf::error start_role(const std::string& name, const spawn_function& spawn) override;
  caf::expected<uint64_t> last_record() override;
  void add_role(local_role role);
  void spawn_node();

  options options_;
  std::shared_ptr<local_environment> environment_;
  std::vector<local_role> roles_;
  caf::actor actor_;
  std::unique_ptr<listener> peer_listener_; // null if the node has no peer port
};

} // namespace synod
