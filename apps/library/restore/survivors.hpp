// Creates a new cluster from the data directories that have survived the loss of a majority.
#pragma once

#include "synod/apps/library/restore/restore.hpp"
#include "synod/apps/library/restore/surviving_commands.hpp"

namespace synod {

struct survivor_options : restore_options {
  std::vector<std::filesystem::path> directories; ///< of stopped nodes of one cluster
};

/// Creates the data directory of a new cluster's only node. Calls `on_report` before it creates anything, also if it then stops
/// at a gap. Never changes the surviving directories. Returns the new cluster. Blocks, and throws `start_error`.
cluster restore_survivors(const restore_tools& tools, const cluster& file, const survivor_options& options,
                          const std::filesystem::path& directory, const std::function<void(const restore_report&)>& on_report);

} // namespace synod
