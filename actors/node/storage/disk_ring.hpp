// Writes that no thread waits for.
#pragma once

#include <liburing.h>

#include <cstddef>
#include <functional>
#include <span>
#include <string>

namespace synod {

/// Has the kernel write and sync (io_uring) while the loop does other things. A thread that does so has to be woken for it, and
/// behind each of its two calls; on a busy machine each of these waits for a processor.
///
/// Measured off and on, on one machine: with it, SETs take 18 % less processor time with one client and 11 % with 50, and half
/// the context switches.
///
/// Of the loop's thread. A host may forbid it, as Docker does: then it takes nothing.
class disk_ring {
public:
  /// 0: all is written, and durable; otherwise an error number.
  using ending = std::function<void(int failure)>;
  /// Such a failure says nothing of the disk: a thread may be able to write it.
  static bool is_own(int failure);

  disk_ring();
  disk_ring(const disk_ring&) = delete;
  disk_ring& operator=(const disk_ring&) = delete;
  ~disk_ring();

  /// Why there is none; empty: there is one.
  const std::string& problem() const { return problem_; }
  /// There is something to read when a write has ended. -1: there is no ring.
  int descriptor() const { return ring_.ring_fd; }
  /// Writes whole blocks to a file that was opened to go around the kernel's cache, and syncs them. Both stay as they are until
  /// `then` is called. False: it did not take them.
  bool write(int file, size_t offset, std::span<const std::byte> blocks, ending then);
  /// Tells of the writes that have ended.
  void reap_completions();
  /// Waits for those that are under way.
  void finish();

  /// How the kernel is asked: to write, and to sync what was written before it says that the write has ended.
  static void prepare(io_uring_sqe& entry, int file, size_t offset, std::span<const std::byte> blocks);

private:
  struct request {
    int file;
    size_t offset;
    std::span<const std::byte> left;
    ending then;
  };

  bool submit(request& x);
  void on_ended(request& x, int result);

  io_uring ring_{};
  std::string problem_;
  bool takes_ = false;
  size_t under_way_ = 0;
};

} // namespace synod
