// The entries that an empty volume may have.
#pragma once

#include <algorithm>
#include <string_view>

namespace synod {

/// Returns whether a file system or a storage server creates an entry of this name. Such an entry never makes a directory
/// non-empty. Never read, change or delete it: it may be read-only, or hold many copies of the whole volume.
inline bool is_volume_entry(std::string_view name) {
  static constexpr std::string_view names[] = {
    "lost+found",                                                                // ext4, XFS
    ".zfs",        ".snapshot",    ".snapshots",     ".snap", ".snaps", ".ckpt", // snapshots
    "~snapshot",   "#snapshot",                                                  // snapshots on a share
    ".trashcan",   "#recycle",     "@eaDir",         ".etc",                     // recycle bins and metadata of servers
    "aquota.user", "aquota.group", "aquota.project",                             // quotas
  };
  return std::ranges::contains(names, name);
}

} // namespace synod
