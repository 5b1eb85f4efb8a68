// Decides when a state machine on disk commits, and which commits allow log truncation.
#pragma once

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/messages/ballot.hpp"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>

namespace synod {

/// The two latest commits that count for log truncation, by their slot_out. They take the place of the two latest snapshots.
struct retention_points {
  slot_number older = 1;
  slot_number newer = 1;
  uint64_t bytes_since = 0; ///< of the values that were performed after `newer`
};

/// A commit that has returned.
struct stored_commit {
  slot_number slot_out = 0; ///< 0: there is none
  retention_points points{};
  std::string mark{};
  uint64_t directory_bytes = 0;
  bool has_left_work = false; ///< see `machine_storage::wants_commit`
  int64_t log_time = 0;       ///< of the committed state; 0 for a commit of an earlier process
  bool is_outdated = false;   ///< see `storage_format`
  std::string raise_risk{};   ///< likewise
};

/// Commits are frequent, because they bound the replay after a crash, and the size of the open transaction. Replies need no
/// commit, because the log is durable.
///
/// Only some commits become *retention points*. If each commit allowed truncation, a replica that is away for two seconds would
/// need a copy of the whole database. The distance between points is a quarter of the directory's size, up to `max_point_bytes`
/// or `max_point_slots`, and at least `after_bytes`.
class commit_schedule {
public:
  static constexpr std::chrono::milliseconds max_work{200};
  static constexpr std::chrono::seconds max_age{1}; ///< of an uncommitted change; other programs see only commits
  static constexpr auto& max_bytes = shrinkable<"commits: performed bytes", 16u << 20, 512>();
  /// More log would cost the acceptors time at each start, and memory for each slot.
  static constexpr uint64_t max_point_bytes = 256u << 20, max_point_slots = 128u << 10;

  explicit commit_schedule(uint64_t after_bytes) : after_bytes_{after_bytes} {}

  /// Counts a performed value: its size, and the nanoseconds that it took.
  void performed(uint64_t bytes, uint64_t work) {
    bytes_ += bytes;
    work_ += work;
  }
  /// Requests a point at `slot_out` or later.
  void want_point(slot_number slot_out) { wanted_ = std::max(wanted_, slot_out); }

  bool has_changes(slot_number slot_out) const { return slot_out > latest_.slot_out; }
  /// A large mark raises the limits, so that writing marks takes at most about a third of the time.
  bool is_due(slot_number slot_out) const {
    return is_point_due(slot_out) || std::chrono::nanoseconds{work_} >= work_limit()
           || bytes_ >= std::max<uint64_t>(max_bytes, 2 * latest_.mark.size());
  }
  /// Returns how long the next commit may wait even if it is not due, or `nullopt` if there is nothing to commit.
  std::optional<std::chrono::nanoseconds> max_delay(slot_number slot_out) const {
    if (latest_.has_left_work)
      return work_limit();
    return has_changes(slot_out) ? std::optional{work_limit() * (max_age / max_work)} : std::nullopt;
  }
  /// Returns the points that a commit at `slot_out` stores.
  retention_points next_points(slot_number slot_out) const {
    auto& [older, newer, bytes_since] = latest_.points;
    return is_point_due(slot_out) ? retention_points{newer, slot_out} : retention_points{older, newer, bytes_since + bytes_};
  }
  void on_committed(stored_commit done) {
    latest_ = std::move(done);
    bytes_ = work_ = 0;
  }

  const stored_commit& latest() const { return latest_; }

private:
  std::chrono::nanoseconds work_limit() const {
    constexpr uint64_t work_per_mark_byte = 40;
    return std::max<std::chrono::nanoseconds>(max_work, std::chrono::nanoseconds{work_per_mark_byte * latest_.mark.size()});
  }

  bool is_point_due(slot_number slot_out) const {
    auto& points = latest_.points;
    auto bytes = points.bytes_since + bytes_;
    auto is_far = bytes >= std::min(latest_.directory_bytes / 4, max_point_bytes) || slot_out - points.newer >= max_point_slots;
    return (bytes >= after_bytes_ && is_far) || (points.newer < wanted_ && wanted_ <= slot_out);
  }

  uint64_t after_bytes_;
  stored_commit latest_;
  uint64_t bytes_ = 0; // since the latest commit
  uint64_t work_ = 0;
  slot_number wanted_ = 0;
};

} // namespace synod
