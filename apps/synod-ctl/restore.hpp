// synod-ctl restore.
#pragma once

#include "synod/actors/role/cluster.hpp"

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

namespace synod::ctl {

/// Creates the data directory of node `only` for a new cluster that starts with this backup. If `only` is empty, creates one for
/// each node of the cluster file, in `directory`/NAME. Returns the exit status.
int restore_backup(const cluster& file, const std::string& only, const std::filesystem::path& backup,
                   const std::filesystem::path& directory, bool json);

struct survivor_options {
  std::vector<std::filesystem::path> directories; ///< of stopped nodes of one cluster
  bool past_gaps = false;                         ///< continue after slots that no log has, instead of refusing
  std::optional<uint64_t> failed_slot;            ///< the commands of this slot count as failed
};

/// After the loss of a majority of disks: creates the data directory of a new cluster whose only member is `node`, from the
/// surviving data directories. First prints what they contain and which slots are missing. Never changes them. Returns the exit
/// status.
int restore_survivors(const cluster& file, const std::string& node, const survivor_options& options,
                      const std::filesystem::path& directory, bool json);

} // namespace synod::ctl
