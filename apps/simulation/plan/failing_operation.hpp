// The single disk error of a run in a sweep.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>

namespace synod::simulation {

enum class disk_operation : uint8_t {
  read,  ///< of a file or directory, and opening a file
  write, ///< also truncating, creating, renaming and removing
  sync,  ///< of a file or directory
};
inline constexpr std::array disk_operation_names{"read", "write", "sync"};

struct failing_operation {
  std::optional<uint32_t> host; ///< the index; `nullopt` lets the operation fail on each host
  disk_operation kind = disk_operation::read;
  uint64_t number = 0; ///< of the host's earlier operations of that kind

  /// Returns the operation that a text such as "b:sync:17" or "all:read:0" names, or `nullopt` if it has another form.
  static std::optional<failing_operation> parse(const std::string& text);
  /// Returns the text for `parse`.
  std::string text() const;
};

} // namespace synod::simulation
