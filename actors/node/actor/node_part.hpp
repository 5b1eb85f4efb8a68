// The options of the node actor, and the base of its parts.
#pragma once

#include "synod/actors/node/links/link_table.hpp"
#include "synod/actors/node/links/release.hpp"
#include "synod/actors/node/members/automatic_raise.hpp"
#include "synod/actors/node/members/healing.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/events.hpp"
#include "synod/actors/role/leader_info.hpp"
#include "synod/actors/role/registry.hpp"

#include <caf/all.hpp>

namespace synod {

/// The calls from a node actor to the program that runs it.
struct service_hooks {
  std::function<void()> leave{}; ///< shuts the process down after the node was removed
  std::function<void(const std::string& text)> report_status = [](auto&) {}; ///< for the service manager
  std::function<void()> report_alive = [] {}; ///< for a watchdog; called every second, unless all nodes are in this process
  std::function<void(const std::optional<leader_info>&)> report_leader{}; ///< called after each change; may be empty
};

struct local_role {
  std::string name;
  caf::actor handle;
  bool explains = false; ///< whether the role answers explain_atom
};

/// Returns the actor of the role with that name, or null.
caf::actor find_role(const std::vector<local_role>& roles, std::string_view name);

/// Describes a node as it starts. The parts of the node actor copy the values that change later.
struct node_actor_options {
  std::shared_ptr<const cluster> file; ///< the cluster file, without decided changes
  membership members;                  ///< the configurations known at the start
  std::filesystem::path directory;     ///< the data directory
  node_id self = 0;
  std::vector<local_role> roles;
  const registry* definitions = nullptr; ///< of the roles; required, must outlive the node
  bool connects = true;                  ///< false if all nodes are in this process (see `process::introduce`)
  uint64_t seed = 1;                     ///< for jitter
  bool has_previous = false;             ///< the data directory holds data that was set aside
  link_table::transport links;
  std::shared_ptr<peer_identities> known;
  release own_release;         ///< the versions and commands of this program
  environment* host = nullptr; ///< receives the events; required, must outlive the node
  disk* files = nullptr;       ///< stores `known` and `members`; must outlive the node
  std::shared_ptr<spdlog::logger> log;
  std::function<void(const std::string& why)> fatal; ///< exits the process, e.g. after a role or the disk failed
  /// Exits the process because its directory is unusable. With `heals`, the next start will set the data aside.
  std::function<void(const std::string& why, bool heals)> refuse_directory;
  /// Exits the process with the status that no supervisor should answer with a restart. `why` has the remedy.
  std::function<void(const std::string& why)> exit_for_good;
  std::function<caf::error()> mark_as_older_copy;    ///< blocks
  std::function<caf::expected<cluster>()> read_file; ///< reads the cluster file again, and blocks; may be empty
  service_hooks service;
  /// Adds memory, credentials and the entries of the process to a status. May be empty.
  std::function<void(schema::NodeStatus::Builder, status_entries&)> describe_process;
  int64_t last_backup_ms = 0; ///< as stored in `last_backup_file`
  uint32_t crashes = 0;       ///< the result of `crash_count::read`
  release_start start_of_release{};
};

/// A part of the node actor. Each part owns the state of one concept, and holds its conversations in the actor's name.
class node_part {
public:
  node_part(const node_part&) = delete; // Pending requests and disk jobs point to the part.

protected:
  /// Both arguments must outlive the part.
  node_part(node_actor::base& actor, const node_actor_options& options)
    : actor_{actor}, options_{options}, events_{*options.host, "node"} {}

  /// Returns the local role of that name, or null.
  caf::actor role(std::string_view name) const { return find_role(options_.roles, name); }
  /// Returns a completion that calls `then` on success. A disk error is fatal, except for a full disk if `when_full` is given.
  disk::completion when_stored(std::function<void()> then, std::function<void()> when_full = {});

  node_actor::base& actor_;
  const node_actor_options& options_;
  event_reporter events_;
};

} // namespace synod
