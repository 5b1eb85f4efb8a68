// Finds how much memory the kernel grants to this process.
#pragma once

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

private:
  struct mount {
    bool is_v2;
    std::filesystem::path cgroup; // that appears at `directory`
    std::filesystem::path directory;

    void add_limits(const std::filesystem::path& own_cgroup, std::vector<uint64_t>& all) const;
  };

  std::filesystem::path root_;
  std::vector<mount> mounts_;
};

} // namespace synod
