// Decides after which batches the replicas compare their states.
#pragma once

#include "synod/actors/role/flow/backoff.hpp"
#include "synod/messages/configuration.hpp"
#include "synod/messages/paxos.capnp.h"

#include <algorithm>
#include <chrono>

namespace synod {

/// The proposing replica marks a batch, and all replicas start a snapshot directly after that batch. A routine comparison takes
/// the place of a snapshot that is about to be due, at most once per `interval`. The other snapshots keep their jitter, so that
/// the disks of all nodes are rarely busy together.
///
/// Even an idle cluster compares every hour. A state above `bytes_per_hour` waits longer in proportion, up to `max_interval`.
/// These comparisons also replace old records and snapshots before damage can accumulate in them.
class comparison_schedule {
public:
  using time_point = backoff::time_point;
  using mark = schema::Batch::Comparison;

  static constexpr std::chrono::hours max_interval{24};
  static constexpr uint64_t bytes_per_hour = 256u << 20;

  /// An `interval` of 0 turns routine comparisons off.
  comparison_schedule(std::chrono::milliseconds interval, time_point now) : interval_{interval}, earliest_{now}, previous_{now} {
    set_snapshot_bytes(0);
  }

  /// Sets the size of the latest snapshot, as the cost of a comparison.
  void set_snapshot_bytes(uint64_t bytes) {
    std::chrono::minutes proportional{static_cast<int64_t>(bytes / (bytes_per_hour / 60))};
    longest_ = std::max(interval_, std::clamp<std::chrono::milliseconds>(proportional, std::chrono::hours{1}, max_interval));
  }

  /// Asks for a comparison at a slot_out above `above`. Returns false if there already was one.
  bool request(slot_number above) {
    is_requested_ |= marked_ <= above;
    return marked_ <= above;
  }
  /// Returns whether a batch is needed even without requests.
  bool needs_batch(time_point now) const { return next(false, now) != mark::NONE; }

  /// Returns the mark for the next batch.
  mark next(bool snapshot_is_near, time_point now) const {
    auto is_due = interval_.count() > 0 && now >= (snapshot_is_near ? earliest_ : previous_ + longest_);
    return is_requested_ ? mark::REQUESTED : is_due ? mark::ROUTINE : mark::NONE;
  }
  /// Call after proposing a marked batch. If another value wins the slot, synod-ctl asks again, and a routine waits its turn.
  void on_proposed(time_point now) {
    is_requested_ = false;
    earliest_ = now + interval_;
    previous_ = now;
  }
  /// Call when the snapshot for a comparison starts.
  void on_started(slot_number slot_out, time_point now) {
    marked_ = slot_out;
    on_proposed(now);
  }
  /// Returns the slot_out of the latest comparison that has started, or 0.
  slot_number marked() const { return marked_; }

private:
  std::chrono::milliseconds interval_;
  time_point earliest_;
  time_point previous_; // the latest comparison, or the start of the replica
  std::chrono::milliseconds longest_{};
  slot_number marked_ = 0;
  bool is_requested_ = false;
};

} // namespace synod
