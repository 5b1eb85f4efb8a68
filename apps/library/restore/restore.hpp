// Creates the data directory of a new cluster from a backup.
#pragma once

#include "synod/actors/replica/snapshots/snapshot_file.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/registry.hpp"

#include <filesystem>
#include <functional>
#include <string>

namespace synod {

/// The surroundings of a restore, which synod-ctl or the simulator provides.
struct restore_tools {
  const registry& known;
  disk& files;
  std::function<uint64_t()> random;
  /// Creates the progress callback of a long step.
  std::function<progress(const std::string& label)> progress_of = [](const std::string&) { return progress{}; };
  /// Keeps other processes from using the directory until the restore has returned.
  std::function<caf::error(const std::filesystem::path&)> lock = [](const std::filesystem::path&) { return caf::error{}; };
};

/// The directory for temporary files in the new data directory. A node ignores it, like any unfinished file.
inline constexpr const char* restore_scratch_directory = "restore.new";

// All functions below that use the disk block, and throw `start_error`.

struct restored_backup : snapshot_description {
  cluster_version old_version;      ///< of the backup
  cluster_version version;          ///< of the new cluster
  std::vector<std::string> changes; ///< the results that differ between these versions, for the operator
};

/// Creates the data directory of a new cluster that starts with this backup (see `restored_cluster`). Refuses the backup of a
/// group whose hash slots do not contain those of `file`. A backup has no log, so the cluster gets the `automatic_version`,
/// unless `file` holds the version.
restored_backup restore_from_backup(const restore_tools& tools, const cluster& file, const std::filesystem::path& backup,
                                    const std::filesystem::path& directory);

/// Returns a cluster with new ids, whose only member is the bootstrap node of `file`. That node must have the three Paxos roles.
cluster restored_cluster(const restore_tools& tools, const cluster& file);

/// Throws if the directory exists and has data. It may contain the entries of an empty volume, the files of an
/// interrupted restore, or the identity of a node that has never found a cluster.
void check_target(disk& files, const std::filesystem::path& directory);

/// Returns the state before slot 1. If the registry lacks the state machine, or that lives on disk, the state's machine discards
/// what it restores.
replicated_state state_before_restore(const restore_tools& tools, const cluster& config);
/// Reads a whole snapshot into such a state. Throws if the snapshot is unusable, or has another `cluster_id`. The id 0
/// matches any cluster.
replicated_state read_state(const restore_tools& tools, const std::filesystem::path& snapshot, const cluster& config,
                            uint64_t cluster_id = 0);

/// The state with which a new cluster starts. See restore_context.
struct initial_state {
  std::filesystem::path snapshot;
  slot_number slot_out = 1;
  std::function<void(const restore_context::append&)> decided = {};
  /// A data directory of the old cluster, or empty. The new node refuses a program that could not perform that directory's log.
  std::filesystem::path model = {};
  cluster_version min_version = {}; ///< only without `decided`, whose writes must have their earlier results
};

/// Creates the data directory of a node that has never started; its roles store their initial state (`role_definition::restore`).
/// `config` comes from `restored_cluster`. The directory must be empty and unused. After an error or a crash it is not a data
/// directory, and the restore can be repeated.
void restore_data_directory(const restore_tools& tools, const std::filesystem::path& directory, const cluster& config,
                            const initial_state& from);

} // namespace synod
