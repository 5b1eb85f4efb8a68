#include "synod/apps/library/process/memory_limits.hpp"

#include <sys/sysinfo.h>

#include <algorithm>
#include <fstream>
#include <iterator>
#include <sstream>

namespace synod {

namespace {

bool has_memory_controller(const std::string& names) {
  return (',' + names + ',').contains(",memory,");
}

/// Returns the number after `key` at the start of a line, or 0 if there is none.
uint64_t number_in_file(const std::filesystem::path& file, std::string_view key = {}) {
  std::ifstream in{file};
  uint64_t number = 0;
  for (std::string line; number == 0 && std::getline(in, line);)
    if (line.starts_with(key))
      std::istringstream{line.substr(key.size())} >> number;
  return number;
}

/// Decodes a path of mountinfo, which has octal escapes for spaces and backslashes.
std::filesystem::path mount_path(std::string text) {
  for (auto at = text.find('\\'); at != text.npos && at + 3 < text.size(); at = text.find('\\', at + 1)) {
    text[at] = static_cast<char>(std::strtol(text.substr(at + 1, 3).c_str(), nullptr, 8));
    text.erase(at + 1, 3);
  }
  return text;
}

} // namespace

memory_limits::memory_limits(std::filesystem::path root)
  : root_{std::move(root)}, mounts_{{true, "/", root_ / "sys/fs/cgroup"}, {false, "/", root_ / "sys/fs/cgroup/memory"}} {
  std::ifstream in{root_ / "proc/self/mountinfo"};
  for (std::string line; std::getline(in, line);) { // ID PARENT DEVICE CGROUP DIRECTORY ... - TYPE SOURCE OPTIONS
    std::istringstream fields{line};
    std::vector<std::string> words{std::istream_iterator<std::string>{fields}, {}};
    auto type = words.size() >= 10 ? words[words.size() - 3] : "";
    if (type != "cgroup2" && !(type == "cgroup" && has_memory_controller(words.back())))
      continue;
    mount found{type == "cgroup2", mount_path(words[3]), root_ / mount_path(words[4]).relative_path()};
    std::erase_if(mounts_, [&](auto& hidden) { return hidden.directory == found.directory; });
    mounts_.push_back(std::move(found));
  }
}

/// Adds 0 for each limit that is absent.
void memory_limits::mount::add_limits(const std::filesystem::path& own_cgroup, std::vector<uint64_t>& all) const {
  auto below = own_cgroup.lexically_relative(cgroup);
  if (below.empty() || *below.begin() == "..") // The mount shows only the cgroups of other processes.
    return;
  auto level = directory;
  for (auto& name : below == "." ? below : "." / below) {
    level /= name;
    all.push_back(number_in_file(level / (is_v2 ? "memory.max" : "memory.limit_in_bytes")));
    if (is_v2) // Above memory.high, the kernel nearly stops a process.
      all.push_back(number_in_file(level / "memory.high"));
  }
  // Only the host's root has release_agent. That cgroup has no hidden ancestors, and its statistics are slow to read.
  if (std::error_code ignored; !is_v2 && !exists(directory / "release_agent", ignored))
    all.push_back(number_in_file(directory / "memory.stat", "hierarchical_memory_limit "));
}

/// Prefers the file, because it has the limit of an LXC container. systemd's `ProcSubset=pid` hides it.
uint64_t memory_limits::of_host() const {
  auto bytes = number_in_file(root_ / "proc/meminfo", "MemTotal:") << 10;
  if (struct sysinfo host{}; bytes == 0 && root_ == "/" && ::sysinfo(&host) == 0)
    return uint64_t{host.totalram} * host.mem_unit;
  return bytes;
}

std::optional<uint64_t> memory_limits::lowest() const {
  return lowest_of(of_host(), 1);
}

uint64_t memory_limits::part_of(const cluster& config, const node_description* self) const {
  auto is_neighbor = [self](const node_description& node) {
    auto& host = node.address.host;
    return node.has("replica") && (!self || host == self->address.host || (is_loopback(host) && is_loopback(self->address.host)));
  };
  auto replicas = std::max<uint64_t>(1, static_cast<uint64_t>(std::ranges::count_if(config.nodes, is_neighbor)));
  uint64_t groups = config.groups_in_process;
  if (self && config.group) // Other processes may run the node's other groups.
    groups = self->groups.empty() ? config.group_count : self->groups.size();
  return lowest_of(of_host() / replicas / groups, (self ? 1 : replicas) * config.groups_in_process).value_or(0);
}

std::optional<uint64_t> memory_limits::lowest_of(uint64_t host_bytes, uint64_t parts_of_cgroup) const {
  std::vector<uint64_t> all;
  std::ifstream in{root_ / "proc/self/cgroup"};
  for (std::string id, controllers, own;
       std::getline(in, id, ':') && std::getline(in, controllers, ':') && std::getline(in, own);)
    for (auto& mounted : mounts_)
      if (mounted.is_v2 ? controllers.empty() : has_memory_controller(controllers))
        mounted.add_limits(own, all);
  for (auto& bytes : all)
    bytes /= parts_of_cgroup;
  all.push_back(host_bytes);
  std::erase(all, uint64_t{0});
  return all.empty() ? std::nullopt : std::optional{std::ranges::min(all)};
}

} // namespace synod
