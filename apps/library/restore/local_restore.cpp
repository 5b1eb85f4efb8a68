#include "synod/apps/library/restore/local_restore.hpp"

#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/role/diagnostics/system_errors.hpp"
#include "synod/actors/role/hosting/system_random.hpp"
#include "synod/apps/library/restore/group_paths.hpp"
#include "synod/apps/library/start_errors.hpp"

#include <spdlog/fmt/ranges.h>

#include <deque>

namespace synod {

namespace fs = std::filesystem;

namespace {

bool is_within(const fs::path& path, const fs::path& parent) {
  std::error_code none;
  auto relative = fs::weakly_canonical(path, none).lexically_relative(fs::weakly_canonical(parent, none));
  return !relative.empty() && *relative.begin() != "..";
}

} // namespace

local_restore::local_restore(cluster config, const std::vector<fs::path>& sources, const fs::path& target,
                             const restore_options& options)
  : config_{std::move(config)}, options_{options, {}} {
  auto& all = options_.directories;
  for (auto& source : sources)
    all.push_back(value_or_throw(restore_source(config_, source)));
  target_ = value_or_throw(restore_target(config_, target));
  auto& first = config_.bootstrap_node();
  for (auto* role : {"acceptor", "leader", "replica"})
    if (!first.has(role))
      throw bad_input(fmt::format("node '{}' has no role {}: a restored node needs it", first.name, role));
  is_backup_ = value_or_throw(type_of_path(all.at(0))) != fs::file_type::directory;
  if (is_backup_ && (options.past_gaps || !options.fail_slots.empty()))
    throw bad_input(all.front().string() + ": is not a data directory; fail-slot and past-gaps need logs, which a backup lacks");
  if (is_backup_ && all.size() > 1)
    throw bad_input(all.front().string() + ": is not a data directory, and restore takes one backup at a time");
  for (std::error_code none; auto& source : all)
    if (std::ranges::count_if(all, [&](auto& other) { return fs::equivalent(source, other, none); }) > 1)
      throw bad_input(source.string() + ": is named twice");
}

restore_report local_restore::run(const registry& known, const std::function<void(const restore_report&)>& on_report,
                                  decltype(restore_tools::progress_of) progress_of) const {
  local_disk files;
  std::deque<directory_lock> locks;
  restore_tools tools{known, files, system_random};
  tools.lock = [&](const fs::path& directory) { return locks.emplace_back().acquire(directory); };
  if (progress_of)
    tools.progress_of = std::move(progress_of);
  if (is_backup_)
    return from_backup(tools);
  for (auto& source : options_.directories)
    if (is_within(target_, source))
      throw bad_input(target_.string() + ": is within " + source.string() + ", which must not change");
  restore_report report;
  restore_survivors(tools, config_, options_, target_, [&](const restore_report& found) { on_report(report = found); });
  return report;
}

restore_report local_restore::from_backup(const restore_tools& tools) const {
  auto restored = restore_from_backup(tools, config_, options_.directories.front(), target_);
  auto& origin = restored.origin.cluster;
  auto slot_out = restored.info.slot_out;
  restore_report report{
    .backup = fmt::format("backup {:016x} of cluster '{}', every slot below {}", restored.info.token, origin, slot_out),
    .snapshot = options_.directories.front(),
    .slot_out = slot_out,
    .end = slot_out,
    .changed_results = restored.changes};
  if (hash_slot_range::of_cluster(origin) != hash_slot_range::of_cluster(config_.name))
    report.warnings.push_back(
      fmt::format("'{}' also has the foreign keys of other groups, because the backup is of '{}'; delete them with a "
                  "command of the application, or sums over all groups count them several times",
                  config_.name, origin));
  if (restored.version != restored.old_version)
    report.warnings.push_back(
      fmt::format("the backup has version {}, and the new cluster has version {}{}{}. To keep the version, set "
                  "replica.hold-version, and restore into an empty directory again",
                  to_string(restored.old_version), to_string(restored.version),
                  restored.changes.empty() ? "" : ", in which these results change: ", fmt::join(restored.changes, "; ")));
  return report;
}

} // namespace synod
