#include "synod/apps/sqlite/file_system.hpp"

#include <spdlog/fmt/fmt.h>

#include <array>
#include <new>

namespace synod::sqlite {

/// Follows the default VFS's own data in each `sqlite3_file`, and replaces its table of functions.
struct file_system::open_file : sqlite3_io_methods {
  const sqlite3_io_methods* base;
  file_system* owner;
  std::array<char, 520> temporary_path; // SQLite needs it until the file is closed, and with two final zeros.
};

file_system::file_system(std::filesystem::path directory)
  : sqlite3_vfs{}, directory_{std::move(directory)}, name_{fmt::format("synod-{}", fmt::ptr(this))} {
  if (!base_)
    throw std::bad_alloc{};
  static_cast<sqlite3_vfs&>(*this) = *base_;
  szOsFile += static_cast<int>(sizeof(open_file));
  zName = name();
  xOpen = open;
  xCurrentTimeInt64 = current_time;
  sqlite3_vfs_register(this, 0);
}

file_system::~file_system() {
  sqlite3_vfs_unregister(this);
}

int file_system::open(sqlite3_vfs* self, const char* path, sqlite3_file* file, int flags, int* granted) try {
  auto& owner = static_cast<file_system&>(*self);
  auto& added = *new (reinterpret_cast<char*>(file) + owner.base_->szOsFile) open_file{};
  if (!path) {
    uint64_t number = 0;
    sqlite3_randomness(sizeof number, &number);
    auto& to = added.temporary_path;
    if (fmt::format_to_n(to.data(), to.size(), "{}/temporary-{:x}", owner.directory_.c_str(), number).size + 2 <= to.size())
      path = to.data();
  }
  auto code = owner.base_->xOpen(owner.base_, path, file, flags, granted);
  if (!file->pMethods)
    return code;
  static_cast<sqlite3_io_methods&>(added) = *file->pMethods;
  added.base = std::exchange(file->pMethods, &added);
  added.owner = &owner;
  added.xRead = read;
  added.xWrite = write;
  return code;
} catch (const std::bad_alloc&) {
  return SQLITE_NOMEM;
}

int file_system::read(sqlite3_file* file, void* bytes, int size, sqlite3_int64 offset) {
  auto& added = static_cast<const open_file&>(*file->pMethods);
  added.owner->on_read();
  return added.base->xRead(file, bytes, size, offset);
}

int file_system::write(sqlite3_file* file, const void* bytes, int size, sqlite3_int64 offset) {
  auto& added = static_cast<const open_file&>(*file->pMethods);
  auto code = added.base->xWrite(file, bytes, size, offset);
  ++added.owner->writes_;
  added.owner->has_failed_write |= code != SQLITE_OK;
  return code;
}

int file_system::current_time(sqlite3_vfs* self, sqlite3_int64* julian_ms) {
  constexpr int64_t start_of_1970 = 210'866'760'000'000;
  *julian_ms = start_of_1970 + static_cast<file_system&>(*self).now_ms;
  return SQLITE_OK;
}

} // namespace synod::sqlite
