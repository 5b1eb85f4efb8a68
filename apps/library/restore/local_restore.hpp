// Restores a cluster on the local disk, from a backup or from surviving data directories.
#pragma once

#include "synod/apps/library/restore/survivors.hpp"

namespace synod {

/// The procedure of `synod::restore` and of `synod-ctl restore`. All functions block, and throw `start_error`.
class local_restore {
public:
  /// Checks the arguments, and changes nothing. The first Paxos node of `config` becomes the only member. For a group, each path
  /// may also be the directory above the group's own.
  local_restore(cluster config, const std::vector<std::filesystem::path>& sources, const std::filesystem::path& target,
                const restore_options& options);

  const std::filesystem::path& target() const { return target_; }
  /// Creates the data directory. For surviving directories, calls `on_report` before it creates anything, also if a gap then
  /// stops it.
  restore_report run(const registry& known, const std::function<void(const restore_report&)>& on_report,
                     decltype(restore_tools::progress_of) progress_of = {}) const;

private:
  restore_report from_backup(const restore_tools& tools) const;

  cluster config_;
  survivor_options options_;
  std::filesystem::path target_;
  bool is_backup_ = false;
};

} // namespace synod
