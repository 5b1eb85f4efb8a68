// Finds the backup or the data directory of one group in a directory that has several.
#pragma once

#include "synod/actors/role/cluster.hpp"

#include <caf/expected.hpp>

namespace synod {

/// A backup has the name of its group's cluster, and this suffix.
inline constexpr const char* backup_suffix = ".backup";

using paths_by_group = std::multimap<unsigned, std::filesystem::path>;

/// Returns the backups in a directory that `backup_groups` has written, or the subdirectories of a node's groups. Returns nothing
/// for any other path.
paths_by_group parts_of_groups(const std::filesystem::path& directory);

/// Returns why the backups among `parts` are not one for each group of one cluster, or `nullopt` if they are.
std::optional<std::string> find_missing_backup(const paths_by_group& parts);

/// Returns the part of `source` from which `config` can be restored, or `source` itself if it has no parts.
caf::expected<std::filesystem::path> restore_source(const cluster& config, const std::filesystem::path& source);
/// Returns the directory that a restore creates. For a group, `given` is the node's directory. It may also be the
/// group's subdirectory, if those of other groups are next to it.
caf::expected<std::filesystem::path> restore_target(const cluster& config, const std::filesystem::path& given);

/// Returns the paths for one group of a restore of all groups: the sources that have its data, and then the node's directory.
/// Throws `start_error` if no source has the data, or if the directory is in use.
std::vector<std::string> paths_for_restore(const cluster& config, const std::vector<std::string>& given);

/// Returns whether a restore has completed the directory, and no node has started in it.
bool is_unused_restore(const std::filesystem::path& directory);

} // namespace synod
