#include "synod/actors/node/storage/disk_ring.hpp"

#include <sys/uio.h>

#include <cerrno>
#include <memory>
#include <system_error>
#include <utility>

namespace synod {

namespace {

constexpr unsigned entries = 8; // Each is handed over at once: they never wait there.

} // namespace

disk_ring::disk_ring() {
  auto failure = io_uring_queue_init(entries, &ring_, 0);
  takes_ = failure == 0;
  if (takes_)
    return;
  problem_ = std::generic_category().message(-failure);
  ring_.ring_fd = -1;
}

disk_ring::~disk_ring() {
  if (ring_.ring_fd >= 0)
    io_uring_queue_exit(&ring_);
}

/// It lacks the operation or the file system this way to write, memory, or a thread of the kernel's; or it was interrupted.
bool disk_ring::is_own(int failure) {
  for (auto each : {EINVAL, EOPNOTSUPP, EAGAIN, ENOMEM, ECANCELED, EINTR})
    if (failure == each)
      return true;
  return false;
}

bool disk_ring::write(int file, size_t offset, std::span<const std::byte> blocks, ending then) {
  auto x = std::make_unique<request>(request{file, offset, blocks, std::move(then)});
  if (!submit(*x))
    return false;
  x.release(); // The ring's, until it has ended.
  ++under_way_;
  return true;
}

void disk_ring::prepare(io_uring_sqe& entry, int file, size_t offset, std::span<const std::byte> blocks) {
  io_uring_prep_write(&entry, file, blocks.data(), static_cast<unsigned>(blocks.size()), offset);
  entry.rw_flags = RWF_DSYNC;
}

/// What it could not hand over stays in the ring, and would leave with the next one: so there is none.
bool disk_ring::submit(request& x) {
  auto* entry = takes_ ? io_uring_get_sqe(&ring_) : nullptr;
  if (!entry)
    return false;
  prepare(*entry, x.file, x.offset, x.left);
  io_uring_sqe_set_data(entry, &x);
  takes_ = io_uring_submit(&ring_) == 1;
  return takes_;
}

void disk_ring::reap_completions() {
  io_uring_cqe* ended = nullptr;
  while (ring_.ring_fd >= 0 && io_uring_peek_cqe(&ring_, &ended) == 0) {
    auto& x = *static_cast<request*>(io_uring_cqe_get_data(ended));
    auto result = ended->res;
    io_uring_cqe_seen(&ring_, ended);
    on_ended(x, result);
  }
}

void disk_ring::finish() {
  io_uring_cqe* ended = nullptr;
  while (under_way_ > 0) {
    io_uring_wait_cqe(&ring_, &ended);
    reap_completions();
  }
}

/// A write may have come only so far.
void disk_ring::on_ended(request& x, int result) {
  auto written = result > 0 ? static_cast<size_t>(result) : 0;
  x.offset += written;
  x.left = x.left.subspan(written);
  if (written > 0 && !x.left.empty() && submit(x))
    return;
  std::unique_ptr<request> done{&x};
  --under_way_;
  done->then(done->left.empty() ? 0 : result < 0 ? -result : written > 0 ? EAGAIN : ENOSPC);
}

} // namespace synod
