// The files of this machine.
#pragma once

#include "synod/actors/node/transport/loop_scheduler.hpp"
#include "synod/actors/role/disk.hpp"

#include <array>
#include <condition_variable>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>

namespace synod {

/// A real disk: one thread for each lane, from its start to its end. A thread that has work is not woken for more.
///
/// Records that are appended in the thread of a loop, while the lane has nothing else to do, are written by that loop's ring
/// (disk_ring.hpp), where it takes them, and in the lane's thread otherwise.
class local_disk : public disk {
public:
  /// Throws `std::system_error` where a thread cannot be made: while a node starts, which says so, rather than while it serves.
  /// The loop outlives it; none: no ring.
  explicit local_disk(loop_scheduler* loop = nullptr);
  ~local_disk() override;
  local_disk(const local_disk&) = delete;
  local_disk& operator=(const local_disk&) = delete;

  caf::expected<std::vector<std::string>> list(const std::filesystem::path& directory) override;
  caf::error make_directory(const std::filesystem::path& directory) override;
  caf::expected<std::unique_ptr<file>> open(const std::filesystem::path& path) override;
  caf::expected<std::unique_ptr<file>> open_to_append(const std::filesystem::path& path) override;
  caf::expected<std::unique_ptr<file>> create(const std::filesystem::path& path) override;
  caf::error rename(const std::filesystem::path& from, const std::filesystem::path& to) override;
  caf::error remove(const std::filesystem::path& path) override;
  caf::error sync_directory(const std::filesystem::path& directory) override;
  caf::expected<uint64_t> free_bytes(const std::filesystem::path& directory) override;
  void submit(lane where, std::function<caf::error()> work, completion done) override;
  void append(records x, completion done) override;

  /// Waits until all that was asked for is done; nothing more may be asked for. Called by one thread, when all roles have ended;
  /// not by the loop's, for which it may wait. So is the end of this.
  void finish();

private:
  struct job {
    std::function<caf::error()> work;
    completion done;
  };

  /// A thread and what waits for it.
  struct worker {
    std::mutex mutex;
    std::condition_variable wake;
    std::deque<job> jobs;
    bool sleeps = false;
    bool ends = false;
    bool stands_back = false; // while the ring writes
    std::thread thread;

    void run();
    bool stand_back();
    void go_on(std::optional<job> first = std::nullopt);
  };

  struct alignas(block_bytes) staging {
    std::array<std::byte, 256u << 10> bytes;
  };

  bool write_in_ring(const records& x, const completion& done);
  void on_written(int failure, const records& x, const completion& done);

  std::array<worker, lane_count> workers_;
  loop_scheduler* loop_;
  bool has_ring_ = true;                                                        // until this file system refuses it
  std::unique_ptr<staging> staged_ = std::make_unique_for_overwrite<staging>(); // what the ring writes
};

} // namespace synod
