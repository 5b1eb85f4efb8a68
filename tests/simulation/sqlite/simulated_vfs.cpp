#include "simulation/sqlite/simulated_vfs.hpp"

#include "synod/actors/role/disk_errors.hpp"
#include "synod/apps/simulation/hosts/mounted_directory.hpp"
#include "synod/apps/simulation/hosts/simulated_database.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"
#include "synod/apps/sqlite/database.hpp"
#include "synod/apps/sqlite/mark_table.hpp"

#include <sqlite3.h>

#include <deque>
#include <map>

namespace synod::simulation {

namespace {

namespace fs = std::filesystem;

sqlite3_vfs* real_vfs = nullptr;
std::string synced_name; // during a sync

/// The memory and the locks that all connections to one WAL share.
struct wal_index {
  std::deque<std::vector<char>> regions;
  std::array<int, SQLITE_SHM_NLOCK> locks{}; // the number of readers, or -1 for an exclusive lock
};

// By the path of the database.
std::map<fs::path, std::weak_ptr<wal_index>> indexes;
std::map<fs::path, std::weak_ptr<int>> shared_locks;

template <class Shared>
std::shared_ptr<Shared> share(std::map<fs::path, std::weak_ptr<Shared>>& all, const fs::path& database) {
  std::erase_if(all, [](auto& entry) { return entry.second.expired(); });
  auto found = all[database].lock();
  if (!found)
    all[database] = found = std::make_shared<Shared>();
  return found;
}

struct simulated_file {
  std::shared_ptr<mounted_directory> mount;
  std::unique_ptr<disk::file> content;
  fs::path path;
  bool has_new_name;
  std::shared_ptr<int> shared_lock{};
  std::shared_ptr<wal_index> index{};
  std::array<int, SQLITE_SHM_NLOCK> own_index_locks{}; // 1 for a shared lock, -1 for an exclusive one

  int result_of(const caf::error& failure, int code) const {
    mount->has_failed |= static_cast<bool>(failure);
    return failure ? code : SQLITE_OK;
  }

  int read(void* bytes, size_t size, size_t offset) const {
    const std::span all{static_cast<std::byte*>(bytes), size};
    auto present = all.first(std::min(size, content->size() - std::min(offset, content->size())));
    std::ranges::fill(all, std::byte{0});
    auto code = present.empty() ? SQLITE_OK : result_of(content->read(offset, present), SQLITE_IOERR_CORRUPTFS);
    return code == SQLITE_OK && present.size() < size ? SQLITE_IOERR_SHORT_READ : code;
  }

  int write(const void* bytes, size_t size, size_t offset) const {
    const std::span part{static_cast<const std::byte*>(bytes), size};
    auto failure = content->write(offset, {&part, 1});
    return result_of(failure, is_disk_full(failure) ? SQLITE_FULL : SQLITE_IOERR_WRITE);
  }

  int sync() {
    synced_name = path.filename();
    auto code = result_of(content->sync(), SQLITE_IOERR_FSYNC);
    synced_name.clear();
    if (code == SQLITE_OK && std::exchange(has_new_name, false))
      std::ignore = mount->sync_directory(mount->real_path());
    return code;
  }

  /// Only a closing connection asks for an exclusive lock while others exist.
  int set_lock(int level) {
    shared_lock = level == SQLITE_LOCK_NONE ? nullptr : share(shared_locks, path);
    return level == SQLITE_LOCK_EXCLUSIVE && shared_lock.use_count() > 1 ? SQLITE_BUSY : SQLITE_OK;
  }

  int map_index(size_t region, size_t size, bool extends, volatile void** mapped) {
    if (!index)
      index = share(indexes, path);
    while (extends && index->regions.size() <= region)
      index->regions.emplace_back(size);
    *mapped = region < index->regions.size() ? index->regions[region].data() : nullptr;
    return SQLITE_OK;
  }

  int lock_index(size_t first, size_t count, int flags) {
    auto wanted = (flags & SQLITE_SHM_UNLOCK) != 0 ? 0 : (flags & SQLITE_SHM_SHARED) != 0 ? 1 : -1;
    for (auto i = first; i < first + count; ++i)
      if (auto others = index->locks.at(i) - own_index_locks.at(i); (wanted == 1 && others < 0) || (wanted == -1 && others != 0))
        return SQLITE_BUSY;
    for (auto i = first; i < first + count; ++i)
      index->locks.at(i) += wanted - std::exchange(own_index_locks.at(i), wanted);
    return SQLITE_OK;
  }

