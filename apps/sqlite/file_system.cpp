#include "synod/apps/sqlite/file_system.hpp"

#include "synod/apps/sqlite/checked_file.hpp"

#include <spdlog/fmt/fmt.h>

#include <array>
#include <cerrno>
#include <new>
#include <system_error>
#include <utility>

namespace synod::sqlite {

/// Follows the default VFS's own data in each `sqlite3_file`, and replaces its table of functions.
struct file_system::open_file : sqlite3_io_methods {
  const sqlite3_io_methods* base;
  file_system* owner;
  checked_file* checked;                // owned; null for a temporary file or a journal
  std::array<char, 520> temporary_path; // SQLite needs it until the file is closed, and with two final zeros.

  static const open_file& of(sqlite3_file* file) { return static_cast<const open_file&>(*file->pMethods); }

  static int close(sqlite3_file* file) {
    delete of(file).checked;
    return of(file).base->xClose(file);
  }

  static int read(sqlite3_file* file, void* bytes, int size, sqlite3_int64 offset) {
    auto& self = of(file);
    self.owner->on_read();
    auto code = self.checked ? self.checked->read(static_cast<uint8_t*>(bytes), size, offset) //
                             : self.base->xRead(file, bytes, size, offset);
    return code == SQLITE_IOERR_CORRUPTFS ? SQLITE_IOERR_READ : code; // SQLite would report EIO as a damaged database.
  }

  static int write(sqlite3_file* file, const void* bytes, int size, sqlite3_int64 offset) try {
    auto& self = of(file);
    auto code = self.checked ? self.checked->write(static_cast<const uint8_t*>(bytes), size, offset)
                             : self.base->xWrite(file, bytes, size, offset);
    ++self.owner->writes_;
    self.owner->has_failed_write |= code != SQLITE_OK;
    return code;
  } catch (const std::bad_alloc&) {
    return SQLITE_IOERR_NOMEM;
  }

  int check(sqlite3_file* file, const char* path, bool is_wal) {
    checked = new checked_file{*owner, *base, file, path, is_wal};
    xSync = [](sqlite3_file* self, int flags) { return of(self).checked->sync(flags); };
    xTruncate = [](sqlite3_file* self, sqlite3_int64 size) { return of(self).checked->truncate(size); };
    xShmMap = [](sqlite3_file* self, int region, int size, int extends, volatile void** index) {
      return of(self).checked->map_index(region, size, extends, index);
    };
    iVersion = 2; // A later one would allow reads through mmap.
    return checked->open();
  }
};

file_system::file_system(std::filesystem::path directory, fault_handler on_fault, bool is_writer)
  : sqlite3_vfs{},
    directory_{std::move(directory)},
    name_{fmt::format("synod-{}", fmt::ptr(this))},
    on_fault_{std::move(on_fault)},
    is_writer_{is_writer} {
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

// SQLite closes a file with `pMethods` even after an error.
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
  auto is_wal = (flags & SQLITE_OPEN_WAL) != 0, is_checked = is_wal || (flags & SQLITE_OPEN_MAIN_DB) != 0;
  if (code != SQLITE_OK && is_checked)
    owner.on_failed_open(path, owner.base_->xGetLastError(owner.base_, 0, nullptr));
  if (!file->pMethods)
    return code;
  static_cast<sqlite3_io_methods&>(added) = *file->pMethods;
  added.base = std::exchange(file->pMethods, &added);
  added.owner = &owner;
  added.xClose = open_file::close;
  added.xRead = open_file::read;
  added.xWrite = open_file::write;
  return code == SQLITE_OK && is_checked ? added.check(file, path, is_wal) : code;
} catch (const std::bad_alloc&) {
  return SQLITE_NOMEM;
}

// Opening reads the file's metadata. Other causes, such as a lack of descriptors, are no faults of the disk.
void file_system::on_failed_open(const char* path, int number) {
  if (number == EIO)
    report(path, "cannot open: " + std::generic_category().message(number), {.text = {}, .is_unreadable = true});
}

void file_system::report(const std::filesystem::path& file, const std::string& problem, storage_failure kind) {
  kind.text = fmt::format("SQLite: {}: {}", file.filename().string(), problem);
  if (!std::exchange(has_fault_, true) && on_fault_)
    on_fault_(std::move(kind));
}

int file_system::current_time(sqlite3_vfs* self, sqlite3_int64* julian_ms) {
  constexpr int64_t start_of_1970 = 210'866'760'000'000;
  *julian_ms = start_of_1970 + static_cast<file_system&>(*self).now_ms;
  return SQLITE_OK;
}

} // namespace synod::sqlite
