// The steps in which a node reads and updates its data directory before it takes part.
#pragma once

#include "synod/actors/node/process/node_manager.hpp"
#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/role/registry.hpp"

namespace synod {

/// Takes one start of a node through its steps, in a real process and in the simulator:
/// `load`, `join` if `must_join`, and `start_roles`. The caller then spawns the node actor with `node_options`.
///
/// The data directory overrides the cluster file: it determines the node's id and the members. The file provides the node's own
/// address and roles, and further addresses for its peers. All steps block. Errors in the file or directory are `invalid_input`.
class startup {
public:
  /// The steps in which a real process and the simulator differ, because they schedule and await actors differently.
  class launcher {
  public:
    using spawn_function = std::function<caf::expected<caf::actor>()>;

    virtual ~launcher() = default;
    /// Keeps other processes from running as this node. Is called before the first write to the directory.
    virtual caf::error claim() { return caf::none; }
    virtual remote_actors start_actor_directory() = 0;
    /// Calls `spawn`, and returns when the role has initialized itself.
    virtual caf::error start_role(const std::string& name, const spawn_function& spawn) = 0;
    /// Asks the local acceptor for the number of its last durable record.
    virtual caf::expected<uint64_t> last_record() = 0;
  };

  /// `file` must name the node. Without `load`, the node has the id and the members of the file.
  startup(std::shared_ptr<const cluster> file, std::string name, std::filesystem::path directory);

  /// Reads the node's id, origin, members and first values of options. `joins` matters only for a directory that has never been
  /// used.
  caf::error load(disk& files, bool joins);

  bool must_join() const { return members_.empty(); }

  /// Adopts the members and the origin from a running node's hello. This node gets the first unused id from `random_id` on. It is
  /// then a joiner: only synod-ctl add-node or replace-node makes it a member.
  caf::error join(schema::Hello::Reader hello, node_id random_id);

  /// Checks the directory without writing to it, so the caller needs no lock.
  caf::error check(disk& files) const;

  /// Opens the directory, checks the commands of `machine`, starts the roles in order, and stores this start in the directory's
  /// history. Stops at the first error.
  caf::error start_roles(const registry& definitions, const environment_ptr& host, const state_machine& machine, launcher& steps);

  /// Returns the options that follow from this start. The caller adds the roles, the transport, the log and the ways to exit.
  node_manager::options node_options(environment& host) const;

  /// Returns the differences between the cluster file and the data directory, for the log.
  std::vector<std::string> warnings() const;

  /// Returns the cluster with its current members.
  const std::shared_ptr<const cluster>& config() const { return config_; }
  const node_description& self() const { return *config_->find(id_); }
  identity own_identity() const { return {config_, id_, directory_.incarnation()}; }
  const membership& members() const { return members_; }
  const std::filesystem::path& path() const { return path_; }
  const data_directory& directory() const { return directory_; }
  peer_identities& known() const { return *known_; }

private:
  data_directory::owner owner() const;
  caf::error open(disk& files, uint64_t random_token);
  caf::error seal(disk& files, uint64_t random, uint64_t record_number);
  void set_id(cluster& file, node_id id);
  void use_initial_members(cluster& file, const std::vector<member>& stored);
  void use(cluster file);

  std::shared_ptr<const cluster> file_;
  std::shared_ptr<const cluster> config_;
  std::string name_;
  std::filesystem::path path_;
  node_id id_;
  bool has_stored_id_ = false;
  int64_t last_backup_ms_ = 0;
  release release_;
  membership members_;
  data_directory directory_;
  std::shared_ptr<peer_identities> known_ = std::make_shared<peer_identities>();
  std::vector<std::string> warnings_;
};

} // namespace synod
