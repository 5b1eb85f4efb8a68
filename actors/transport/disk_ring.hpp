// Asynchronous durable writes with io_uring.
#pragma once

#include <liburing.h>

#include <cstddef>
#include <functional>
#include <optional>
#include <span>
#include <string>

namespace synod {

/// Lets the kernel write and sync while the event loop continues. A disk thread would have to wake three times: for the job,
/// after the write and after the sync. On a busy machine, each wake-up waits for a CPU.
///
/// Measured on one machine: with the ring, SETs take 18 % less CPU time with one client and 11 % less with 50, and half the
/// context switches.
///
/// Use it only on the loop's thread. If the host forbids io_uring, as Docker does, `write` always returns false.
class disk_ring {
public:
  /// Receives 0 if all bytes are written and durable, otherwise an errno value.
  using write_handler = std::function<void(int failure)>;
  /// Returns whether the error concerns io_uring instead of the disk, so that a thread should retry the write.
  static bool is_ring_error(int failure);

  disk_ring();
  disk_ring(const disk_ring&) = delete;
  disk_ring& operator=(const disk_ring&) = delete;
  ~disk_ring();

  /// Returns why io_uring is unavailable, or `nullopt` if it is available.
  const std::optional<std::string>& problem() const { return problem_; }
  /// Returns a descriptor that becomes readable when a write completes, or -1 if io_uring is unavailable.
  int descriptor() const { return ring_.ring_fd; }
  /// Writes and syncs whole blocks of a file opened with O_DIRECT. `file` and `blocks` must stay valid and unchanged until `then`
  /// is called. Returns false, and never calls `then`, if the write could not be submitted.
  bool write(int file, size_t offset, std::span<const std::byte> blocks, write_handler then);
  /// Calls the handlers of all completed writes. Does not block.
  void reap_completions();
  /// Waits for all writes in flight and calls their handlers.
  void finish();

  /// Fills `entry` with a write that completes only when the data is durable. Public for tests.
  static void prepare(io_uring_sqe& entry, int file, size_t offset, std::span<const std::byte> blocks);

private:
  struct request {
    int file;
    size_t offset;
    std::span<const std::byte> left;
    write_handler then;
  };

  bool submit(request& pending);
  void on_completed(request& pending, int result);

  io_uring ring_{};
  std::optional<std::string> problem_;
  bool is_usable_ = false;
  size_t in_flight_ = 0;
};

} // namespace synod
