#include "synod/apps/library/restore/group_paths.hpp"

#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/node/storage/group_directories.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/node/storage/membership.hpp"
#include "synod/actors/replica/snapshots/snapshot_file.hpp"
#include "synod/actors/role/diagnostics/system_errors.hpp"
#include "synod/actors/role/records/durable_message.hpp"
#include "synod/apps/library/restore/restore.hpp"
#include "synod/apps/library/start_errors.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod {

paths_by_group parts_of_groups(const std::filesystem::path& directory) {
  paths_by_group parts;
  local_disk files;
  auto names = files.list(directory);
  if (!names || std::ranges::contains(*names, data_directory::identity_file))
    return parts;
  for (auto& name : *names)
    if (auto parsed = parse_group_name((directory / name).stem()); parsed && name.ends_with(backup_suffix))
      parts.emplace(parsed->group, directory / name);
  for (unsigned group = 0; group < max_groups; ++group)
    if (auto name = std::to_string(group); std::ranges::contains(*names, name))
      parts.emplace(group, directory / name);
  return parts;
}

std::optional<std::string> find_missing_backup(const paths_by_group& parts) {
  auto& first = parts.begin()->second;
  auto named = parse_group_name(first.stem());
  local_disk files;
  for (unsigned group = 0; named && group < named->count; ++group) {
    auto name = group_name(named->cluster_name, group, named->count);
    auto path = first.parent_path() / (name + backup_suffix);
    auto found = describe_snapshot(files, path);
    if (!found)
      return fmt::format("the backup of group {} is missing or damaged: {}", group, synod::text_of(found.error()));
    if (found->origin.cluster != name)
      return fmt::format("{}: is a backup of '{}', expected '{}'", path.string(), found->origin.cluster, name);
  }
  return std::nullopt;
}

caf::expected<std::filesystem::path> restore_source(const cluster& config, const std::filesystem::path& source) {
  auto parts = parts_of_groups(source);
  if (parts.empty())
    return source;
  std::erase_if(parts, [&](auto& part) {
    if (part.second.extension() != backup_suffix)
      return part.first != config.group;
    return !hash_slot_range::of_cluster(part.second.stem()).contains(hash_slot_range::of_cluster(config.name));
  });
  if (parts.size() != 1)
    return invalid_input(fmt::format("{}: has the data of groups, of which {} contain all keys of '{}': expected one. Check that "
                                     "none is missing, and that the new number of groups is a multiple of the old one",
                                     source.string(), parts.size(), config.name));
  return parts.begin()->second;
}

caf::expected<std::filesystem::path> restore_target(const cluster& config, const std::filesystem::path& given) {
  if (!config.group)
    return given;
  auto of_node = (given / "").parent_path();
  if (of_node.filename() == std::to_string(*config.group)) {
    auto siblings = find_group_directories(of_node.parent_path());
    if (!siblings)
      return siblings.error();
    if (!siblings->empty())
      of_node = of_node.parent_path();
  }
  auto has_identity = path_exists(of_node / data_directory::identity_file);
  if (!has_identity)
    return has_identity.error();
  if (*has_identity)
    return invalid_input(of_node.string() + ": is the data directory of a single cluster; choose a new directory");
  return directory_of(config, of_node);
}

std::vector<std::string> paths_for_restore(const cluster& config, const std::vector<std::string>& given) {
  std::vector<std::string> found;
  caf::error missing;
  for (auto& source : std::span{given}.first(given.size() - 1)) // A surviving node need not have had each group.
    if (auto part = restore_source(config, source))
      found.push_back(*part);
    else
      missing = part.error();
  if (found.empty())
    throw_if(missing);
  local_disk files;
  check_target(files, value_or_throw(restore_target(config, given.back())));
  found.push_back(given.back());
  return found;
}

bool is_unused_restore(const std::filesystem::path& directory) {
  local_disk files;
  auto identity = read_message<schema::Identity>(files, directory / data_directory::identity_file);
  auto starts = read_message<schema::Incarnation>(files, directory / data_directory::incarnation_file);
  membership members;
  return identity && starts && (*starts)->getNumber() == 0 && !members.read(files, directory, (*identity)->getClusterId())
         && members.is_restored();
}

} // namespace synod
