#include "synod/apps/library/process/tmpfs_pages.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/hosting/system_random.hpp"
#include "synod/actors/role/machine/snapshot_source.hpp"

#include <kj/io.h>
#include <spdlog/fmt/fmt.h>

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <fstream>

namespace synod {

namespace {

constexpr off_t page_file_bytes = 4096;
static_assert(sizeof(operation_page) <= page_file_bytes);

std::filesystem::path path_of_page(const std::filesystem::path& directory, uint64_t token) {
  return directory / fmt::format("synod-page-{:016x}", token);
}

bool is_on_tmpfs(int file) {
  struct statfs found{};
  return ::fstatfs(file, &found) == 0 && found.f_type == TMPFS_MAGIC;
}

/// Returns null after an error, and sets `errno`.
std::shared_ptr<operation_page> map_page(int file, int protection) {
  auto* address = ::mmap(nullptr, page_file_bytes, protection, MAP_SHARED | MAP_POPULATE, file, 0);
  if (address == MAP_FAILED)
    return nullptr;
  std::shared_ptr<operation_page> page{static_cast<operation_page*>(address),
                                       [](void* used) { ::munmap(used, page_file_bytes); }};
  return ::madvise(address, page_file_bytes, MADV_DONTFORK) == 0 ? page : nullptr;
}

/// Allocates the memory at once. On a full tmpfs, the first store would otherwise end the process.
caf::expected<std::shared_ptr<operation_page>> create_page(const std::filesystem::path& path) {
  auto describe = [&](const char* why) { return runtime_failure(path.parent_path().string() + ": " + why); };
  const kj::AutoCloseFd file{::open(path.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600)};
  if (file.get() < 0)
    return describe(std::strerror(errno));
  auto is_usable = is_on_tmpfs(file);
  if (is_usable && ::flock(file, LOCK_EX | LOCK_NB) == 0 && (errno = ::posix_fallocate(file, 0, page_file_bytes)) == 0)
    if (auto page = map_page(file, PROT_READ | PROT_WRITE))
      return page;
  auto problem = describe(is_usable ? std::strerror(errno) : "is not on a tmpfs");
  ::unlink(path.c_str());
  return problem;
}

} // namespace

std::vector<std::filesystem::path> tmpfs_pages::usual_directories() {
  auto* given = std::getenv("RUNTIME_DIRECTORY");
  if (!given || given[0] != '/')
    return {"/dev/shm"};
  return {std::string{given, std::strcspn(given, ":")}, "/dev/shm"};
}

caf::expected<shared_pages::named_page> tmpfs_pages::create(uint64_t place) {
  auto token = system_random() | 1;
  auto page = create_page(path_of_page(directories_[place % directories_.size()], token));
  if (!page && place % directories_.size() != 0)
    page = create_page(path_of_page(directories_.front(), token));
  if (!page)
    return page.error();
  return named_page{token, std::move(*page)};
}

// Every user may create files in /dev/shm, also under the name of a removed page.
std::shared_ptr<const operation_page> tmpfs_pages::find(uint64_t token) {
  for (auto& directory : directories_) {
    const kj::AutoCloseFd file{::open(path_of_page(directory, token).c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)};
    if (struct stat found{}; ::fstat(file, &found) == 0 && S_ISREG(found.st_mode) && found.st_uid == ::geteuid()
                             && found.st_size == page_file_bytes && is_on_tmpfs(file))
      return ::flock(file, LOCK_SH | LOCK_NB) == 0 ? map_page(file, PROT_READ) : nullptr;
  }
  return nullptr;
}

bool tmpfs_pages::exists(uint64_t token) {
  return std::ranges::any_of(directories_,
                             [&](auto& directory) { return ::access(path_of_page(directory, token).c_str(), F_OK) == 0; });
}

uint64_t tmpfs_pages::boot_id() {
  std::string text;
  return std::ifstream{"/proc/sys/kernel/random/boot_id"} >> text ? hash_for_digest(text) | 1 : 0;
}

void tmpfs_pages::remove(uint64_t token) {
  for (auto& directory : directories_)
    ::unlink(path_of_page(directory, token).c_str());
}

} // namespace synod
