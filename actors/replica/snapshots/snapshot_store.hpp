// A replica's snapshots on its disk.
#pragma once

#include "synod/actors/replica/snapshots/snapshot_file.hpp"
#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/actors/role/flow/backoff.hpp"

#include <map>
#include <memory>
#include <random>
#include <string>
#include <vector>

namespace synod {

/// Writes, keeps and removes snapshot files, and reports to `snapshot_taker` when the next one is due (PMMC section 4.2).
///
/// A snapshot is due after `after_bytes` of performed values, or a quarter of the last snapshot's size if that is more. Jitter of
/// up to a quarter keeps replicas from writing at the same time. Two snapshots are kept, and only the older one counts as
/// durable. If the newer one is damaged, the log after the older one therefore still exists.
///
/// If the state machine lives on disk, snapshots are *exports*. They are written only on request, do not count as durable, and
/// are removed after `export_lifetime` without use. A comparison then only computes the digest, unless an export is wanted too.
///
/// The class returns disk jobs, one at a time, and the caller reports their results. A failed snapshot is retried with backoff;
/// the failure only delays log truncation.
///
/// Bounds in memory: one job's records, and the old values that the state machine retains (see `exceeds_memory_limit`). On disk:
/// the kept snapshots, the one in progress, and those pinned for transfers.
class snapshot_store {
public:
  using time_point = backoff::time_point;

  struct options {
    std::filesystem::path directory;
    snapshot_origin origin;
    uint64_t after_bytes;
    bool are_exports = false;
    uint64_t reserve_bytes = 0; ///< of the disk; an export or its comparison stops before it uses them
  };

  static constexpr std::chrono::seconds export_lifetime{60};
  static constexpr size_t max_kept = 2;
  static constexpr auto& held_limit_bytes = shrinkable<"snapshots: held bytes", 64u << 20, 256>();
  static constexpr uint64_t work_per_byte = 32;

  /// A snapshot that was refused because of a failed read.
  struct unreadable_file {
    slot_number slot_out = 0;
    caf::error failure;
    std::shared_ptr<size_t> readable_bytes = std::make_shared<size_t>(0); ///< accessed only by disk jobs
  };

  /// The snapshot files that `find_snapshots` found at the start.
  struct inventory {
    std::vector<snapshot_info> kept;            ///< oldest first
    std::vector<std::filesystem::path> refused; ///< unusable files; removed once a new snapshot exists
    std::vector<std::string> problems;          ///< one error text for each of them
    std::vector<unreadable_file> unreadable{};  ///< those of them that may be intact
  };
  /// `files` must outlive this object and all its disk jobs.
  snapshot_store(disk& files, options opts, inventory existing, uint64_t seed);

  // -- taking

  /// Counts a performed value towards the next snapshot: its size, or its `machine_work::work` if a replay needs more for that.
  void performed(uint64_t bytes, uint64_t work = 0) { since_bytes_ += std::max(bytes, work / work_per_byte); }
  /// Requests a snapshot at `slot_out` or later, regardless of the bytes performed.
  void want(slot_number slot_out) { wanted_ = std::max(wanted_, slot_out); }
  /// Like `want`, but drops the requests for later slots.
  void want_only(slot_number slot_out) { wanted_ = slot_out; }
  /// Makes a snapshot due at once, and aborts the one in progress. `slot_out` is the replica's present one.
  void restart_at(slot_number slot_out, time_point now) {
    give_up(now);
    retry_ = {first_pause, last_pause};
    if (options_.are_exports)
      is_scan_due_ = true;
    else
      want(slot_out);
  }
  /// Returns whether a snapshot may be due on some replica once `pending_bytes` more are performed. Errs on the early side.
  bool is_near(uint64_t pending_bytes) const {
    return !options_.are_exports && !source_ && since_bytes_ + pending_bytes >= min_threshold_bytes() / 8 * 7;
  }
  /// Returns whether a snapshot should start now.
  bool due(slot_number slot_out, time_point now) const {
    auto is_routine_due = options_.are_exports ? is_scan_due_ : since_bytes_ >= threshold_bytes_;
    return !source_ && (is_routine_due || is_wanted(slot_out)) && retry_.due(now);
  }
  /// Returns true if no snapshot is due or in progress, and no file may have to be removed.
  bool is_idle(slot_number slot_out, time_point now) const {
    return !source_ && obsolete_.empty() && pinned_.empty() && !due(slot_out, now) && !is_reread_due(slot_out, now);
  }
  /// `database_bytes` is the size of a state on disk. Its log of changes may grow during the snapshot, which needs free space.
  void begin(std::unique_ptr<state_snapshot> content, uint64_t database_bytes = 0, time_point now = {});
  bool is_exporting() const { return options_.are_exports && file_; }
  /// Returns the bytes of the snapshot in progress so far, or 0.
  uint64_t bytes_in_progress() const { return source_ ? in_progress_.bytes : 0; }
  bool taking() const { return source_ != nullptr; }
  bool delays_writes() const { return source_ && source_->delays_writes(); }
  /// Returns the slot_out of the snapshot in progress, or `nullopt` if there is none.
  std::optional<slot_number> slot_in_progress() const { return source_ ? std::optional{in_progress_.slot_out} : std::nullopt; }
  /// Returns the digest of the snapshot that was completed last.
  const state_digest& last_digest() const { return last_digest_; }
  /// Returns true if the disk is too slow. `held_bytes` then exceeds the largest of `held_limit_bytes`, a third of the last
  /// snapshot, a third of the current one, and four times what the last aborted snapshot held.
  bool exceeds_memory_limit() const;
  /// Aborts the snapshot, and raises the limit. With a fixed limit, a steady load could abort every snapshot.
  void give_up_for_memory(time_point now);
  /// Aborts the snapshot in progress, if any, and schedules its file for removal.
  void give_up(time_point now);

