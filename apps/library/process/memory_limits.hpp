// Finds how much memory the kernel grants to this process.
#pragma once

#include "synod/actors/role/cluster.hpp"

#include <cstdint>
#include <filesystem>
#include <optional>
#include <vector>

namespace synod {

/// Reads the memory of the host, and the limits of the process's cgroup (v1 or v2) and of its ancestors. Swap does not count.
/// With v2, a cgroup namespace hides the ancestors above its root.
class memory_limits {
public:
  /// Finds the mounted cgroup file systems. `root` is the directory with proc and sys.
  explicit memory_limits(std::filesystem::path root = "/");

  /// Returns the lowest limit in bytes, or `nullopt` if none is readable. Each call reads the files again. Thread-safe.
  std::optional<uint64_t> lowest() const;
  /// Returns the value for `cluster::memory_bytes`. The replicas of one process share its cgroup, and those of one host share its
  /// memory. `self` is null if all nodes of `config` run in this process.
  uint64_t part_of(const cluster& config, const node_description* self) const;

private:
  struct mount {
    bool is_v2;
    std::filesystem::path cgroup; // that appears at `directory`
    std::filesystem::path directory;

    void add_limits(const std::filesystem::path& own_cgroup, std::vector<uint64_t>& all) const;
  };

  uint64_t of_host() const;
  std::optional<uint64_t> lowest_of(uint64_t host_bytes, uint64_t parts_of_cgroup) const;

  std::filesystem::path root_;
  std::vector<mount> mounts_;
};

} // namespace synod
