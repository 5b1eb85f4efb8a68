// The directory in which a node keeps one data directory for each of its groups.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/actors/role/disk.hpp"

namespace synod {

/// Returns the subdirectories that have a group's number as their name, and are data directories. Leaves out those that this
/// process may not enter, because each group may have its own user. Blocks.
caf::expected<std::map<unsigned, std::filesystem::path>> find_group_directories(const std::filesystem::path& parent);

/// Returns `membership::is_retired` for a data directory. Returns false for a missing or damaged file, which the start reports or
/// heals. Blocks.
caf::expected<bool> is_retired(disk& files, const std::filesystem::path& directory, const node_description& self);

/// Removes what the node has stored while it waited for synod-ctl init with another number of groups. That is only its id, with
/// which it has never voted. Blocks.
caf::error forget_other_group_count(disk& files, const cluster& file, const std::string& node,
                                    const std::filesystem::path& parent);

/// Returns an error if `parent` has data that the node would ignore with this file, which may be one without groups. Call it
/// before any group starts, because empty groups could form next to that data. Changes nothing, and blocks.
caf::error check_group_directories(disk& files, const cluster& file, const std::string& node,
                                   const std::filesystem::path& parent);

} // namespace synod