  /// Returns the next disk job, or `nullopt` if there is none or if one is in flight. Without `has_output`, the source is not
  /// ready.
  std::optional<disk_work> next_work(bool has_output = true);
  /// Call when the disk job has finished or failed. Returns an error for the log if the job has failed.
  caf::error done(const caf::error& failure, time_point now);

  /// Returns a job that reads an unreadable snapshot again, if one is ahead of `slot_out`. Such a replica may wait forever,
  /// because all others have started during the same outage. Returns `nullopt` if no such job is due. Call `done` after it.
  std::optional<disk_work> next_reread(slot_number slot_out, time_point now);
  /// Returns the earlier error of a snapshot that is ahead of `slot_out` and has become readable, or no error.
  caf::error returned_snapshot(slot_number slot_out) const {
    return returned_ && returned_->slot_out > slot_out ? returned_->failure : caf::error{};
  }
  /// Returns the error of an unreadable snapshot that is ahead of `slot_out`, or no error.
  caf::error unreadable_ahead(slot_number slot_out) const {
    return has_unreadable() && unreadable_.back().slot_out > slot_out ? unreadable_.back().failure : caf::error{};
  }
  bool has_unreadable() const { return !unreadable_.empty(); }

  /// Returns whether a snapshot could not be written, and no later one is complete.
  bool has_failed() const { return has_failed_; }
  /// Returns whether the pause after such a failure still lasts.
  bool waits_to_retry(time_point now) const { return has_failed_ && !source_ && !retry_.due(now); }

  /// Registers a complete snapshot file, such as one fetched from another replica.
  void add(const snapshot_info& info);
  /// Schedules a complete file for removal that `add` has not registered.
  void discard(const snapshot_info& info) { obsolete_.files.push_back(path_of(info)); }
  /// Schedules all usable files for removal, because the database contains their slots.
  void discard_all();
  /// Schedules all but the latest `max_kept` snapshots for removal, unless they are pinned. After a start, call it only when a
  /// snapshot has proved usable.
  void retire_old();
  /// Stops counting a damaged snapshot, and requests a new one. The file stays until that is complete. Returns false if the
  /// snapshot is not kept. If `why` is a failed read, only a snapshot of the same or a later slot replaces the file.
  bool replace_damaged(log_token token, const caf::error& why = {});

  // -- kept snapshots

