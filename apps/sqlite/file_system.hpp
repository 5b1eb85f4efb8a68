// SQLite's access to files and to the time.
#pragma once

#include <sqlite3.h>

#include <filesystem>
#include <functional>
#include <string>

namespace synod::sqlite {

/// A VFS for one connection, which must not outlive it. Differs from the default one in four ways:
///
/// - `'now'` is log time, also in the default of a column.
/// - Temporary files lie in the database's directory, because a container may have no other writable one.
/// - Writes are counted, and failed ones are noted. SQLITE_FULL alone may also mean that an AUTOINCREMENT has run out.
/// - Reads are reported, so that they can be interrupted.
class file_system : private sqlite3_vfs {
public:
  explicit file_system(std::filesystem::path directory);
  ~file_system();
  file_system(const file_system&) = delete;
  file_system& operator=(const file_system&) = delete;

  const char* name() const { return name_.c_str(); }
  const std::filesystem::path& directory() const { return directory_; }
  uint64_t writes() const { return writes_; }

  int64_t now_ms = 0; ///< since 1970
  bool has_failed_write = false;
  std::function<void()> on_read = [] {}; ///< must not throw

private:
  struct open_file;

  static int open(sqlite3_vfs* self, const char* path, sqlite3_file* file, int flags, int* granted);
  static int read(sqlite3_file* file, void* bytes, int size, sqlite3_int64 offset);
  static int write(sqlite3_file* file, const void* bytes, int size, sqlite3_int64 offset);
  static int current_time(sqlite3_vfs* self, sqlite3_int64* julian_ms);

  sqlite3_vfs* base_ = sqlite3_vfs_find(nullptr);
  std::filesystem::path directory_;
  std::string name_;
  uint64_t writes_ = 0;
};

} // namespace synod::sqlite
