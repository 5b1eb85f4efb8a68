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

/// Opens and checks the directory that holds one node's durable state. A node that lost part of this state could vote twice or
/// reuse a ballot, so a foreign or incomplete directory is refused.
///
/// The files are `identity` (schema::Identity), `incarnation` (schema::Incarnation), `nodes` (peer_identities) and
/// `configurations` (membership). The first three are written in place, so that a node can start on a full disk. Each role that
/// stores data has a folder with the role's name.
///
/// `identity` contains a random token, by which peers detect a wiped directory. It also lists the entries that existed at the
/// last start, so that a missing entry is detected instead of being created again.
///
/// A start calls `open`, starts the roles, then calls `seal` and `add_start`. The error for a foreign, damaged or
/// incomplete directory is `invalid_argument`. Other errors mean that the directory is unreadable, unwritable or in use.
class data_directory {
public:
  struct owner {
    std::string cluster;
    std::string node;
    node_id id;
    std::string shared_settings; ///< must match the stored ones (shared_settings.hpp)
    bool decided = false;        ///< decided members override the cluster file, so members are not compared
  };

  static constexpr uint32_t format_version = 7;
  static constexpr const char* identity_file = "identity";
  static constexpr const char* incarnation_file = "incarnation";

  /// Checks owner and completeness. Creates a missing directory but writes no file, so the caller needs no lock. Blocks.
  caf::error check(disk& files, const std::filesystem::path& path, const owner& expected_owner);
  /// Checks the directory, initializes an empty one with `fresh_token`, and increments the incarnation. Blocks.
  caf::error open(disk& files, const std::filesystem::path& path, const owner& expected_owner, uint64_t fresh_token);
  /// Turns a directory into which `roles` have restored their state into a data directory. Writes `identity` last, so that an
  /// interrupted restore leaves no valid data directory. Blocks.
  caf::error make(disk& files, const std::filesystem::path& path, const owner& expected_owner, uint64_t fresh_token,
                  const std::vector<std::string>& roles);
  /// Returns why this program cannot use the format of a directory, or `nullopt` if it can.
  static std::optional<std::string> check_format(schema::Identity::Reader identity);
  /// Returns the stored shared settings, or an empty string if `identity` is missing or unreadable. Blocks.
  static std::string shared_settings_in(disk& files, const std::filesystem::path& path);
  /// Returns whether a start or a restore has completed in this directory.
  static bool is_sealed(disk& files, const std::filesystem::path& path);
  /// Records the existing entries as required for later starts. Call it after the roles have started and before they talk to
  /// other nodes. Blocks.
  caf::error seal(disk& files, const std::vector<std::string>& roles);
  /// Records this start, after `seal`. `number` is random, `record_number` the last record of the acceptor's log. Blocks.
  caf::error add_start(disk& files, uint64_t number, uint64_t record_number);
  const directory_history& history() const { return history_; }

  /// Returns whether `seal` has ever found data of this role.
  bool has_stored(const std::string& role) const { return required_entries_.contains(role); }

  const std::filesystem::path& path() const { return path_; }
  uint64_t token() const { return token_; }
  uint32_t incarnation() const { return incarnation_; }

private:
  caf::error check_identity(disk& files, const std::vector<std::string>& names);
  caf::error check_complete(disk& files, const std::vector<std::string>& names) const;
  caf::error increment_incarnation(disk& files, const std::vector<std::string>& names);
  caf::error write_incarnation(disk& files) const;
  caf::error write_identity(disk& files) const;
  caf::error wrong_directory(const std::string& problem) const;

  std::filesystem::path path_;
  owner owner_;
  uint64_t token_ = 0;
  std::set<std::string> required_entries_; // files and folders that must exist
  bool is_identity_current_ = true;        // the stored shared settings are up to date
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
