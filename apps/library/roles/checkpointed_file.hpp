// A file whose appends are atomic, although it has no format.
#pragma once

#include "synod/actors/role/disk.hpp"
#include "synod/messages/position.hpp"

namespace synod {

/// Syncs each append, and then stores the file's size and a position in a second file, the *checkpoint*. Bytes after that size
/// belong to an unfinished append, and are removed. All functions block.
///
/// An operator may have rotated or replaced the file. The checkpoint therefore has a hash of the last bytes. A file with other
/// bytes keeps them all, and is continued at its end. Only the checkpoint of an empty file matches any file.
class checkpointed_file {
public:
  /// `files` must outlive this object.
  checkpointed_file(disk& files, std::filesystem::path path) : files_{files}, path_{std::move(path)} {}

  /// Reads or creates the checkpoint, and removes an unfinished append. With an existing checkpoint, works on a full disk.
  caf::error open();
  /// After `is_disk_full`, the file is unchanged, and the call may be repeated.
  caf::error append(std::string_view bytes, const position& last);
  const position& last_position() const { return stored_.last; }

private:
  struct checkpoint {
    size_t bytes = 0;
    uint64_t tail_hash = 0;
    position last;
  };

  std::filesystem::path checkpoint_path() const { return path_.string() + ".checkpoint"; }
  caf::expected<bool> exists(const std::filesystem::path& path) const;
  caf::expected<std::unique_ptr<disk::file>> open_or_create();
  caf::error create_checkpoint();
  caf::expected<bool> roll_back(disk::file& file);
  caf::error adopt(disk::file& file);
  caf::error store_checkpoint(const disk::file& file, const position& last);

  disk& files_;
  std::filesystem::path path_;
  checkpoint stored_;
};

} // namespace synod
