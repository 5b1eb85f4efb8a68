// Protects SQLite from a disk that fails.
#pragma once

#include "synod/apps/sqlite/file_system.hpp"
#include "synod/apps/sqlite/page_checksum.hpp"

#include <unordered_map>

namespace synod::sqlite {

/// A database file or its WAL. Seals each page that SQLite writes, and checks each one that it reads, if the database has
/// checksums. Reports faults to its `file_system`. After a fault, all calls for both files fail, so nothing is committed.
///
/// The functions return SQLite's codes, like those of `sqlite3_io_methods`.
///
/// Bound: an entry for each frame of the open transaction.
class checked_file {
public:
  /// `base` has the functions of the default VFS for `file`. All arguments must outlive this object.
  checked_file(file_system& owner, const sqlite3_io_methods& base, sqlite3_file* file, const char* path, bool is_wal)
    : owner_{owner}, base_{base}, file_{file}, path_{path}, is_wal_{is_wal} {}

  /// Call it first.
  int open();
  int read(uint8_t* bytes, int size, int64_t offset);
  int write(const uint8_t* bytes, int size, int64_t offset);
  int sync(int flags);
  int truncate(int64_t size);
  int map_index(int region, int size, int extends, volatile void** index);

private:
  int read_bytes(uint8_t* bytes, int size, int64_t offset);
  int read_page(std::span<uint8_t, page_bytes> into, int64_t offset);
  bool is_intact(std::span<const uint8_t, page_bytes> content, int64_t offset) const;
  bool is_unwritten(int64_t offset) const { return !is_wal_ && offset / page_bytes >= owner_.committed_pages; }
  int write_bytes(const uint8_t* bytes, int size, int64_t offset);
  int check(int code, const char* action);

  file_system& owner_;
  const sqlite3_io_methods& base_;
  sqlite3_file* file_;
  const char* path_;
  bool is_wal_;
  bool has_mapped_index_ = false;
  /// The pages in the WAL since its last sync, by offset. The kernel may fail to write one and evict it, and a read would then
  /// return an older frame with a valid checksum.
  std::unordered_map<int64_t, page_seal> unsynced_;
};

} // namespace synod::sqlite
