// Keeps other users of the host out of a node's data.
#pragma once

#include <spdlog/fwd.h>

#include <filesystem>

namespace synod {

/// Gives a data directory and all directories in it the mode 0700. Release 1.0 has created them with the process's umask, and a
/// database creates its files in the same way. Logs the changes, and warns of a directory that stays writable for others. Blocks.
void make_private(const std::filesystem::path& data_directory, const std::vector<std::string>& roles, spdlog::logger& log);

/// Does the same for the directory that contains those of a node's groups, unless it also has other entries.
void make_parent_private(const std::filesystem::path& of_group, spdlog::logger& log);

} // namespace synod
