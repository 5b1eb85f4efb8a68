// A durable file that holds one message.
#pragma once

#include "synod/actors/role/disk.hpp"
#include "synod/messages/message.hpp"

namespace synod {

/// The maximum size of a message file.
constexpr size_t durable_message_limit_bytes = 64u << 10;

/// Atomically writes an XXH3 checksum (8 bytes, little-endian), followed by one Cap'n Proto message. Blocks.
caf::error write_message(disk& files, const std::filesystem::path& path, const block_ptr& content);

/// Like `write_message`, but overwrites an existing file in place, so that it works on a full disk. Blocks.
///
/// Each half of the file is a multiple of `copy_unit_bytes` and holds one copy. A copy consists of an XXH3 checksum and a word
/// count (8 bytes each, little-endian), the words, and zeros. One copy is synced before the other one is written. After a
/// crash, the first intact copy is therefore at least as new as the last completed write. One bad block loses nothing. If the
/// message outgrows its half, or the file has another format, the file is replaced atomically, with space to grow. If two copies
/// would exceed `durable_message_limit_bytes`, this function calls `write_message`, which stores only one.
///
/// A reader may see a message that a killed process did not sync, or whose sync has failed. Write it again before relying on it.
caf::error write_in_place(disk& files, const std::filesystem::path& path, const block_ptr& content);
constexpr size_t copy_unit_bytes = 4096;

/// Returns the words written by `write_message` or `write_in_place`, or an error if the file is missing or damaged. Blocks.
caf::expected<std::vector<uint64_t>> read_message_words(disk& files, const std::filesystem::path& path);

/// Returns the error for a damaged message file.
caf::error damaged_message(const std::filesystem::path& path);

template <class Schema>
caf::expected<message<Schema>> read_message(disk& files, const std::filesystem::path& path) {
  auto words = read_message_words(files, path);
  if (!words)
    return words.error();
  auto found = message<Schema>::from(*words);
  if (!found)
    return damaged_message(path);
  return *found;
}

} // namespace synod