  /// Returns the slot_out of the second newest snapshot, or 1 if there is none.
  slot_number durable_below() const { return kept_.size() < max_kept ? 1 : kept_[kept_.size() - max_kept].slot_out; }
  /// Returns the newest snapshot, or null if there is none.
  const snapshot_info* latest() const { return kept_.empty() ? nullptr : &kept_.back(); }
  const snapshot_info* find(log_token token) const;
  std::filesystem::path path_of(const snapshot_info& info) const { return snapshot_path(options_.directory, info.slot_out); }
  /// Returns the lowest slot_out of any export, including one in progress, or 0 if there is none.
  slot_number first_export() const;
  /// Protects a snapshot from removal until `until`. An export stays longer, unless a new one needs its space.
  void pin(const snapshot_info& info, time_point until) { pinned_[info.token] = until; }
  void expire_pins(time_point now);

  uint64_t taken() const { return count_; }
  /// Returns the number of completed snapshots, including those without a file.
  uint64_t digests() const { return digests_; }
  uint64_t damaged() const { return damaged_; }
  uint64_t aborted_for_memory() const { return aborted_; }
  /// Returns the total size of the kept snapshots.
  uint64_t bytes() const;
  /// Returns the size of the latest snapshot, or 0 if there is none.
  uint64_t latest_bytes() const { return kept_.empty() ? 0 : kept_.back().bytes; }
  /// Returns the memory that is retained for the snapshot in progress.
  uint64_t held_bytes() const { return source_ ? source_->held_bytes() : 0; }
  /// Records how long one step of a snapshot blocked the replica.
  void note_stall(std::chrono::microseconds stop) { max_stall_ = std::max(max_stall_, stop); }
  std::chrono::microseconds max_stall() const { return max_stall_; }

private:
  static constexpr std::chrono::milliseconds first_pause{1000}; // until a failed snapshot is retried
  static constexpr std::chrono::milliseconds last_pause{60'000};

  static constexpr std::chrono::seconds reread_pause{2};

  /// Files that wait for removal.
  struct obsolete_files {
    std::vector<std::filesystem::path> files;
    std::vector<std::shared_ptr<unfinished_file>> unfinished;
    bool empty() const { return files.empty() && unfinished.empty(); }
  };

  uint64_t min_threshold_bytes() const { return std::max<uint64_t>(options_.after_bytes, latest_bytes() / 4); }
  bool is_wanted(slot_number slot_out) const {
    return (kept_.empty() ? 0 : kept_.back().slot_out) < wanted_ && wanted_ <= slot_out;
  }
  bool is_reread_due(slot_number slot_out, time_point now) const {
    return unreadable_ahead(slot_out) && (!reread_at_ || now >= *reread_at_);
  }
  void set_threshold();
  void drop_pins_before(time_point end);
  disk_work remove_obsolete();
  disk_work write(std::vector<snapshot_record> records);
  disk_work finish();

  disk& files_;
  options options_;
  std::minstd_rand random_;
  std::vector<snapshot_info> kept_; // by slot
  uint64_t since_bytes_ = 0;        // performed since the last snapshot
  uint64_t threshold_bytes_ = 0;
  slot_number wanted_ = 0;
  backoff retry_;
  bool has_failed_ = false;
  bool is_scan_due_ = false; // for the comparison of a database
  uint64_t min_free_bytes_ = 0;
  uint64_t count_ = 0;
  uint64_t digests_ = 0;
  uint64_t aborted_ = 0;
  uint64_t min_held_limit_bytes_ = held_limit_bytes;
  std::chrono::microseconds max_stall_{0};
  state_digest last_digest_;

  std::unique_ptr<state_snapshot> source_;
  snapshot_info in_progress_;             // describes the file that is being written
  std::shared_ptr<unfinished_file> file_; // accessed only by disk jobs; null if only the digest is needed
  enum class work : uint8_t { none, remove, write, finish, abandoned, reread };
  work in_flight_ = work::none;
  obsolete_files obsolete_;
  std::vector<std::filesystem::path> refused_;
  uint64_t damaged_ = refused_.size();
  std::vector<unreadable_file> unreadable_; // by slot; also in `refused_`
  std::optional<time_point> reread_at_;     // `nullopt` until the first job is scheduled
  size_t rereads_ = 0;
  std::optional<unreadable_file> rereading_;
  std::optional<unreadable_file> returned_;
  std::map<log_token, time_point> pinned_;
};

/// Reads the headers of the snapshots in `directory`. Creates it if necessary, and removes unfinished files that a crash left.
/// Blocks.
caf::expected<snapshot_store::inventory> find_snapshots(disk& files, const std::filesystem::path& directory,
                                                        const snapshot_origin& origin);

} // namespace synod
