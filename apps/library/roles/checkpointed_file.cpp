#include "synod/apps/library/roles/checkpointed_file.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/records/durable_message.hpp"
#include "synod/messages/node.capnp.h"

#include <xxhash.h>

namespace synod {

namespace {

constexpr size_t hashed_tail_bytes = 256;

caf::expected<uint64_t> hash_before(const disk::file& file, size_t end) {
  std::vector<std::byte> tail(std::min(end, hashed_tail_bytes));
  if (auto failure = file.read(end - tail.size(), tail))
    return failure;
  return uint64_t{XXH3_64bits(tail.data(), tail.size())};
}

} // namespace

caf::error checkpointed_file::open() {
  if (auto failure = files_.make_directory(path_.parent_path()))
    return failure;
  if (auto has_checkpoint = exists(checkpoint_path()); !has_checkpoint || !*has_checkpoint)
    return has_checkpoint ? create_checkpoint() : has_checkpoint.error();
  auto stored = read_message<schema::ExportCheckpoint>(files_, checkpoint_path());
  if (!stored)
    return stored.error();
  // After a kill or a failed sync, only the page cache may have this checkpoint.
  if (auto failure = write_in_place(files_, checkpoint_path(), stored->content()))
    return failure;
  stored_ = {(*stored)->getBytes(), (*stored)->getTailHash(), position::of((*stored)->getPosition())};
  auto file = open_or_create();
  if (!file)
    return is_disk_full(file.error()) ? caf::error{} : file.error();
  auto is_same_file = roll_back(**file);
  return is_same_file ? caf::error{} : is_same_file.error();
}

/// Opens the file for each append, to notice a rotation.
caf::error checkpointed_file::append(std::string_view bytes, const position& last) {
  auto opened = open_or_create();
  if (!opened)
    return opened.error();
  auto& file = **opened;
  auto is_same_file = roll_back(file);
  if (!is_same_file)
    return is_same_file.error();
  if (auto failure = *is_same_file ? caf::error{} : adopt(file))
    return failure;
  auto content = std::as_bytes(std::span{bytes});
  auto failure = file.write(stored_.bytes, {&content, 1});
  if (!failure)
    failure = file.sync();
  if (!failure)
    return store_checkpoint(file, last);
  std::ignore = file.truncate(stored_.bytes); // The operator may rotate the file before the next attempt.
  return failure;
}

caf::expected<bool> checkpointed_file::exists(const std::filesystem::path& path) const {
  auto names = files_.list(path.parent_path());
  if (!names)
    return names.error();
  return std::ranges::contains(*names, path.filename().string());
}

caf::expected<std::unique_ptr<disk::file>> checkpointed_file::open_or_create() {
  constexpr int max_attempts = 10; // An operator may rename or create the file between any two steps.
  auto opened = files_.open(path_);
  for (int attempt = 0; !opened && attempt < max_attempts; ++attempt) {
    if (auto failure = files_.make_directory(path_.parent_path()))
      return failure;
    auto is_present = exists(path_);
    if (!is_present)
      return is_present.error();
    if (auto failure = *is_present ? caf::error{} : write_atomically(files_, path_, std::span<const std::byte>{}))
      return failure;
    opened = files_.open(path_);
  }
  return opened;
}

caf::error checkpointed_file::create_checkpoint() {
  auto file = open_or_create();
  if (!file)
    return file.error();
  if ((*file)->size() > 0)
    return invalid_input(checkpoint_path().string() + ": is missing; put it back, or move " + path_.filename().string()
                         + " away to export from the beginning");
  return store_checkpoint(**file, {});
}

/// Removes the bytes after the checkpoint. Returns false, and changes nothing, if the checkpoint describes another file.
caf::expected<bool> checkpointed_file::roll_back(disk::file& file) {
  if (file.size() < stored_.bytes)
    return false;
  auto hash = hash_before(file, stored_.bytes);
  if (!hash)
    return hash.error();
  if (*hash != stored_.tail_hash)
    return false;
  if (auto failure = file.size() > stored_.bytes ? file.truncate(stored_.bytes) : caf::error{})
    return failure;
  return true;
}

/// Makes the checkpoint describe another file. Otherwise a crash would leave an unfinished append in that file.
caf::error checkpointed_file::adopt(disk::file& file) {
  if (auto failure = files_.sync_directory(path_.parent_path()))
    return failure;
  if (auto failure = file.sync())
    return failure;
  return store_checkpoint(file, stored_.last);
}

/// Requires that the file is synced.
caf::error checkpointed_file::store_checkpoint(const disk::file& file, const position& last) {
  auto hash = hash_before(file, file.size());
  if (!hash)
    return hash.error();
  builder<schema::ExportCheckpoint> built;
  built->setBytes(file.size());
  built->setTailHash(*hash);
  last.write(built->initPosition());
  if (auto failure = write_in_place(files_, checkpoint_path(), built.finish().content()))
    return runtime_failure(text_of(failure)); // Forbids a retry, because either checkpoint may be on the disk.
  stored_ = {file.size(), *hash, last};
  return caf::none;
}

} // namespace synod
