// The `disk` interface on the local file system.
#pragma once

#include "synod/actors/node/storage/local_file.hpp"
#include "synod/actors/transport/loop_scheduler.hpp"

#include <array>
#include <condition_variable>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>

namespace synod {

/// Runs disk jobs on one thread for each lane, in order. The threads run from construction until `finish`.
///
/// An append uses the event loop's io_uring (disk_ring.hpp) if it is called on the loop's thread while the durable lane is idle.
/// Other appends, and those that the ring cannot write, run on the lane's thread.
class local_disk : public disk {
public:
  /// Starts all threads at once, so that a lack of threads fails the node's start, with `std::system_error`. `loop` must outlive
  /// the disk. Without a loop, io_uring is not used.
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
  uint64_t used_bytes(const std::filesystem::path& directory) override;
  void submit(lane where, std::function<caf::error()> work, completion done) override;
  void append(records appended, completion done) override;

  /// Waits for all submitted jobs; no job may be submitted afterwards. Call it from one thread, after all roles have stopped.
  /// Neither this function nor the destructor may run on the loop's thread, because they may wait for the loop.
  void finish();

private:
  struct job {
    std::function<caf::error()> work;
    completion done;
  };

  /// The thread and the job queue of one lane.
  struct worker {
    std::mutex mutex;
    std::condition_variable wake;
    std::deque<job> jobs;
    bool is_sleeping = false;
    bool is_stopping = false;
    bool is_paused = false; // while the ring writes
    std::thread thread;

    void run();
    bool try_pause();
    void resume(std::optional<job> first = std::nullopt);
  };

  bool write_in_ring(const records& appended, const completion& done);
  void on_written(int failure, const records& appended, const completion& done);

  std::array<worker, lane_count> workers_;
  loop_scheduler* loop_;
  bool has_ring_ = true; // false once io_uring has proved unusable
  std::unique_ptr<staging_buffer> staged_ = std::make_unique_for_overwrite<staging_buffer>(); // for the ring's write
};

} // namespace synod
