// The file system interface for roles.
#pragma once

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"

#include <caf/actor.hpp>
#include <caf/error.hpp>
#include <caf/expected.hpp>

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace synod {

/// File system operations, and threads that run them. `local_disk` is the real implementation; the simulator's disk loses, tears,
/// delays and fails writes.
///
/// The operations block. Call them only while the node starts, or in work passed to `submit`. Each error names the file and the
/// operation. Never retry a failed write or sync, because the file's content is then unknown. Only after a full disk
/// (`is_disk_full`), the same write may be repeated, or the data may be written to another file.
class disk {
public:
  /// An open file. Closed when it is destroyed.
  class file {
  public:
    virtual ~file() = default;

    virtual size_t size() const = 0;
    /// Writes `parts` consecutively at the byte `offset`, and extends the file if necessary. Until `sync` returns, a crash may
    /// preserve any subset of the bytes.
    virtual caf::error write(size_t offset, std::span<const std::span<const std::byte>> parts) = 0;
    /// Makes the file's content and size durable, including writes of an earlier process.
    virtual caf::error sync() = 0;
    /// Shortens a file from `open` to `bytes`. Durable after `sync`. Other files may return an error.
    virtual caf::error truncate(size_t bytes);
    /// Fills `into`. Returns an error if the file is too short.
    virtual caf::error read(size_t offset, std::span<std::byte> into) const = 0;

    /// Writes and syncs. After one failure other than a full disk, all later calls fail, because the file's content is unknown.
    caf::error append(size_t offset, std::span<const std::span<const std::byte>> parts);
    /// Records and returns the outcome of an append that a `disk` implementation performed without calling `append`.
    caf::error appended(caf::error outcome);
    bool has_failed() const { return has_failed_; }

  private:
    bool has_failed_ = false;
  };

  /// Records to write and sync at the end of a file from `open_to_append`.
  struct records {
    std::shared_ptr<file> to;
    size_t offset;
    size_t bytes;
    /// Returns the bytes to write. Runs in the writing thread. The spans stay valid while this function object lives.
    std::function<std::vector<std::span<const std::byte>>()> parts;

    caf::error append() const { return to->append(offset, parts()); }
  };

  virtual ~disk() = default;

  /// Returns the names in a directory, in unspecified order.
  virtual caf::expected<std::vector<std::string>> list(const std::filesystem::path& directory) = 0;
  /// Creates a directory and its parents durably, unless they exist. Also syncs the directory's existing entries, because an
  /// earlier process may have been killed before it synced them. Only the owner can use a new directory.
  virtual caf::error make_directory(const std::filesystem::path& directory) = 0;
  /// Opens an existing file for reading and writing. Unlike sequential writes, its writes stay in the page cache.
  virtual caf::expected<std::unique_ptr<file>> open(const std::filesystem::path& path) = 0;
  /// Opens an existing file for sequential writes. Each write may zero the rest of its last block (`block_bytes`).
  virtual caf::expected<std::unique_ptr<file>> open_to_append(const std::filesystem::path& path) = 0;
  static constexpr size_t block_bytes = 4096;
  /// Creates an empty file for sequential writes, or empties an existing one. The name is durable after `sync_directory`.
  virtual caf::expected<std::unique_ptr<file>> create(const std::filesystem::path& path) = 0;
  /// Renames a file or a directory. Replaces an existing file `to`. Durable after `sync_directory`.
  virtual caf::error rename(const std::filesystem::path& from, const std::filesystem::path& to) = 0;
  /// Removes a file, or a directory with its content.
  virtual caf::error remove(const std::filesystem::path& path) = 0;
  /// Makes the directory's entries durable.
  virtual caf::error sync_directory(const std::filesystem::path& directory) = 0;
  /// Returns the available space on the directory's file system, or 0 if no further file can be created there.
  virtual caf::expected<uint64_t> free_bytes(const std::filesystem::path& directory) = 0;
  /// Returns the total size of the files in a directory and its subdirectories. Leaves out those that cannot be examined.
  virtual uint64_t used_bytes(const std::filesystem::path& directory);

  /// Selects the thread that runs submitted work. Each lane runs its work in the order of submission.
  enum class lane : uint8_t {
    durable,    ///< only for log records that replies wait for
    background, ///< reads, new segments
    bulk,       ///< snapshots and other work of unbounded size
  };
  static constexpr size_t lane_count = 3;

  /// The callback for finished or failed work. `then` runs as a message handler of `role`, which must handle `io_completed`.
  struct completion {
    caf::actor role{}; ///< null for no notification
    std::function<void(const caf::error& failure)> then{};

    /// Sends `io_completed` to the role.
    void notify(caf::error failure) const;
  };

  /// Runs `work` in a disk thread, then notifies `done`. `work` may use only the disk and data that it owns, because the role may
  /// stop first. All submitted work finishes before the disk is destroyed.
  virtual void submit(lane where, std::function<caf::error()> work, completion done) = 0;
  /// Appends records in order with the other work of `lane::durable`. An implementation may use asynchronous I/O for this.
  virtual void append(records batch, completion done);
};

/// Returns the error for a full disk or an exceeded quota. The disk is healthy, so the caller may create the file again later.
caf::error disk_full_error(std::string text);
bool is_disk_full(const caf::error& failure);

/// Work that a role submits to its disk (disk::submit).
struct disk_work {
  disk::lane lane;
  std::function<caf::error()> run;
};

/// Writes a file atomically: after a crash, `path` has either its old or its complete new content. The data goes to a temporary
/// file whose name ends in `unfinished_suffix`, and `finish` renames it. The first `append` creates the temporary file or
/// overwrites a leftover. All member functions may block.
class unfinished_file {
public:
  /// `files` must outlive this object. `kind` is part of the temporary name, so that several writers can target one `path`.
  unfinished_file(disk& files, const std::filesystem::path& path, const char* kind = "");

  /// Lets the content pass through the page cache, for a file that is read at once. Call it before the first `append`.
  void keep_in_cache() { is_cached_ = true; }
  /// Appends `parts` through a buffer. Syncs after about every `sync_bytes`, so that `finish` is quick.
  caf::error append(std::span<const std::span<const std::byte>> parts);
  /// Syncs the file, renames it, and syncs its directory.
  caf::error finish();
  /// Removes the temporary file. The destructor does not do this.
  void discard();

  /// Writes the buffer without syncing. Returns the temporary path, at which all appended bytes can then be read.
  caf::expected<std::filesystem::path> flush();

private:
  caf::error create();
  caf::error write_buffer();

  static constexpr auto& buffer_bytes = shrinkable<"files: bytes of the write buffer", 256u << 10, 512>();
  static constexpr auto& sync_bytes = shrinkable<"files: bytes between syncs", 1u << 20, 2048>();

  disk& files_;
  std::filesystem::path path_;
  std::filesystem::path temporary_;
  std::unique_ptr<disk::file> file_;
  bool is_cached_ = false;
  bool is_created_ = false; // created, and neither finished nor discarded
  std::vector<std::byte> buffer_;
  size_t size_ = 0; // excludes buffer_
  size_t synced_ = 0;
};

/// Writes a file atomically and durably (see `unfinished_file`). `next` returns the content in chunks, and an empty span at the
/// end. Blocks.
caf::error write_atomically(disk& files, const std::filesystem::path& path,
                            const std::function<std::span<const std::byte>()>& next);
/// Overload for content that is in one buffer.
caf::error write_atomically(disk& files, const std::filesystem::path& path, std::span<const std::byte> content);

/// The suffix of temporary files. They hold no acknowledged data, so they can be removed after a crash.
inline constexpr const char* unfinished_suffix = ".new";

/// Returns a file name: `number`, padded with zeros to `digits` digits, followed by `suffix`.
std::string numbered_name(uint64_t number, size_t digits, std::string_view suffix);
/// Returns the number in a name from `numbered_name`, or `nullopt` if the name has another form.
std::optional<uint64_t> number_of_name(std::string_view name, std::string_view suffix);

} // namespace synod