  int unmap_index() {
    if (index)
      lock_index(0, SQLITE_SHM_NLOCK, SQLITE_SHM_UNLOCK);
    index.reset();
    return SQLITE_OK;
  }
};

struct file_handle : sqlite3_file {
  simulated_file* file;
};

simulated_file& file_of(sqlite3_file* handle) {
  return *static_cast<file_handle*>(handle)->file;
}

const sqlite3_io_methods simulated_methods{
  .iVersion = 2,
  .xClose = [](sqlite3_file* self) { return delete &file_of(self), SQLITE_OK; },
  .xRead = [](sqlite3_file* self, void* bytes, int size,
              sqlite3_int64 offset) { return file_of(self).read(bytes, size, offset); },
  .xWrite = [](sqlite3_file* self, const void* bytes, int size,
               sqlite3_int64 offset) { return file_of(self).write(bytes, size, offset); },
  .xTruncate =
    [](sqlite3_file* self, sqlite3_int64 size) {
      return file_of(self).result_of(file_of(self).content->truncate(size), SQLITE_IOERR_TRUNCATE);
    },
  .xSync = [](sqlite3_file* self, int) { return file_of(self).sync(); },
  .xFileSize = [](sqlite3_file* self,
                  sqlite3_int64* size) { return *size = static_cast<sqlite3_int64>(file_of(self).content->size()), SQLITE_OK; },
  .xLock = [](sqlite3_file* self, int level) { return file_of(self).set_lock(level); },
  .xUnlock = [](sqlite3_file* self, int level) { return file_of(self).set_lock(level); },
  .xCheckReservedLock = [](sqlite3_file*, int* is_reserved) { return *is_reserved = 0, SQLITE_OK; },
  .xFileControl =
    [](sqlite3_file*, int request, void* result) {
      return request == SQLITE_FCNTL_LAST_ERRNO ? *static_cast<int*>(result) = EIO, SQLITE_OK : SQLITE_NOTFOUND;
    },
  .xSectorSize = [](sqlite3_file*) { return int{disk::block_bytes}; },
  .xDeviceCharacteristics = [](sqlite3_file*) { return SQLITE_IOCAP_POWERSAFE_OVERWRITE; },
  .xShmMap = [](sqlite3_file* self, int region, int size, int extends,
                volatile void** index) { return file_of(self).map_index(region, size, extends != 0, index); },
  .xShmLock = [](sqlite3_file* self, int first, int count, int flags) { return file_of(self).lock_index(first, count, flags); },
  .xShmBarrier = [](sqlite3_file*) {},
  .xShmUnmap = [](sqlite3_file* self, int) { return file_of(self).unmap_index(); },
  .xFetch = nullptr,
  .xUnfetch = nullptr};

int open_file(sqlite3_vfs*, const char* name, sqlite3_file* handle, int flags, int* granted) {
  constexpr int stored_kinds = SQLITE_OPEN_MAIN_DB | SQLITE_OPEN_MAIN_JOURNAL | SQLITE_OPEN_WAL;
  auto mount = (flags & stored_kinds) != 0 ? mounted_directory::of(name) : nullptr;
  if (!mount)
    return real_vfs->xOpen(real_vfs, name, handle, flags, granted);
  handle->pMethods = nullptr;
  auto content = mount->open(name);
  if (!content && is_missing_file(content.error()) && (flags & SQLITE_OPEN_CREATE) != 0) {
    content = mount->create(name);
    if ((flags & SQLITE_OPEN_WAL) != 0) // Readers of a replaced database keep their own index.
      indexes.erase(sqlite3_filename_database(name));
  }
  if (!content) {
    mount->has_failed = true;
    errno = is_unreadable(content.error()) ? EIO : ENOENT;
    return SQLITE_CANTOPEN;
  }
  static_cast<file_handle*>(handle)->file =
    new simulated_file{mount, std::move(*content), name, (flags & SQLITE_OPEN_MAIN_DB) == 0};
  handle->pMethods = &simulated_methods;
  if (granted)
    *granted = flags;
  return SQLITE_OK;
}

int delete_file(sqlite3_vfs*, const char* name, int syncs_directory) {
  auto mount = mounted_directory::of(name);
  if (!mount)
    return real_vfs->xDelete(real_vfs, name, syncs_directory);
  auto failure = mount->remove(name);
  if (!failure && syncs_directory != 0)
    failure = mount->sync_directory(mount->real_path());
  if (is_missing_file(failure))
    return SQLITE_IOERR_DELETE_NOENT;
  mount->has_failed |= static_cast<bool>(failure);
  return failure ? SQLITE_IOERR_DELETE : SQLITE_OK;
}

int find_file(sqlite3_vfs*, const char* name, int flags, int* exists) {
  auto mount = mounted_directory::of(name);
  if (!mount)
    return real_vfs->xAccess(real_vfs, name, flags, exists);
  auto content = mount->open(name);
  *exists = int{content && (*content)->size() > 0};
  return SQLITE_OK;
}

/// Opens a copy, because opening changes files.
std::optional<std::string> mark_in(disk& files, const fs::path& directory) try {
  const simulated_disk::inspection by_check;
  simulated_disk::image image;
  for (auto* suffix : {"", "-wal"}) {
    auto path = directory / (std::string{sqlite::database::file_name} + suffix);
    if (auto file = files.open(path); file && (*file)->read(0, image[path] = std::vector<std::byte>((*file)->size())))
      return std::nullopt;
  }
  simulated_disk copy{0, 0};
  copy.put_back(image);
  auto view = copy.plug();
  auto mount = mounted_directory::mount("/synod-sim-copy", *view, directory);
  return sqlite::stored_mark(sqlite::connection{mount->real_path() / sqlite::database::file_name, SQLITE_OPEN_READWRITE});
} catch (const sqlite::native_error&) {
  return std::nullopt;
}

} // namespace

bool is_syncing_database() {
  return synced_name == sqlite::database::file_name;
}

void run_sqlite_on_simulated_disks() {
  real_vfs = sqlite3_vfs_find(nullptr);
  static auto simulated = *real_vfs;
  simulated.zName = "simulated";
  simulated.xOpen = open_file;
  simulated.xDelete = delete_file;
  simulated.xAccess = find_file;
  sqlite3_vfs_register(&simulated, 1);
  simulated_database::mark_in_own_files = mark_in;
}

} // namespace synod::simulation
