// A file of this machine.
#pragma once

#include "synod/actors/role/disk.hpp"

#include <array>
#include <cerrno>
#include <optional>

namespace synod {

/// What could not be done with a file or directory, and why (an error number).
caf::error file_problem(const std::filesystem::path& path, const std::string& doing, int why = errno);

/// An open file, with what is known of it.
///
/// What goes to it in order, as to a log or a snapshot, is written in whole blocks around the kernel's cache, where the file
/// system lets it: a page there would cost more than the bytes in it, and nobody reads them soon. Whatever is read, and the end
/// of a file that grows, is in that cache; the kernel keeps the two level.
class local_file : public disk::file {
public:
  /// `descriptor` is its own from now on. `read_only`: the error number for which it could not be opened otherwise; 0: it could.
  local_file(int descriptor, std::filesystem::path path, size_t size, int read_only = 0)
    : cached_{descriptor}, path_{std::move(path)}, size_{size}, read_only_{read_only} {}
  ~local_file() override;
  local_file(const local_file&) = delete;
  local_file& operator=(const local_file&) = delete;

  /// From now on it is written in order: see `disk::open_to_append`.
  void write_in_order();

  size_t size() const override { return size_; }
  caf::error write(size_t offset, std::span<const std::span<const std::byte>> parts) override;
  caf::error sync() override;
  caf::error read(size_t offset, std::span<std::byte> into) const override;

  using bytes = std::span<std::byte>;

  /// Whole blocks, and where they go: around the kernel's cache.
  struct blocks {
    int descriptor;
    size_t offset;
    bytes content;
  };

  /// Lays out what is to be written in order, for somebody else to write it. None: it does not fit into `staged`, or only `write`
  /// can write it.
  std::optional<blocks> lay_out(const disk::records& x, bytes staged);
  /// That was not done, for this reason (an error number).
  caf::error cannot_write(size_t offset, int why = errno) const;

private:
  caf::error write_cached(size_t offset, std::span<const std::span<const std::byte>> parts);
  caf::error write_blocks(size_t offset, std::span<const std::span<const std::byte>> parts);
  caf::error begin_block(size_t block, bytes into) const;
  bytes keep_last(size_t offset, bytes staged);
  caf::error end_blocks(size_t offset, bytes staged);
  caf::error write_whole_blocks(size_t offset, bytes whole);

  int cached_;      // a descriptor
  int blocks_ = -1; // where whole blocks go: another one, around the cache, or the same; -1: it is not written in order
  std::filesystem::path path_;
  size_t size_;
  int read_only_;
  // The beginning of the last block, for the next write, which is to go on behind it.
  std::array<std::byte, disk::block_bytes> kept_;
  size_t kept_at_ = 0;
  size_t kept_bytes_ = 0;
};

} // namespace synod
