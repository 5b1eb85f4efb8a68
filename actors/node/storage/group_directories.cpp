#include "synod/actors/node/storage/group_directories.hpp"

#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/node/storage/membership.hpp"
#include "synod/actors/node/storage/volume_entries.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/diagnostics/system_errors.hpp"
#include "synod/actors/role/records/durable_message.hpp"

#include <spdlog/fmt/fmt.h>

#include <unistd.h>

namespace synod {

namespace {

/// Each part is empty if its file is missing or damaged.
struct stored_member {
  message<schema::Identity> identity{};
  membership members{};
};

caf::expected<stored_member> read_stored_member(disk& files, const std::filesystem::path& directory) {
  auto has_identity = path_exists(directory / data_directory::identity_file);
  if (!has_identity)
    return has_identity.error();
  stored_member found;
  if (!*has_identity)
    return found;
  auto identity = read_message<schema::Identity>(files, directory / data_directory::identity_file);
  if (identity)
    found.identity = *identity;
  auto problem = identity ? found.members.read(files, directory, found.identity->getClusterId()) : identity.error();
  if (problem && problem != caf::sec::invalid_argument)
    return problem;
  return found;
}

/// Returns whether the directory had only the identity of a node that waits with another number of groups.
caf::expected<bool> forget_waiting_node(disk& files, const cluster& file, const std::string& node,
                                        const std::filesystem::path& directory) {
  auto stored = read_stored_member(files, directory);
  if (!stored)
    return stored.error();
  auto& identity = stored->identity;
  if (!identity || identity->getClusterId() != 0 || identity->getNode() != node.c_str())
    return false;
  std::string owner = identity->getCluster();
  auto parts = parse_group_name(owner).value_or(group_name_parts{owner, 0, 1});
  if (parts.cluster_name != file.name || parts.count == file.group_count)
    return false;
  auto names = files.list(directory);
  if (!names)
    return names.error();
  std::erase_if(*names, is_volume_entry);
  directory_lock lock;
  if (names->size() != 1 || lock.acquire(directory))
    return false;
  if (auto failure = files.remove(directory / data_directory::identity_file))
    return failure;
  return true;
}

} // namespace

caf::expected<std::map<unsigned, std::filesystem::path>> find_group_directories(const std::filesystem::path& parent) {
  std::map<unsigned, std::filesystem::path> found;
  for (unsigned group = 0; group < max_groups; ++group) {
    auto path = parent / std::to_string(group);
    auto has_identity = path_exists(path / data_directory::identity_file);
    if (!has_identity && has_identity.error() != caf::sec::invalid_argument)
      return has_identity.error();
    if (has_identity && *has_identity)
      found.emplace(group, path);
  }
  return found;
}

caf::expected<bool> is_retired(disk& files, const std::filesystem::path& directory, const node_description& self) {
  auto stored = read_stored_member(files, directory);
  if (!stored)
    return stored.error();
  return stored->members.is_retired(self);
}

caf::error forget_other_group_count(disk& files, const cluster& file, const std::string& node,
                                    const std::filesystem::path& parent) {
  auto groups = find_group_directories(parent);
  if (!groups)
    return groups.error();
  for (auto& [group, path] : *groups) {
    auto has_forgotten = forget_waiting_node(files, file, node, path);
    if (!has_forgotten)
      return has_forgotten.error();
    if (*has_forgotten)
      ::rmdir(path.c_str()); // A link or a mount point stays.
  }
  auto has_forgotten = forget_waiting_node(files, file, node, parent);
  return has_forgotten ? caf::error{} : has_forgotten.error();
}

caf::error check_group_directories(disk& files, const cluster& file, const std::string& node,
                                   const std::filesystem::path& parent) {
  constexpr auto* advice = "Only a backup and a restore change the number of groups; after that, the data directory must be the "
                           "one that the restore has created";
  auto has_identity = path_exists(parent / data_directory::identity_file);
  if (!has_identity)
    return has_identity.error();
  if (*has_identity)
    return !has_groups(file)
             ? caf::error{}
             : invalid_input(fmt::format("{}: is the data directory of a single cluster or group, but the cluster "
                                         "file has {} groups: expected a directory with a subdirectory for each. {}",
                                         parent.string(), file.group_count, advice));
  auto groups = find_group_directories(parent);
  if (!groups)
    return groups.error();
  for (auto& [group, path] : *groups) {
    if (!has_groups(file))
      return invalid_input(fmt::format("{}: has the directories of groups, but the node's settings have no key 'groups'. {}",
                                       parent.string(), advice));
    auto stored = read_stored_member(files, path);
    if (!stored)
      return stored.error();
    auto& identity = stored->identity;
    if (!identity) // The start of that group reports the damage.
      continue;
    auto expected = group_name(file.name, group, file.group_count);
    std::string owner = identity->getCluster().cStr();
    auto parts = parse_group_name(owner);
    if (owner != expected || identity->getNode() != node.c_str())
      return invalid_input(fmt::format("{}: belongs to node '{}' of cluster '{}', not to node '{}' of cluster '{}'. {}",
                                       path.string(), identity->getNode().cStr(), owner, node, expected,
                                       !parts || parts->count != file.group_count ? advice
                                       : parts->group != group ? "The directory of each group must have its number as its name"
                                                               : "Check the names, and which volume is mounted"));
    if (!runs_group(*file.find(node), group) && identity->getClusterId() != 0 && !stored->members.has_left())
      return invalid_input(fmt::format(
        "{0}: node '{1}' may still be a member of group {2}, but its settings do not give it that group. List the group "
        "again until you have removed the node from it. If you already have, delete this directory",
        path.string(), node, group));
  }
  return caf::none;
}

} // namespace synod
