// Decides when writes wait for a snapshot.
#pragma once

#include "synod/messages/ballot.hpp"

#include <chrono>
#include <optional>

namespace synod {

/// Keeps writes out of the log while a snapshot reads the live state (`snapshot_source::delays_writes`). A decided write would
/// block all later slots, and with them all reads and the renewals of singletons. So the proposing replica holds writes back
/// first, and starts its snapshot when its proposals are performed. Any other replica pauses, and its idle clients switch.
///
/// Bounds: `max_drain_time` and `max_time`.
class write_hold {
public:
  using time_point = std::chrono::steady_clock::time_point;

  /// A snapshot waits this long for proposals. On full disks, they may in turn wait for the snapshot.
  static constexpr std::chrono::seconds max_drain_time{1};
  /// Writes wait this long for a slow disk. They are then proposed, so that other replicas can perform them.
  static constexpr std::chrono::seconds max_time{10};

  /// All replicas will start a snapshot directly after this slot.
  void on_comparison_proposed(slot_number slot) { compared_after_ = slot; }

  /// `needs_state`: a snapshot is due, or reads the live state. `has_proposals`: this replica has proposals in flight.
  void update(bool needs_state, bool has_proposals, slot_number slot_out, time_point now) {
    if (!has_proposals)
      compared_after_ = 0; // A change of the leader may have dropped the proposal.
    since_ = needs_state || slot_out <= compared_after_ ? std::optional{since_.value_or(now)} : std::nullopt;
    is_active_ = since_ && now - *since_ < max_time;
    is_draining_ = since_ && now - *since_ < max_drain_time && has_proposals;
  }

  /// Returns whether writes wait.
  bool is_active() const { return is_active_; }
  /// Returns whether a snapshot that is due should start later.
  bool is_draining() const { return is_draining_; }
  /// Returns true if no snapshot needs the state, or is about to.
  bool is_idle() const { return !since_ && compared_after_ == 0; }

private:
  slot_number compared_after_ = 0;
  std::optional<time_point> since_;
  bool is_active_ = false;
  bool is_draining_ = false;
};

} // namespace synod
