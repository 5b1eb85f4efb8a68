// The operations on files that a database needs in addition to those of its engine.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace synod {

class disk;

namespace simulator_hooks {

/// Returns the simulated disk on which a file of a database lies, or null. The functions of this header then use that disk.
inline constinit std::shared_ptr<disk> (*disk_of)(const std::filesystem::path& path) = nullptr;

} // namespace simulator_hooks

/// The place of a commit in the log.
struct commit_position {
  uint64_t cluster_id = 0;
  uint64_t slot_out = 0;
};

/// Returns the position in a mark of `machine_storage::commit`, or `nullopt` if the mark is empty or malformed.
std::optional<commit_position> position_of_mark(std::string_view mark);

/// A small file with two copies and checksums. Only its first write needs free space. All functions block, and throw `error`.
class record_file {
public:
  explicit record_file(std::filesystem::path path);

  /// Returns the content, or `nullopt` if the file does not exist. Throws `decode_error` if both copies are damaged.
  std::optional<std::string> read() const;
  /// Replaces the content durably. Returns false if the disk is full.
  bool write(std::string_view bytes);

private:
  std::filesystem::path path_;
  std::shared_ptr<disk> files_;
};

// These functions block, and throw `error`.

/// Syncs a file if it exists, and drops it from the page cache. This releases the locks that the process has on it.
void evict_from_cache(const std::filesystem::path& path);
/// Renames a file, and syncs its new directory.
void rename_durably(const std::filesystem::path& from, const std::filesystem::path& to);
/// Removes those of the named files that exist, and syncs the directory.
void remove_durably(const std::filesystem::path& directory, const std::vector<std::string>& names);

} // namespace synod
