#include "synod/actors/node/storage/local_disk.hpp"

#include "synod/actors/node/storage/local_file.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/records/overwritten_file.hpp"
#include "synod/messages/roles.hpp"

#include <fcntl.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

namespace synod {

namespace fs = std::filesystem;

namespace {

/// Otherwise btrfs needs free space for each overwrite. The attribute works only for an empty file, and other file systems refuse
/// it. It also disables the checksums of btrfs, but these files have their own.
void disable_copy_on_write(int descriptor) {
  int flags = 0;
  if (::ioctl(descriptor, FS_IOC_GETFLAGS, &flags) != 0)
    return;
  flags |= FS_NOCOW_FL;
  ::ioctl(descriptor, FS_IOC_SETFLAGS, &flags);
}

} // namespace

// -- primitives ---------------------------------------------------------------

caf::expected<std::vector<std::string>> local_disk::list(const fs::path& directory) {
  std::error_code failure;
  std::vector<std::string> names;
  for (fs::directory_iterator i{directory, failure}, end; !failure && i != end; i.increment(failure))
    names.push_back(i->path().filename().string());
  if (failure)
    return file_problem(directory, "cannot read", failure.value());
  return names;
}

caf::error local_disk::make_directory(const fs::path& directory) {
  struct stat info{};
  if (::stat(directory.c_str(), &info) == 0)
    return S_ISDIR(info.st_mode) ? sync_directory(directory) : runtime_failure(directory.string() + ": is not a directory");
  auto parent = directory.parent_path();
  if (parent.empty())
    parent = ".";
  if (directory.filename().empty() || directory.filename() == ".") // The parent path of "DIR/" is "DIR".
    return make_directory(parent);
  // An operator may give only the last directory to the node's user, so the others are not private.
  std::vector<fs::path> missing;
  std::error_code unknown;
  for (auto above = parent; !above.empty() && !fs::exists(above, unknown) && above != above.root_path();
       above = above.parent_path())
    missing.insert(missing.begin(), above);
  for (auto& above : missing) {
    if (::mkdir(above.c_str(), 0755) != 0 && errno != EEXIST)
      return file_problem(above, "cannot create");
    if (auto failure = sync_directory(above.has_parent_path() ? above.parent_path() : "."))
      return failure;
  }
  if (::mkdir(directory.c_str(), 0700) != 0 && errno != EEXIST)
    return file_problem(directory, "cannot create");
  return sync_directory(parent);
}

caf::expected<std::unique_ptr<disk::file>> local_disk::open(const fs::path& path) {
  auto number = ::open(path.c_str(), O_RDWR | O_CLOEXEC);
  auto read_only = number < 0 && (errno == EACCES || errno == EROFS) ? errno : 0;
  if (read_only != 0) // Read access is enough for tools such as verify.
    number = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (number < 0)
    return file_problem(path, "cannot open");
  struct stat info{};
  if (::fstat(number, &info) != 0) {
    auto failure = file_problem(path, "cannot stat");
    ::close(number);
    return failure;
  }
  return std::unique_ptr<file>{new local_file{number, path, static_cast<size_t>(info.st_size), read_only}};
}

caf::expected<std::unique_ptr<disk::file>> local_disk::open_to_append(const fs::path& path) {
  auto opened = open(path);
  if (opened)
    static_cast<local_file&>(**opened).write_in_order();
  return opened;
}

caf::expected<std::unique_ptr<disk::file>> local_disk::create(const fs::path& path) {
  auto number = ::open(path.c_str(), O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  if (number < 0)
    return file_problem(path, "cannot create");
  if (path.stem().extension() == overwritten_kind)
    disable_copy_on_write(number);
  auto made = std::make_unique<local_file>(number, path, 0);
  made->write_in_order();
  return std::unique_ptr<file>{std::move(made)};
}

caf::error local_disk::rename(const fs::path& from, const fs::path& to) {
  return ::rename(from.c_str(), to.c_str()) == 0 ? caf::error{} : file_problem(from, "cannot rename");
}

caf::error local_disk::remove(const fs::path& path) {
  std::error_code failure{::unlink(path.c_str()) == 0 ? 0 : errno, std::generic_category()};
  if (failure == std::errc::is_a_directory)
    fs::remove_all(path, failure);
  return failure ? file_problem(path, "cannot remove", failure.value()) : caf::error{};
}

caf::error local_disk::sync_directory(const fs::path& directory) {
  auto number = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (number < 0)
    return file_problem(directory, "cannot open");
  auto failure = ::fsync(number) == 0 ? caf::error{} : file_problem(directory, "cannot sync");
  ::close(number);
  return failure;
}

caf::expected<uint64_t> local_disk::free_bytes(const fs::path& directory) {
  struct statvfs found{};
  if (::statvfs(directory.c_str(), &found) != 0)
    return file_problem(directory, "cannot determine free disk space");
  if (found.f_files > 0 && found.f_favail == 0) // Out of inodes. Some file systems report no inode count.
    return uint64_t{0};
  return uint64_t{found.f_bavail} * found.f_frsize;
}

/// Opens no file, because closing it again would release the locks that a database in this process has on it.
uint64_t local_disk::used_bytes(const fs::path& directory) {
  uint64_t sum = 0;
  std::error_code failure, unknown_size;
  for (fs::recursive_directory_iterator i{directory, failure}, end; !failure && i != end; i.increment(failure))
    if (auto bytes = i->file_size(unknown_size); !unknown_size)
      sum += bytes;
  return sum;
}

// -- threads ------------------------------------------------------------------

local_disk::local_disk(loop_scheduler* loop) : loop_{loop} {
  try {
    for (auto& worker : workers_)
      worker.thread = std::thread{[&worker] { worker.run(); }};
  } catch (...) {
    finish();
    throw;
  }
}

local_disk::~local_disk() {
  finish();
}

void local_disk::submit(lane where, std::function<caf::error()> work, completion done) {
  auto& worker = workers_[static_cast<size_t>(where)];
  bool wakes = false;
  {
    std::lock_guard guard{worker.mutex};
    worker.jobs.push_back({std::move(work), std::move(done)});
    wakes = std::exchange(worker.is_sleeping, false);
  }
  if (wakes)
    worker.wake.notify_one();
}

void local_disk::worker::run() {
  std::unique_lock guard{mutex};
  for (;;) {
    if (jobs.empty() || is_paused) {
      if (is_stopping && !is_paused)
        return;
      is_sleeping = true;
      wake.wait(guard, [this] { return !is_sleeping; });
      continue;
    }
    auto next = std::move(jobs.front());
    jobs.pop_front();
    guard.unlock();
    auto failure = next.work();
    next.done.notify(std::move(failure));
    next = {};
    guard.lock();
  }
}

void local_disk::finish() {
  for (auto& worker : workers_) {
    {
      std::lock_guard guard{worker.mutex};
      worker.is_stopping = true;
      worker.is_sleeping = false;
    }
    worker.wake.notify_one();
    if (worker.thread.joinable())
      worker.thread.join();
  }
}

// -- the ring -----------------------------------------------------------------

void local_disk::append(records appended, completion done) {
  if (!write_in_ring(appended, done))
    disk::append(std::move(appended), std::move(done));
}

bool local_disk::write_in_ring(const records& appended, const completion& done) {
  auto& lane = workers_[static_cast<size_t>(lane::durable)];
  if (!loop_ || !loop_->in_loop() || !has_ring_ || !lane.try_pause())
    return false;
  auto laid = appended.to->has_failed() ? std::nullopt : static_cast<local_file&>(*appended.to).lay_out(appended, staged_->bytes);
  auto written = [this, appended, done](int failure) { on_written(failure, appended, done); };
  if (laid && loop_->ring().write(laid->descriptor, laid->offset, laid->content, std::move(written)))
    return true;
  if (laid && std::exchange(has_ring_, false) && !loop_->ring().problem())
    loop_->warn("io_uring refused a write: from now on a thread writes the acceptor's log");
  lane.resume();
  return false;
}

void local_disk::on_written(int failure, const records& appended, const completion& done) {
  auto& lane = workers_[static_cast<size_t>(lane::durable)];
  has_ring_ = failure != EINVAL && failure != EOPNOTSUPP;
  if (disk_ring::is_ring_error(failure))
    return lane.resume(job{[appended] { return appended.append(); }, done});
  auto outcome = appended.to->appended(
    failure == 0 ? caf::error{} : static_cast<local_file&>(*appended.to).cannot_write(appended.offset, failure));
  done.notify(std::move(outcome));
  lane.resume(); // Resume only now, so that completions arrive in order.
}

/// Pauses an idle worker until `resume`, so that later jobs cannot overtake the ring's write. Returns false if it is not idle.
bool local_disk::worker::try_pause() {
  std::lock_guard guard{mutex};
  if (!is_sleeping || !jobs.empty() || is_paused)
    return false;
  is_paused = true;
  return true;
}

void local_disk::worker::resume(std::optional<job> first) {
  std::lock_guard guard{mutex}; // Also held while notifying: the disk may be destroyed as soon as the thread exits.
  is_paused = false;
  if (first)
    jobs.push_front(std::move(*first));
  if (jobs.empty() && !is_stopping)
    return;
  is_sleeping = false;
  wake.notify_one();
}

} // namespace synod
