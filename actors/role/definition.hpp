// Describes roles to the program that runs them. Users get a definition from `role_of`, and never see a context.
#pragma once

#include "synod/actors/role/environment.hpp"
#include "synod/actors/role/machine_definition.hpp"
#include "synod/actors/role/progress.hpp"
#include "synod/actors/role/remote_actors.hpp"
#include "synod/messages/message.hpp"
#include "synod/messages/paxos.capnp.h"

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <typeindex>
#include <vector>

namespace synod {

class job_thread;
class registry;
class tenure;

/// Identifies the cluster, node and incarnation in which a role runs.
struct identity {
  std::shared_ptr<const cluster> config; ///< the whole cluster file
  node_id node = 0;                      ///< the role's node; identifies the role in messages
  uint32_t incarnation = 1;              ///< counts the node's starts, including this one; durable
  const node_description& self() const { return *config->find(node); }
};

/// The argument of `role_definition::spawn`. Valid only during that call: copy what the role needs later.
struct role_context {
  const identity& self;
  const option_values& options; ///< from the table [role-name] of the cluster file
  environment_ptr environment;
  /// True if the role stored data in this data directory in an earlier incarnation. `spawn` must fail if that data is missing.
  bool has_stored = false;
  remote_actors actors{};                        ///< looks up and spawns actors on any node
  std::string role{};                            ///< the role's name
  const registry* known = nullptr;               ///< the program's roles; outlives the node
  std::shared_ptr<const synod::tenure> tenure{}; ///< set if the role runs as a singleton (library/roles/singleton.hpp)
  std::shared_ptr<job_thread> jobs{};            ///< likewise; all tenures share it, so that their blocking jobs never overlap

  /// Opens one of `role_definition::ports`. Returns an error if the node lacks the key, or cannot bind the address.
  caf::expected<std::shared_ptr<sockets>> listen(const std::string& key) const {
    if (auto* port = self.self().port(key))
      return environment->listen(*port);
    return caf::make_error(caf::sec::invalid_argument, "the node has no port '" + key + "'; see role_definition::ports");
  }
};

/// Asks for a port for clients. The port uses TLS if the cluster file has `[resp-tls]`. The role must demand a login while
/// `environment::users` is not null, because the check of the cluster file relies on that for addresses that others can reach.
struct port_spec {
  /// A role with ports should have this option, and refuse further clients. The node reserves that many sockets for each port.
  static constexpr const char* max_clients_option = "max-clients";

  std::string key;          ///< of the address in a `[[node]]` table; `KEY-listen` may name another address to bind
  bool is_optional = false; ///< a node with the role may omit the key; `node_description::port` then returns null
};

/// A result of verifying a data directory.
struct finding {
  std::string part; ///< the name of a role or file
  std::string text;
  bool is_problem = false;
};

/// The argument of `role_definition::verify`: the data directory of a stopped node. Valid only during that call.
struct stored_context {
  disk& files;
  const std::filesystem::path& data_directory;
  const std::string& cluster;
  const std::string& node;
  const std::function<void(const finding&)>& report; ///< call it for each finding, without delay
  /// Creates a progress callback for a long read. `label` names the data for the user.
  const std::function<progress(const std::string& label)>& reading;
  uint64_t cluster_id = 0; ///< differs between clusters that have the same name
};

/// The argument of `role_definition::restore`: a new data directory for a restored cluster. Valid only during that call.
struct restore_context {
  disk& files;
  const std::filesystem::path& data_directory;
  const cluster& config;
  const std::string& node;
  const std::filesystem::path& backup; ///< a valid snapshot file; empty: the cluster starts at slot 1, without state
  uint64_t slot_out;                   ///< first slot that the snapshot does not cover
  const std::function<uint64_t()>& random;
  /// Creates a progress callback for a long write. `label` names the data for the user.
  const std::function<progress(const std::string& label)>& writing;
  using append = std::function<caf::error(const message<schema::Pvalue>&)>;
  /// Calls its argument with each decided pvalue, starting at `slot_out`, one per slot. Empty if there are no such pvalues.
  const std::function<caf::error(const append&)>& decided;
  cluster_version min_version{}; ///< the version of the backup rises to this one
};

/// Describes a role: a typed actor that implements at least `role_actor`. The actor receives the handles of other roles, local
/// and remote, in `peer` messages. Register the definition with `registry::add`.
struct role_definition {
  std::string name;
  std::string help;
  std::vector<option_spec> options;
  /// Spawns the actor. An error prevents the node from starting and is shown to the user. Runs in the thread that starts the node
  /// and may block, for example to replay a log. Startup continues when the actor answers `status_atom`.
  std::function<caf::expected<caf::actor>(const role_context&)> spawn;
  /// Optional. Checks options against each other, including those of other roles; each is already within its own range. Returns a
  /// message for the author of the cluster file, or `nullopt` if the options are consistent.
  std::function<std::optional<std::string>(const cluster&)> check_options = {};
  /// Optional. Reads the role's files and reports their contents and any damage. May block; must not change the files.
  std::function<void(const stored_context&)> verify = {};
  /// True if the role answers `explain_atom` with the history of a slot (`slot_actor` in messages/roles.hpp).
  bool explains = false;
  /// Optional. Writes the role's initial state for a restored cluster. May block. Without it, the role starts empty.
  std::function<caf::error(const restore_context&)> restore = {};
  /// True if the role needs the other roles to finish its work. Before a clean stop, it then gets an exit message with the reason
  /// `normal`, and must quit with `user_shutdown` within a few seconds.
  bool drains = false;
  /// The ports that `spawn` opens. A node with a port is ready only while some replica serves it. Unless all ports are optional,
  /// `synod-ctl ok-to-stop` requires another ready node with the role.
  std::vector<port_spec> ports = {};
  /// True if the role gets `message<schema::Health>` from its node, five times a second and after important changes.
  bool wants_health = false;
  /// True if the node is unready until the role has sent its first `role_readiness`.
  bool reports_readiness = false;
  /// The messages of a user's role, by which other roles find it.
  std::vector<std::type_index> signatures = {};
  /// Optional. Registers the types in these messages.
  void (*add_message_types)(caf::actor_system_config&) = nullptr;
  /// True if the role is an `interceptor`. A node has at most one.
  bool intercepts = false;
  /// Optional, for a role that checks `user_rights::denies`. Returns the commands that a users file can deny. If a role of the
  /// cluster has this function, nodes refuse a file that denies a command which no role returns.
  std::vector<std::string> (*deniable_commands)(state_machine&) = nullptr;
};

/// Describes an actor that roles can spawn on any node. See `registry::add_actor_type`.
struct actor_type_definition {
  std::string name;
  /// Returns null if the arguments have the wrong types.
  std::function<caf::strong_actor_ptr(const environment_ptr&, const caf::message& arguments)> spawn;
  void (*add_message_types)(caf::actor_system_config&);
};

} // namespace synod
