#include "synod/actors/transport/disk_ring.hpp"

#include <sys/uio.h>

#include <cerrno>
#include <memory>
#include <system_error>
#include <utility>

namespace synod {

namespace {

constexpr unsigned entries = 8; // Entries are submitted at once, so the queue never fills.

} // namespace

disk_ring::disk_ring() {
  auto failure = io_uring_queue_init(entries, &ring_, 0);
  is_usable_ = failure == 0;
  if (is_usable_)
    return;
  problem_ = std::generic_category().message(-failure);
  ring_.ring_fd = -1;
}

disk_ring::~disk_ring() {
  if (ring_.ring_fd >= 0)
    io_uring_queue_exit(&ring_);
}

/// The operation is unsupported, the kernel lacks memory or a worker thread, or the write was interrupted.
bool disk_ring::is_ring_error(int failure) {
  for (auto code : {EINVAL, EOPNOTSUPP, EAGAIN, ENOMEM, ECANCELED, EINTR})
    if (failure == code)
      return true;
  return false;
}

bool disk_ring::write(int file, size_t offset, std::span<const std::byte> blocks, write_handler then) {
  auto submitted = std::make_unique<request>(request{file, offset, blocks, std::move(then)});
  if (!submit(*submitted))
    return false;
  std::ignore = submitted.release(); // The ring owns the request until it completes.
  ++in_flight_;
  return true;
}

void disk_ring::prepare(io_uring_sqe& entry, int file, size_t offset, std::span<const std::byte> blocks) {
  io_uring_prep_write(&entry, file, blocks.data(), static_cast<unsigned>(blocks.size()), offset);
  entry.rw_flags = RWF_DSYNC;
}

/// An entry whose submission failed stays queued and would be submitted with the next one. A failure therefore disables the ring.
bool disk_ring::submit(request& pending) {
  auto* entry = is_usable_ ? io_uring_get_sqe(&ring_) : nullptr;
  if (!entry)
    return false;
  prepare(*entry, pending.file, pending.offset, pending.left);
  io_uring_sqe_set_data(entry, &pending);
  is_usable_ = io_uring_submit(&ring_) == 1;
  return is_usable_;
}

void disk_ring::reap_completions() {
  io_uring_cqe* completed = nullptr;
  while (ring_.ring_fd >= 0 && io_uring_peek_cqe(&ring_, &completed) == 0) {
    auto& finished = *static_cast<request*>(io_uring_cqe_get_data(completed));
    auto result = completed->res;
    io_uring_cqe_seen(&ring_, completed);
    on_completed(finished, result);
  }
}

void disk_ring::finish() {
  io_uring_cqe* completed = nullptr;
  while (in_flight_ > 0) {
    io_uring_wait_cqe(&ring_, &completed);
    reap_completions();
  }
}

/// Submits the rest of a partial write, or reports the result.
void disk_ring::on_completed(request& pending, int result) {
  auto written = result > 0 ? static_cast<size_t>(result) : 0;
  pending.offset += written;
  pending.left = pending.left.subspan(written);
  if (written > 0 && !pending.left.empty() && submit(pending))
    return;
  std::unique_ptr<request> done{&pending};
  --in_flight_;
  done->then(done->left.empty() ? 0 : result < 0 ? -result : written > 0 ? EAGAIN : ENOSPC);
}

} // namespace synod
