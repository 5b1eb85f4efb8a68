#include "synod/actors/node/storage/local_disk.hpp"

#include "synod/actors/node/storage/local_file.hpp"
#include "synod/messages/roles.hpp"

#include <caf/sec.hpp>

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

namespace synod {

namespace fs = std::filesystem;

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
  struct stat info {};
  if (::stat(directory.c_str(), &info) == 0)
    return S_ISDIR(info.st_mode) ? sync_directory(directory)
                                 : caf::make_error(caf::sec::runtime_error, directory.string() + ": is not a directory");
  auto above = directory.parent_path();
  if (above.empty())
    above = ".";
  if (directory.filename().empty() || directory.filename() == ".") // "DIR/" is what is above it.
    return make_directory(above);
  std::error_code unknown;
  if (!fs::exists(above, unknown)) // What is there is synced below.
    if (auto failure = make_directory(above))
      return failure;
  if (::mkdir(directory.c_str(), 0755) != 0 && errno != EEXIST)
    return file_problem(directory, "cannot create");
  return sync_directory(above);
}

caf::expected<std::unique_ptr<disk::file>> local_disk::open(const fs::path& path) {
  auto number = ::open(path.c_str(), O_RDWR | O_CLOEXEC);
  auto read_only = number < 0 && (errno == EACCES || errno == EROFS) ? errno : 0;
  if (read_only != 0) // Enough for whoever only looks.
    number = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (number < 0)
    return file_problem(path, "cannot open");
  struct stat info {};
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
  auto made = std::make_unique<local_file>(number, path, 0);
  made->write_in_order();
  return std::unique_ptr<file>{std::move(made)};
}

caf::error local_disk::rename(const fs::path& from, const fs::path& to) {
  return ::rename(from.c_str(), to.c_str()) == 0 ? caf::error{} : file_problem(from, "cannot rename");
}

caf::error local_disk::remove(const fs::path& path) {
  return ::unlink(path.c_str()) == 0 ? caf::error{} : file_problem(path, "cannot remove");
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
  struct statvfs found {};
  if (::statvfs(directory.c_str(), &found) != 0)
    return file_problem(directory, "cannot determine free disk space");
  if (found.f_files > 0 && found.f_favail == 0) // Some file systems count no files.
    return uint64_t{0};
  return uint64_t{found.f_bavail} * found.f_frsize;
}

// -- threads ------------------------------------------------------------------

local_disk::local_disk(loop_scheduler* loop) : loop_{loop} {
  try {
    for (auto& each : workers_)
      each.thread = std::thread{[&each] { each.run(); }};
  } catch (...) {
    finish();
    throw;
  }
}

local_disk::~local_disk() {
  finish();
}

void local_disk::submit(lane where, std::function<caf::error()> work, completion done) {
  auto& x = workers_[static_cast<size_t>(where)];
  bool wakes = false;
  {
    std::lock_guard guard{x.mutex};
    x.jobs.push_back({std::move(work), std::move(done)});
    wakes = std::exchange(x.sleeps, false);
  }
  if (wakes)
    x.wake.notify_one();
}

void local_disk::worker::run() {
  std::unique_lock guard{mutex};
  for (;;) {
    if (jobs.empty() || stands_back) {
      if (ends && !stands_back)
        return;
      sleeps = true;
      wake.wait(guard, [this] { return !sleeps; });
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
  for (auto& each : workers_) {
    {
      std::lock_guard guard{each.mutex};
      each.ends = true;
      each.sleeps = false;
    }
    each.wake.notify_one();
    if (each.thread.joinable())
      each.thread.join();
  }
}

// -- the ring -----------------------------------------------------------------

void local_disk::append(records x, completion done) {
  if (!write_in_ring(x, done))
    disk::append(std::move(x), std::move(done));
}

bool local_disk::write_in_ring(const records& x, const completion& done) {
  auto& lane = workers_[static_cast<size_t>(lane::durable)];
  if (!loop_ || !loop_->in_loop() || !has_ring_ || !lane.stand_back())
    return false;
  auto laid = x.to->has_failed() ? std::nullopt : static_cast<local_file&>(*x.to).lay_out(x, staged_->bytes);
  auto written = [this, x, done](int failure) { on_written(failure, x, done); };
  if (laid && loop_->ring().write(laid->descriptor, laid->offset, laid->content, std::move(written)))
    return true;
  if (laid && std::exchange(has_ring_, false) && loop_->ring().problem().empty())
    loop_->warn("io_uring rejected a write: from now on a thread writes the acceptor's log");
  lane.go_on();
  return false;
}

void local_disk::on_written(int failure, const records& x, const completion& done) {
  auto& lane = workers_[static_cast<size_t>(lane::durable)];
  has_ring_ = failure != EINVAL && failure != EOPNOTSUPP;
  if (disk_ring::is_own(failure))
    return lane.go_on(job{[x] { return x.append(); }, done});
  auto outcome = x.to->appended(failure == 0 ? caf::error{} : static_cast<local_file&>(*x.to).cannot_write(x.offset, failure));
  done.notify(std::move(outcome));
  lane.go_on(); // Behind that: it tells of what comes next.
}

/// If it has nothing to do: it begins nothing until it may go on.
bool local_disk::worker::stand_back() {
  std::lock_guard guard{mutex};
  if (!sleeps || !jobs.empty() || stands_back)
    return false;
  stands_back = true;
  return true;
}

void local_disk::worker::go_on(std::optional<job> first) {
  std::lock_guard guard{mutex}; // To the end: the disk may go as soon as the thread has ended.
  stands_back = false;
  if (first)
    jobs.push_front(std::move(*first));
  if (jobs.empty() && !ends)
    return;
  sleeps = false;
  wake.notify_one();
}

} // namespace synod
