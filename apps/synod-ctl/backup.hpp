// synod-ctl backup.
#pragma once

#include "synod/actors/node/process/terminal_progress.hpp"
#include "synod/actors/replica/snapshot_file.hpp"
#include "synod/actors/role/cluster.hpp"

#include <filesystem>
#include <string>

namespace synod::ctl {

/// Writes the state of a running cluster, as every slot below one has led to it, to a file that is not there yet: all that was
/// acknowledged before is in it. A replica is asked, better one that is not beside the active leader; `only`: that node's.
/// Prints what the file holds; gives the exit status.
int backup(const cluster& file, const std::string& only, const std::filesystem::path& to, bool json);

/// Reads a backup, and prints what it holds, or what is wrong with it. Gives the exit status.
int verify_backup(const std::filesystem::path& file, bool json);

/// Reads all of it.
caf::expected<snapshot_description> check_backup(disk& files, const std::filesystem::path& path, terminal_progress& shown);

} // namespace synod::ctl
