#include "synod/actors/node/storage/group_directories.hpp"

#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/node/storage/membership.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/records/durable_message.hpp"

#include <spdlog/fmt/fmt.h>

#include <unistd.h>

namespace synod {

std::map<unsigned, std::filesystem::path> find_group_directories(disk& files, const std::filesystem::path& parent) {
  std::map<unsigned, std::filesystem::path> found;
  for (unsigned group = 0; group < max_groups; ++group)
    if (auto path = parent / std::to_string(group); has_entry(files, path, data_directory::identity_file))
      found.emplace(group, path);
  return found;
}

bool is_retired(disk& files, const std::filesystem::path& directory) {
  auto identity = read_message<schema::Identity>(files, directory / data_directory::identity_file);
  membership stored;
  return identity && !stored.read(files, directory, (*identity)->getClusterId()) && stored.has_left()
         && !stored.all().latest().find(std::string{(*identity)->getNode().cStr()});
}

void forget_other_group_count(disk& files, const cluster& file, const std::string& node, const std::filesystem::path& parent) {
  auto forget = [&](const std::filesystem::path& directory) {
    auto identity = read_message<schema::Identity>(files, directory / data_directory::identity_file);
    if (!identity || (*identity)->getClusterId() != 0 || (*identity)->getNode() != node.c_str())
      return false;
    std::string owner = (*identity)->getCluster();
    auto parts = parse_group_name(owner).value_or(group_name_parts{owner, 0, 1});
    directory_lock lock;
    auto names = files.list(directory);
    return parts.cluster_name == file.name && parts.count != file.group_count && names
           && names->size() - std::ranges::count(*names, "lost+found") == 1 && !lock.acquire(directory)
           && !files.remove(directory / data_directory::identity_file);
  };
  for (auto& [group, path] : find_group_directories(files, parent))
    if (forget(path))
      ::rmdir(path.c_str()); // A link or a mount point stays.
  forget(parent);
}

caf::error check_group_directories(disk& files, const cluster& file, const std::string& node,
                                   const std::filesystem::path& parent) {
  constexpr auto* advice =
    "Only a backup and synod-ctl restore change the number of groups; after that, --data-dir must name the "
    "directory that the restore has created";
  if (has_entry(files, parent, data_directory::identity_file))
    return !has_groups(file)
             ? caf::error{}
             : invalid_input(fmt::format("{}: is the data directory of a single cluster or group, but the cluster "
                                         "file has {} groups: expected a directory with a subdirectory for each. {}",
                                         parent.string(), file.group_count, advice));
  for (auto& [group, path] : find_group_directories(files, parent)) {
    if (!has_groups(file))
      return invalid_input(
        fmt::format("{}: has the directories of groups, but the cluster file has no key 'groups'. {}", parent.string(), advice));
    auto identity = read_message<schema::Identity>(files, path / data_directory::identity_file);
    if (!identity) // The start of that group reports the damage.
      continue;
    auto expected = group_name(file.name, group, file.group_count);
    std::string owner = (*identity)->getCluster().cStr();
    auto parts = parse_group_name(owner);
    if (owner != expected || (*identity)->getNode() != node.c_str())
      return invalid_input(fmt::format("{}: belongs to node '{}' of cluster '{}', not to node '{}' of cluster '{}'. {}",
                                       path.string(), (*identity)->getNode().cStr(), owner, node, expected,
                                       !parts || parts->count != file.group_count ? advice
                                       : parts->group != group ? "The directory of each group must have its number as its name"
                                                               : "Check the names, and which volume is mounted"));
    if (!runs_group(*file.find(node), group) && (*identity)->getClusterId() != 0 && !membership::has_left(files, path))
      return invalid_input(fmt::format(
        "{0}: node '{1}' may still be a member of group {2}, but the cluster file does not give it that group. List the group "
        "again until synod-ctl --group={2} remove-node {1} has succeeded. If it already has, delete this directory",
        path.string(), node, group));
  }
  return caf::none;
}

} // namespace synod
