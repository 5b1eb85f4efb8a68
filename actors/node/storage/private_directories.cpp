#include "synod/actors/node/storage/private_directories.hpp"

#include "synod/actors/node/storage/volume_entries.hpp"

#include <spdlog/spdlog.h>

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

namespace synod {

namespace fs = std::filesystem;

namespace {

constexpr mode_t rights_of_others = S_IRWXG | S_IRWXO;

/// Returns whether the mode has changed. Kubernetes gives a volume to root and to the process's group, which causes no warning.
bool restrict_to_owner(const fs::path& directory, spdlog::logger& log, bool may_change = true) {
  struct stat found{};
  if (::stat(directory.c_str(), &found) != 0 || (found.st_mode & rights_of_others) == 0)
    return false;
  if (may_change && ::chmod(directory.c_str(), found.st_mode & ALLPERMS & ~rights_of_others) == 0)
    return true;
  if ((found.st_mode & S_IWOTH) != 0 || ((found.st_mode & S_IWGRP) != 0 && found.st_gid != ::getegid()))
    log.warn("other users can write into {}, and could replace this node's data; give the node a directory of its own, with the "
             "mode 0700; mode={:o} owner={}",
             directory.string(), found.st_mode & ALLPERMS, found.st_uid);
  return false;
}

/// An operator may link a role's directory to another disk. A link of another user could point anywhere.
bool has_trusted_owner(const fs::path& entry) {
  struct stat found{};
  return ::lstat(entry.c_str(), &found) == 0 && (!S_ISLNK(found.st_mode) || found.st_uid == 0 || found.st_uid == ::geteuid());
}

/// Returns the number of changed directories. Follows only the links that have the name of one of `roles`.
size_t restrict_tree(const fs::path& directory, spdlog::logger& log, const std::vector<std::string>& roles) {
  auto is_linked_role = [&](const fs::path& link) {
    return std::ranges::contains(roles, link.filename().string()) && has_trusted_owner(link);
  };
  size_t changed = restrict_to_owner(directory, log);
  std::error_code failure, unknown;
  for (fs::directory_iterator i{directory, failure}, end; !failure && i != end; i.increment(failure))
    if (!is_volume_entry(i->path().filename().string()) && i->is_directory(unknown)
        && (!i->is_symlink(unknown) || (is_linked_role(*i))))
      changed += restrict_tree(*i, log, {});
  return changed;
}

void report_change(const fs::path& directory, spdlog::logger& log) {
  log.info("other users can no longer access the data directory; its mode is now 0700; path={}", directory.string());
}

} // namespace

void make_private(const fs::path& data_directory, const std::vector<std::string>& roles, spdlog::logger& log) {
  if (restrict_tree(data_directory, log, roles) > 0)
    report_change(data_directory, log);
}

void make_parent_private(const fs::path& of_group, spdlog::logger& log) {
  auto parent = of_group.parent_path();
  auto has_only_groups = true;
  std::error_code failure;
  for (fs::directory_iterator i{parent, failure}, end; !failure && i != end; i.increment(failure))
    if (auto name = i->path().filename().string(); !is_volume_entry(name))
      has_only_groups &= name.find_first_not_of("0123456789") == name.npos;
  if (restrict_to_owner(parent, log, has_only_groups && !failure))
    report_change(parent, log);
}

} // namespace synod
