// Copies a replica's snapshot, for a backup.
#pragma once

#include "synod/actors/replica/snapshots/snapshot_file.hpp"
#include "synod/actors/role/disk.hpp"
#include "synod/actors/role/progress.hpp"
#include "synod/apps/library/admin/node_connection.hpp"

namespace synod::ctl {

/// The result of one attempt to fetch a snapshot.
struct fetch_result {
  std::optional<std::string> problem; ///< `nullopt` on success
  bool is_local = false;              ///< the failure is on this host, so trying another node does not help
  snapshot_description description{}; ///< set on success
};

struct fetch_options {
  uint64_t bytes_per_second;
  std::function<void(const std::string& activity)> on_wait = [](const std::string&) {};
  progress on_bytes{};
  progress on_verified_bytes{};
  std::function<bool()> is_cancelled = [] { return false; }; ///< asked before each request
};

/// Appends a snapshot with every write that was acknowledged before the call, and verifies the file. The caller must then finish
/// or discard it. Blocks.
fetch_result fetch_backup(node_connection& from, disk& files, unfinished_file& to, const fetch_options& options);

} // namespace synod::ctl
