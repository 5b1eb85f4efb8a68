// SQLite's access to files and to the time.
#pragma once

#include "synod/actors/role/machine/machine_storage.hpp"

#include <sqlite3.h>

#include <filesystem>
#include <functional>
#include <string>

namespace synod::sqlite {

/// A VFS for one connection, which must not outlive it. Differs from the default one in these ways:
///
/// - `'now'` is log time, also in the default of a column.
/// - Temporary files lie in the database's directory, because a container may have no other writable one.
/// - Writes are counted, and failed ones are noted. SQLITE_FULL alone may also mean that an AUTOINCREMENT has run out.
/// - Reads are reported, so that they can be interrupted.
/// - The database and its WAL are `checked_file`s.
class file_system : private sqlite3_vfs {
public:
  /// Gets the first *fault* of the database or its WAL: a wrong checksum, or a failed read, write or sync. A write to a full disk
  /// is no fault. SQLite ignores some faults, and reports others as damage, so its own errors prove nothing. Must not throw.
  using fault_handler = std::function<void(storage_failure)>;

  /// `is_writer` is for the one connection that writes commits.
  explicit file_system(std::filesystem::path directory, fault_handler on_fault = {}, bool is_writer = false);
  ~file_system();
  file_system(const file_system&) = delete;
  file_system& operator=(const file_system&) = delete;

  const char* name() const { return name_.c_str(); }
  const std::filesystem::path& directory() const { return directory_; }
  uint64_t writes() const { return writes_; }
  bool has_checksums() const { return has_checksums_; }

  int64_t now_ms = 0; ///< since 1970
  /// The size of the database at the start of the open write transaction. If SQLite moves a later page, it reads the old place,
  /// which it may never have written.
  int64_t committed_pages = INT64_MAX;
  bool has_read_unwritten_page = false;
  bool has_failed_write = false;
  std::function<void()> on_read = [] {}; ///< must not throw

private:
  friend class checked_file;
  struct open_file;

  static int open(sqlite3_vfs* self, const char* path, sqlite3_file* file, int flags, int* granted);
  static int current_time(sqlite3_vfs* self, sqlite3_int64* julian_ms);
  void on_failed_open(const char* path, int number);
  void report(const std::filesystem::path& file, const std::string& problem, storage_failure kind);

  sqlite3_vfs* base_ = sqlite3_vfs_find(nullptr);
  std::filesystem::path directory_;
  std::string name_;
  fault_handler on_fault_;
  bool is_writer_;
  bool has_fault_ = false;
  bool has_checksums_ = false;
  uint64_t writes_ = 0;
};

} // namespace synod::sqlite
