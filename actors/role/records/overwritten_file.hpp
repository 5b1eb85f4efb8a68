// Creates the files that a node overwrites later, so that it can work on a full disk.
#pragma once

#include "synod/actors/role/disk.hpp"

namespace synod {

/// The `kind` of `unfinished_file` by which `local_disk` recognizes such a file. It then switches copy-on-write off if it can.
inline constexpr const char* overwritten_kind = ".in-place";

/// Like `write_atomically`, for a file that will be overwritten: writes `part` repeatedly, until the file has `bytes`. Blocks.
caf::error create_for_overwrites(disk& files, const std::filesystem::path& path, std::span<const std::byte> part, size_t bytes);

} // namespace synod
