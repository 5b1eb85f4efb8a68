#include "synod/actors/node/storage/local_file.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/disk_errors.hpp"

#include <boost/container/small_vector.hpp>

#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <system_error>
#include <utility>

namespace synod {

namespace fs = std::filesystem;

namespace {

/// Each thread needs only one buffer, because its writes are synchronous.
std::span<std::byte> thread_staging_buffer() {
  thread_local auto own = std::make_unique_for_overwrite<staging_buffer>();
  return own->bytes;
}

/// Pads with zeros to the next block boundary. The underlying buffer must extend that far.
std::span<std::byte> pad_to_block(std::span<std::byte> staged) {
  auto lacking = (disk::block_bytes - staged.size() % disk::block_bytes) % disk::block_bytes;
  std::fill_n(staged.data() + staged.size(), lacking, std::byte{});
  return {staged.data(), staged.size() + lacking};
}

} // namespace

caf::error file_problem(const fs::path& path, const std::string& doing, int why) {
  return file_error(path.string() + ": " + doing + ": " + std::generic_category().message(why), why);
}

local_file::~local_file() {
  ::close(cached_fd_);
  if (direct_fd_ != cached_fd_ && direct_fd_ >= 0)
    ::close(direct_fd_);
}

/// Falls back to the page cache if the file system does not support O_DIRECT.
void local_file::write_in_order() {
  if (read_only_ != 0 || direct_fd_ >= 0)
    return;
  direct_fd_ = ::open(path_.c_str(), O_WRONLY | O_DIRECT | O_CLOEXEC);
  if (direct_fd_ < 0)
    direct_fd_ = cached_fd_;
}

caf::error local_file::write(size_t offset, std::span<const std::span<const std::byte>> parts) {
  if (read_only_ != 0)
    return file_problem(path_, "cannot write", read_only_);
  auto end = offset;
  for (auto part : parts)
    end += part.size();
  auto is_overwrite = end <= size_;
  auto failure = direct_fd_ < 0 ? write_cached(offset, parts) : write_blocks(offset, parts);
  return is_overwrite && is_disk_full(failure) ? write_around_holes(offset, parts) : failure;
}

/// Tools that copy a file may turn its zeros into holes. Filling those needs free space, but they already have the right content.
caf::error local_file::write_around_holes(size_t offset, std::span<const std::span<const std::byte>> parts) {
  tail_bytes_ = 0;
  for (auto part : parts)
    while (!part.empty()) {
      const auto block = part.first(std::min(part.size(), disk::block_bytes - offset % disk::block_bytes));
      auto is_zero = std::ranges::all_of(block, [](auto byte) { return byte == std::byte{0}; });
      if (auto failure = is_zero && is_hole(offset, offset + block.size()) ? caf::error{} : write_cached(offset, {&block, 1}))
        return failure;
      offset += block.size();
      part = part.subspan(block.size());
    }
  return caf::none;
}

bool local_file::is_hole(size_t offset, size_t end) const {
  auto data = ::lseek(cached_fd_, static_cast<off_t>(offset), SEEK_DATA);
  return data < 0 ? errno == ENXIO : std::cmp_greater_equal(data, end);
}

caf::error local_file::cannot_write(size_t offset, int why) const {
  return file_problem(path_, "cannot write at offset " + std::to_string(offset), why);
}

caf::error local_file::write_cached(size_t offset, std::span<const std::span<const std::byte>> parts) {
  boost::container::small_vector<iovec, 4> left; // A signal handler writes the frontier note, and must not allocate memory.
  left.reserve(parts.size());
  for (auto& part : parts)
    if (!part.empty())
      left.push_back({const_cast<std::byte*>(part.data()), part.size()});
  for (size_t next = 0; next < left.size();) {
    auto count = std::min<size_t>(left.size() - next, IOV_MAX);
    auto written = ::pwritev(cached_fd_, &left[next], static_cast<int>(count), static_cast<off_t>(offset));
    if (written < 0 && errno == EINTR)
      continue;
    if (written <= 0)
      return cannot_write(offset);
    offset += static_cast<size_t>(written);
    auto rest = static_cast<size_t>(written);
    for (; rest > 0 && rest >= left[next].iov_len; ++next)
      rest -= left[next].iov_len;
    if (rest > 0) {
      left[next].iov_base = static_cast<char*>(left[next].iov_base) + rest;
      left[next].iov_len -= rest;
    }
  }
  size_ = std::max(size_, offset);
  return caf::none;
}

/// Copies the existing start of the first block and then the parts into the staging buffer, and writes it whenever it is full.
caf::error local_file::write_blocks(size_t offset, std::span<const std::span<const std::byte>> parts) {
  auto staged = thread_staging_buffer();
  auto used = offset % disk::block_bytes;
  offset -= used;
  if (auto failure = begin_block(offset, staged.first(used)))
    return failure;
  for (auto part : parts)
    while (!part.empty()) {
      auto now = part.first(std::min(part.size(), staged.size() - used));
      std::copy(now.begin(), now.end(), staged.begin() + static_cast<ptrdiff_t>(used));
      part = part.subspan(now.size());
      used += now.size();
      if (used < staged.size())
        continue;
      if (auto failure = write_whole_blocks(offset, staged))
        return failure;
      offset += std::exchange(used, 0);
    }
  return end_blocks(offset, staged.first(used));
}

std::optional<local_file::blocks> local_file::lay_out(const disk::records& appended, bytes staged) {
  auto used = appended.offset % disk::block_bytes;
  auto offset = appended.offset - used;
  auto has_tail = used == 0 || (offset == tail_offset_ && used <= tail_bytes_); // Otherwise the block must be read first.
  auto capacity = std::min(staged.size(), size_ - std::min(size_, offset)) / disk::block_bytes * disk::block_bytes;
  if (read_only_ != 0 || direct_fd_ < 0 || direct_fd_ == cached_fd_ || !has_tail || used + appended.bytes > capacity)
    return std::nullopt;
  std::copy_n(tail_.begin(), used, staged.begin());
  for (auto part : appended.parts()) {
    std::copy(part.begin(), part.end(), staged.begin() + static_cast<ptrdiff_t>(used));
    used += part.size();
  }
  save_tail(offset, staged.first(used));
  return blocks{direct_fd_, offset, pad_to_block(staged.first(used))};
}

caf::error local_file::begin_block(size_t block, bytes into) const {
  if (block != tail_offset_ || into.size() > tail_bytes_)
    return read(block, into);
  std::copy_n(tail_.begin(), into.size(), into.begin());
  return caf::none;
}

/// Saves and returns the partial last block, so that the next write can continue it without reading it.
local_file::bytes local_file::save_tail(size_t offset, bytes staged) {
  auto rest = staged.last(staged.size() % disk::block_bytes);
  tail_offset_ = offset + staged.size() - rest.size();
  tail_bytes_ = rest.size();
  std::copy(rest.begin(), rest.end(), tail_.begin());
  return rest;
}

/// Pads a partial last block with zeros if the file contains that whole block. Otherwise writes it through the page cache, so
/// that padding does not enlarge the file.
caf::error local_file::end_blocks(size_t offset, bytes staged) {
  auto rest = save_tail(offset, staged);
  if (!rest.empty() && tail_offset_ + disk::block_bytes <= size_)
    return write_whole_blocks(offset, pad_to_block(staged));
  if (auto failure = write_whole_blocks(offset, staged.first(staged.size() - rest.size())))
    return failure;
  const std::span<const std::byte> last = rest;
  return write_cached(tail_offset_, {&last, 1});
}

caf::error local_file::write_whole_blocks(size_t offset, bytes whole) {
  while (!whole.empty()) {
    auto written = ::pwrite(direct_fd_, whole.data(), whole.size(), static_cast<off_t>(offset));
    if (written < 0 && errno == EINTR)
      continue;
    if (written < 0 && errno == EINVAL) { // The file system needs larger blocks, or does not support O_DIRECT.
      const std::span<const std::byte> left = whole;
      return write_cached(offset, {&left, 1});
    }
    auto blocks = written < 0 ? 0 : static_cast<size_t>(written) / disk::block_bytes * disk::block_bytes;
    if (blocks == 0)
      return cannot_write(offset, written < 0 ? errno : ENOSPC);
    offset += blocks;
    whole = whole.subspan(blocks);
  }
  size_ = std::max(size_, offset);
  return caf::none;
}

caf::error local_file::sync() {
  return ::fdatasync(cached_fd_) == 0 ? caf::error{} : file_problem(path_, "cannot sync");
}

caf::error local_file::evict() {
  if (auto failure = sync()) // The kernel drops only clean pages.
    return failure;
  auto why = ::posix_fadvise(cached_fd_, 0, 0, POSIX_FADV_DONTNEED);
  return why == 0 ? caf::error{} : file_problem(path_, "cannot drop the cached pages", why);
}

caf::error local_file::truncate(size_t length) {
  if (::ftruncate(cached_fd_, static_cast<off_t>(length)) != 0)
    return file_problem(path_, "cannot truncate");
  size_ = length;
  return caf::none;
}

caf::error local_file::read(size_t offset, std::span<std::byte> into) const {
  while (!into.empty()) {
    auto count = ::pread(cached_fd_, into.data(), into.size(), static_cast<off_t>(offset));
    if (count < 0 && errno == EINTR)
      continue;
    if (count < 0)
      return file_problem(path_, "cannot read at offset " + std::to_string(offset));
    if (count == 0)
      return runtime_failure(path_.string() + ": ends at offset " + std::to_string(offset));
    offset += static_cast<size_t>(count);
    into = into.subspan(static_cast<size_t>(count));
  }
  return caf::none;
}

} // namespace synod
