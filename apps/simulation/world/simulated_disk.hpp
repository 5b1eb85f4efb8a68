// A simulated disk with the worst behaviour that real disks may show.
#pragma once

#include "synod/actors/role/disk.hpp"
#include "synod/apps/simulation/plan/failing_operation.hpp"
#include "synod/apps/simulation/plan/random_stream.hpp"

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace synod::simulation {

/// The disk of one host, including the kernel's page cache. Outlives the processes that use it.
///
/// Each file has a cached content, which processes read, and a stored content. A write changes the cache and marks sectors dirty.
/// A sync stores the dirty sectors and the file size. Likewise, creating, renaming or removing a file is durable only after a
/// sync of its directory. Directories exist only as the prefixes of files. A renamed one is durable after a sync of its parent.
///
/// - Killing a process loses nothing.
/// - A power cut keeps a prefix of the dirty sectors in write order, or any subset if writes may be torn. The same applies to
///   unsynced changes of names.
/// - A failed file sync stores some sectors but marks all as clean, as Linux does. The next sync succeeds without them, and reads
///   return them until an eviction or a power cut. Only another write makes them durable. In blocks that the file has
///   gained since its last sync, even that works only after an eviction or a truncation, as on ext4.
/// - A failed write applies a part of its bytes.
/// - Reads can fail although the data is intact, with the same error as for a bad block.
/// - A failed directory sync changes nothing and can be retried.
/// - On a full disk, files cannot grow, but can normally be overwritten in place.
class simulated_disk {
public:
  static constexpr size_t sector_bytes = 512;
  static constexpr uint64_t unlimited_bytes = uint64_t{1} << 40; ///< free space reported without `fill`

  struct faults {
    uint32_t error_per_million = 0; ///< failure rate of modifying operations
    bool torn = false;
    bool copies_on_write = false; ///< a disk without any free space also refuses overwrites
    bool refuses_syncs = false;   ///< writes reach the cache, but each sync fails and stores nothing
    bool refuses_writes = false;  ///< like `refuses_syncs`, and all other modifying operations fail too
    bool refuses_lookups = false; ///< listing a directory and opening a file fail
    /// If set, a read fails if this function returns true for one of its blocks. `offset` is the first byte of the block.
    std::function<bool(const std::string& path, size_t offset)> refuses_read{};
  };

  using operation = disk_operation;

  /// While this object exists, only bad blocks fail a read of any disk, and no operation is counted. The simulator's checks need
  /// that to read through a process's view.
  class inspection {
  public:
    inspection() { ++inspections_; }
    ~inspection() { --inspections_; }
    inspection(const inspection&) = delete;
    inspection& operator=(const inspection&) = delete;
  };

  /// Schedules a job that a process has submitted.
  using submit_function = std::function<void(disk::lane, std::function<caf::error()> work, disk::completion done)>;

  explicit simulated_disk(uint64_t seed, uint64_t host) : random_{seed, "disk", host} {}

  /// Returns a process's view of the disk, and unplugs the previous view. After `unplug`, modifications through the view are
  /// silently ignored. Without `on_submit`, submitted jobs run immediately.
  std::unique_ptr<disk> plug(submit_function on_submit = {});
  void unplug();
  /// Unplugs the disk after this number of modifying operations. The next write may be applied partially.
  void unplug_after(uint64_t operations);
  /// Cancels `unplug_after`.
  void cancel_unplug() { plug_->operations_left.reset(); }
  bool plugged() const { return plug_ && plug_->on; }

  /// Simulates a power cut: unsynced data may be lost.
  void cut_power();
  /// Drops clean pages from the cache, each with that probability. Reads then return what the disk has, instead of the data of a
  /// failed sync. Returns whether the content of a file has changed.
  bool evict(uint32_t per_million = 1'000'000);
  /// Deletes all files.
  void erase();

  /// The contents of all files, by path.
  using image = std::map<std::string, std::vector<std::byte>>;

  /// Returns the files as processes see them now, like a volume snapshot of a frozen file system.
  image copy() const;

  /// Replaces all files durably. No process may use the disk.
  void put_back(const image& files);

  enum class harm {
    flipped_bit,
    zeroed_block,
    unreadable_block, ///< also zeroed; a write makes the block readable again
  };
  /// Harms one bit of a file, or the block with that bit, even while the file is open. Requires `is_synced`.
  void damage(const std::string& path, size_t bit, harm how);
  /// Makes all unreadable blocks readable. They stay zeroed.
  void remap_bad_blocks();
  /// Empties the file's directory, and then creates the file if `bytes` is set. Both steps are durable. This counts as damage.
  void replace(const std::string& path, std::optional<std::vector<std::byte>> bytes);
  bool is_synced(const std::string& path) const { return cached_names_.at(path)->cached == cached_names_.at(path)->stored; }
  bool was_damaged() const { return was_damaged_; }

  /// Limits the disk's size so that `left_bytes` are free now. `nullopt` removes the limit.
  void fill(std::optional<uint64_t> left_bytes);
  bool is_filled() const { return size_bytes_.has_value(); }
  uint64_t free_bytes() const;

  /// Returns the total of all appends, without the zeros that fill their last blocks.
  uint64_t appended_bytes() const { return appended_bytes_; }

  faults& behaviour() { return faults_; }
  /// Fails the reads of the blocks that overlap [begin, end) in all files whose path ends with `suffix`, until `end_outage`.
  void refuse_reads(std::string suffix = {}, size_t begin = 0, size_t end = SIZE_MAX);
  /// Ends all refusals of `behaviour`.
  void end_outage();
  /// Fails one operation of that kind, after `skipped` further ones.
  void fail_once(operation kind, uint64_t skipped = 0) { failing_[std::to_underlying(kind)] = count(kind) + skipped; }
  /// Cancels `fail_once`.
  void cancel_failures() { failing_ = {}; }
  /// Returns the number of operations of that kind so far.
  uint64_t count(operation kind) const { return counts_[std::to_underlying(kind)]; }
  /// Returns how many reads have failed although their data was intact.
  uint64_t refused_reads() const { return refused_reads_; }
  /// Called at each sync of a file, before its outcome is known.
  std::function<void()> on_sync;

private:
  friend class plugged_disk;
  friend class plugged_file;

  struct content {
    std::vector<std::byte> cached;
    std::vector<std::byte> stored;
    std::vector<size_t> dirty; // sectors, in the order in which they became dirty
    std::vector<bool> is_dirty;
    std::set<size_t> unreadable{}; // blocks
    std::set<size_t> unstored{};   // clean sectors that a failed sync has left only in the cache
    std::set<size_t> unwritten{};  // sectors in new blocks whose first sync has failed; no sync stores them
  };
  using content_ptr = std::shared_ptr<content>;
  using names = std::map<std::string, content_ptr>;

  /// The creation, removal or renaming of a file.
  struct name_change {
    std::string old_name; // empty: the file was created
    std::string new_name; // empty: the file was removed
    content_ptr file;
  };

  /// Both paths end with a slash.
  struct directory_change {
    std::string old_prefix;
    std::string new_prefix;
  };

  struct plug_state {
    bool on = true;
    std::optional<uint64_t> operations_left;

    /// Counts an operation. Returns whether the disk is still plugged in for it.
    bool count_operation() {
      if (on && operations_left && (*operations_left)-- == 0)
        on = false;
      return on;
    }
  };

  void write(content& to, size_t offset, std::span<const std::byte> bytes);
  void store(content& of, size_t sector);
  bool evict(content& of, uint32_t per_million);
  void lose_sectors(content& of);
  void change(name_change change);
  static void apply(const name_change& change, names& to);
  void undo(const directory_change& change);
  uint64_t used_bytes() const;
  bool is_chosen_to_fail(operation kind);
  bool refuses(operation kind);
  bool fails(operation kind) { return refuses(kind) || random_.chance(faults_.error_per_million); }
  bool fails_to_read(bool is_refused);

  static inline thread_local int inspections_ = 0;

  std::array<uint64_t, disk_operation_names.size()> counts_{};
  std::array<std::optional<uint64_t>, disk_operation_names.size()> failing_{};
  uint64_t refused_reads_ = 0;
  random_stream random_;
  faults faults_;
  bool was_damaged_ = false;
  uint64_t appended_bytes_ = 0;
  names cached_names_;
  names stored_names_;
  std::optional<uint64_t> size_bytes_;                // nullopt: unlimited
  std::vector<name_change> not_synced_;               // oldest first
  std::vector<directory_change> renamed_directories_; // not synced; oldest first
  std::shared_ptr<plug_state> plug_;
};

} // namespace synod::simulation
