// synod-ctl restore.
#pragma once

#include "synod/apps/library/restore/local_restore.hpp"

namespace synod::ctl {

/// Restores the first node of `file`, prints the result, and returns the exit status. `paths` has a backup or data directories,
/// and then the directory to create. `node` is empty, or must name that node.
int restore(const registry& known, const cluster& file, const std::string& node, const std::vector<std::string>& paths,
            const restore_options& options, bool json);

} // namespace synod::ctl
