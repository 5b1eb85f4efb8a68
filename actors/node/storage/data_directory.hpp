// A node's data directory: its owner, its identity, its incarnation and its lock.
#pragma once

#include "synod/actors/node/storage/peer_identities.hpp"
#include "synod/actors/role/disk.hpp"
#include "synod/messages/ballot.hpp"
#include "synod/messages/log.capnp.h"

#include <cstdint>
#include <filesystem>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace synod {

/// The directory that holds one node's durable state. A node that lost part of this state could vote twice or reuse a ballot. Its
/// id therefore lives and ends with the directory's content.
///
/// The files are `identity` (schema::Identity), `incarnation` (schema::Incarnation), `nodes` (peer_identities) and
/// `configurations` (membership). They are written in place, so that a node can start on a full disk. Each role that stores data
/// has a directory with the role's name. `identity` lists the entries of the last start, so that a missing one is not created
/// again.
///
///     no identity --open--> empty --enter--> in use --set_aside--> empty, with a new id and the same cluster id
///
/// A single write of `identity` decides each of these steps. All functions with a `disk` block. The error for a foreign or
/// damaged directory is `invalid_argument`. Other errors mean that the directory is unreadable or unwritable.
class data_directory {
public:
  static constexpr uint32_t format_version = 9;
  /// Releases 0.9.0 and 0.10.0 wrote 7, and 8 with a database. Only a restore reads these formats.
  static constexpr uint32_t oldest_format_version = 7;
  static constexpr const char* identity_file = "identity";
  static constexpr const char* incarnation_file = "incarnation";
  /// Keeps the node from starting, because its directory would serve as a second cluster. An operator may delete the file.
  static constexpr const char* second_cluster_file = "second-cluster";
  static constexpr const char* previous_directory = "previous";

  data_directory(std::filesystem::path path, std::string cluster_name, std::string node_name)
    : path_{std::move(path)}, cluster_name_{std::move(cluster_name)}, node_name_{std::move(node_name)} {}

  /// Returns whether the node has or may get a file of this name, so that no role may have such a directory.
  static bool is_node_file(const std::string& name);

  /// Reads the directory and checks its owner. Creates a missing directory but writes no file, so the caller needs no lock.
  ///
  /// The directory of a user's role may be missing unless the role is in `roles`. It is then no longer required, so that the role
  /// starts empty if it returns.
  caf::error read(disk& files, const std::vector<std::string>& roles = {});
  /// Makes the identity durable, after `read`. Draws an id if there is none, and completes an interrupted `set_aside`.
  caf::error open(disk& files, const std::function<node_id()>& draw_id);
  /// Makes an empty directory that of node `id` in `config`. Call it after the configurations and restored data are durable.
  caf::error enter(disk& files, const cluster& config, node_id id);
  /// Moves the files and the directories of `roles` into `previous_directory`, which replaces an earlier one and is a data
  /// directory.
  caf::error set_aside(disk& files, node_id next_id, const std::vector<std::string>& roles);
  /// Gives the directory a `defect`.
  caf::error mark_as_older_copy(disk& files);

  /// Increments the incarnation. Call it before the roles start.
  caf::error count_start(disk& files);
  /// Records the settings, and the existing entries as required for later starts. Call it after the roles have started and before
  /// they talk to other nodes.
  caf::error seal(disk& files, const cluster& config);
  /// Records this start, after `seal`. `number` is random, `record_number` the last record of the acceptor's log.
  caf::error add_start(disk& files, uint64_t number, uint64_t record_number);

  static bool can_restore(schema::Identity::Reader identity);
  /// Returns why a node cannot use the format of a directory, or `nullopt` if it can.
  static std::optional<std::string> check_format(schema::Identity::Reader identity);
  /// Returns the stored shared settings, or an empty string if `identity` is missing or unreadable.
  static std::string shared_settings_in(disk& files, const std::filesystem::path& path);

  bool is_empty() const { return state_ == state::EMPTY || state_ == state::MOVING; }
  /// Returns why no role may use the content, which is incomplete or an older copy, or `nullopt`.
  std::optional<std::string> defect() const;
  /// Returns whether `read` has found `second_cluster_file`.
  bool is_second_cluster() const { return is_second_cluster_; }
  /// Returns whether `seal` has ever found data of this role.
  bool has_stored(const std::string& role) const { return required_entries_.contains(role); }
  /// Returns whether `read` has found `previous_directory`.
  bool has_previous() const { return has_previous_; }

  const std::filesystem::path& path() const { return path_; }
  node_id id() const { return id_; }                  ///< 0 without an identity
  uint64_t cluster_id() const { return cluster_id_; } ///< 0 before the first `enter`
  const std::string& shared_settings() const { return shared_settings_; }
  uint32_t incarnation() const { return incarnation_; }
  const directory_history& history() const { return history_; }

private:
  using state = schema::Identity::State;

  caf::error read_identity(disk& files);
  caf::error find_missing(disk& files, const std::vector<std::string>& names, const std::vector<std::string>& roles);
  caf::error move_entries(disk& files);
  caf::error write_incarnation(disk& files) const;
  caf::error write_identity(disk& files, const std::filesystem::path& directory) const;
  caf::error wrong_directory(const std::string& problem) const;

  std::filesystem::path path_;
  std::string cluster_name_;
  std::string node_name_;
  state state_ = state::EMPTY;
  node_id id_ = 0;
  uint64_t cluster_id_ = 0;
  std::string shared_settings_;
  std::set<std::string> required_entries_; // files and directories that must exist
  std::vector<std::string> missing_entries_;
  bool has_previous_ = false;
  bool is_second_cluster_ = false;
  uint32_t incarnation_ = 0;
  directory_history history_;
};

/// Gives one process exclusive use of a data directory, until destruction or process exit. Locks the directory itself, because a
/// lock file could be deleted or replaced while the process runs.
class directory_lock {
public:
  directory_lock() = default;
  ~directory_lock();
  directory_lock(const directory_lock&) = delete;
  directory_lock& operator=(const directory_lock&) = delete;

  /// Fails at once if the directory is already locked.
  caf::error acquire(const std::filesystem::path& directory);

private:
  int directory_ = -1;
};

} // namespace synod
