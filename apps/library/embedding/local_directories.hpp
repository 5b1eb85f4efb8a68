// Bootstraps a cluster whose nodes all run in one process.
#pragma once

#include "synod/actors/role/cluster.hpp"

#include <filesystem>

namespace synod {

/// Creates a directory whose name starts with `prefix`. Throws `start_error`.
std::filesystem::path make_temporary_directory(const std::string& prefix);

/// Gives the data directories in `parent` one cluster, and `file` the ids of its nodes. Blocks. Throws `start_error` if a
/// directory needs a replacement, because nodes in one process cannot change their members.
void prepare_directories(cluster& file, const std::filesystem::path& parent);

} // namespace synod
