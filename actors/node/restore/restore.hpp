// Creates the data directories of a new cluster from a backup.
#pragma once

#include "synod/actors/replica/snapshots/snapshot_file.hpp"
#include "synod/actors/role/registry.hpp"

#include <filesystem>
#include <functional>
#include <string>

namespace synod {

/// Returns the `cluster::origin` of a cluster restored from this backup. Nodes store and compare the text, so it must not change.
std::string origin_of(const snapshot_description& backup);

/// Returns an error if the directory contains anything except `lost+found`. Blocks.
caf::error check_empty(disk& files, const std::filesystem::path& directory);

/// The state with which a new cluster starts. See restore_context.
struct initial_state {
  std::filesystem::path snapshot;
  std::string machine; ///< name of the state machine
  slot_number slot_out = 1;
  std::function<caf::error(const restore_context::append&)> decided = {};
};

/// Creates the data directory of a node that has never started; its roles store their initial state (`role_definition::restore`).
/// The node belongs to a new cluster, with its own members, ballots and origin (`config.origin`). If `config` contains decided
/// members, they are stored, and replace those of the cluster file. The directory must be empty and unused. After an error or a
/// crash it is not a data directory, and must be emptied. Blocks.
caf::error restore_data_directory(const registry& known, disk& files, const std::filesystem::path& directory,
                                  const cluster& config, const node_description& self, const initial_state& from,
                                  const std::function<uint64_t()>& random,
                                  const std::function<progress(const std::string& label)>& writing);

} // namespace synod
