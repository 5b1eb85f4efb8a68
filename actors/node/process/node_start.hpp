// The steps in which a node reads and updates its data directory before it takes part.
#pragma once

#include "synod/actors/node/process/node_manager.hpp"
#include "synod/actors/node/storage/data_directory.hpp"

namespace synod {

/// Takes one start of a node through its steps, in a real process and in the simulator:
/// `load`, `join` if `must_join`, `open`, spawning the roles, `seal`, and spawning the node actor with `node_options`.
///
/// The data directory overrides the cluster file: it determines the node's id and the members. The file provides the node's own
/// address and roles, and further addresses for its peers. All steps block. Errors in the file or directory are `invalid_input`.
class node_start {
public:
  /// `file` must name the node. Without `load`, the node has the id and the members of the file.
  node_start(std::shared_ptr<const cluster> file, std::string name, std::filesystem::path directory);

  /// Reads the node's id, origin, members and first values of options. `joins` matters only for a directory that has never been
  /// used.
  caf::error load(disk& files, bool joins);

  bool must_join() const { return members_.empty(); }

  /// Adopts the members and the origin from a member's hello. The node gets the first unused id from `random_id` on.
  caf::error join(schema::Hello::Reader hello, node_id random_id);

  /// Checks the directory without writing to it, so the caller needs no lock.
  caf::error check(disk& files) const;

  /// Initializes an empty directory with `random_token`, counts the start, and stores the members.
  caf::error open(disk& files, uint64_t random_token);

  /// Records the start. Call it after all roles have started, with the last durable record of the acceptor's log.
  caf::error seal(disk& files, uint64_t random, uint64_t record);

  /// Returns the options that follow from this start. The caller adds the roles, the transport and the environment.
  node_manager::options node_options() const;

  /// Returns the differences between the cluster file and the data directory, for the log.
  std::vector<std::string> warnings() const;

  /// Returns the cluster with its current members.
  const std::shared_ptr<const cluster>& config() const { return config_; }
  const node_description& self() const { return *config_->find(id_); }
  const membership& members() const { return members_; }
  const std::filesystem::path& path() const { return path_; }
  const data_directory& directory() const { return directory_; }
  peer_identities& known() const { return *known_; }

private:
  data_directory::owner owner() const;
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
  membership members_;
  data_directory directory_;
  std::shared_ptr<peer_identities> known_ = std::make_shared<peer_identities>();
  std::vector<std::string> warnings_;
};

} // namespace synod
