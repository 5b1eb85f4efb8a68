// The `disk::file` interface on the local file system.
#pragma once

#include "synod/actors/role/cached_file.hpp"

#include <array>
#include <cerrno>
#include <optional>

namespace synod {

/// Returns the error "PATH: DOING: errno text". `is_disk_full` recognizes the errors for ENOSPC and EDQUOT.
caf::error file_problem(const std::filesystem::path& path, const std::string& doing, int why = errno);

/// The bytes of one write, with the alignment that O_DIRECT requires.
///
/// A batch of the default limit fits, so that the disk gets it as one request. With 256 KiB, its parts competed with the writes
/// of snapshots, and SETs of 16 KiB took 10 to 15 % more CPU time.
struct alignas(disk::block_bytes) staging_buffer {
  std::array<std::byte, 2u << 20> bytes;
};

/// An open file of `local_disk`.
///
/// Sequential writes (logs, snapshots) use whole blocks and O_DIRECT where the file system supports it. The data is rarely read
/// soon, so caching it would only cost time. Reads and the partial last block of a growing file use the page cache. The kernel
/// keeps both views consistent.
class local_file : public cached_file {
public:
  /// Takes ownership of `descriptor`. `read_only` is the errno value that prevented opening for writing, or 0.
  local_file(int descriptor, std::filesystem::path path, size_t size, int read_only = 0)
    : cached_fd_{descriptor}, path_{std::move(path)}, size_{size}, read_only_{read_only} {}
  ~local_file() override;
  local_file(const local_file&) = delete;
  local_file& operator=(const local_file&) = delete;

  /// Switches to sequential writes; see `disk::open_to_append`.
  void write_in_order();

  size_t size() const override { return size_; }
  caf::error write(size_t offset, std::span<const std::span<const std::byte>> parts) override;
  caf::error sync() override;
  caf::error evict() override;
  caf::error truncate(size_t length) override;
  caf::error read(size_t offset, std::span<std::byte> into) const override;

  using bytes = std::span<std::byte>;

  /// A prepared O_DIRECT write of whole blocks.
  struct blocks {
    int descriptor;
    size_t offset;
    bytes content;
  };

  /// Copies the records into `staged` as whole blocks, which the caller then writes. Returns `nullopt` if they do not fit into
  /// `staged` or the file, or if only `write` can write them.
  std::optional<blocks> lay_out(const disk::records& appended, bytes staged);
  /// Returns the error for a write that failed with the errno value `why`.
  caf::error cannot_write(size_t offset, int why = errno) const;

private:
  caf::error write_cached(size_t offset, std::span<const std::span<const std::byte>> parts);
  caf::error write_around_holes(size_t offset, std::span<const std::span<const std::byte>> parts);
  bool is_hole(size_t offset, size_t end) const;
  caf::error write_blocks(size_t offset, std::span<const std::span<const std::byte>> parts);
  caf::error begin_block(size_t block, bytes into) const;
  bytes save_tail(size_t offset, bytes staged);
  caf::error end_blocks(size_t offset, bytes staged);
  caf::error write_whole_blocks(size_t offset, bytes whole);

  int cached_fd_;      // descriptor that uses the page cache
  int direct_fd_ = -1; // O_DIRECT descriptor, or `cached_fd_` if unsupported; -1 unless writes are sequential
  std::filesystem::path path_;
  size_t size_;
  int read_only_;
  // The partial last block, which the next write continues.
  std::array<std::byte, disk::block_bytes> tail_;
  size_t tail_offset_ = 0;
  size_t tail_bytes_ = 0;
};

} // namespace synod
