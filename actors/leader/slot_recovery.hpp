// Deciding slots again for a replica that cannot learn them.
#pragma once

#include "synod/actors/leader/decided_slots.hpp"
#include "synod/messages/roles.hpp"

#include <chrono>
#include <optional>
#include <utility>
#include <vector>

namespace synod {

/// Recovers slots that a replica needs but cannot learn, because it finds no quorum that accepted the same ballot. The leader
/// runs a scout for these slots under its active ballot. This class limits the range, and selects the values to propose again.
///
/// Bounds: one recovery at a time, of at most `max_slots`. Other requests are dropped, because replicas repeat them. A request
/// replaces a recovery whose quorum does not answer, or which has waited for a slot in doubt for `max_doubt_time`. Its partial
/// result is dropped, because only a quorum proves that nothing was chosen (C2). Without a quorum no recovery starts, and the
/// replica needs a snapshot.
class slot_recovery {
public:
  static constexpr slot_number max_slots = 256;
  static constexpr std::chrono::milliseconds max_doubt_time{1000};

  using time_point = std::chrono::steady_clock::time_point;

  /// [first, second)
  using range = std::pair<slot_number, slot_number>;

  bool in_progress() const { return in_progress_; }

  /// Returns the part of [first, end) below `limit` that a new scout should request, or `nullopt` if no recovery can start.
  std::optional<range> start(slot_number first, slot_number end, slot_number limit, const configurations& members,
                             const node_set& answering, time_point now);
  /// Returns why `start` last returned `nullopt`.
  const char* refusal() const { return refusal_; }
  void on_slot_in_doubt(time_point now) { in_doubt_since_ = in_doubt_since_.value_or(now); }

  /// Returns the slots to propose again with their pvalues, in ascending order. A slot for which no acceptor reported a pvalue
  /// gets a null pvalue, which means a no-op. The no-op is needed because reads may wait for the slot if an acceptor outside the
  /// quorum has accepted it. Slots below `adopted_from` were decided before the leader became active, so they never get a no-op.
  std::vector<std::pair<slot_number, message<schema::Pvalue>>> finish(adopted result, slot_number adopted_from,
                                                                      const decided_slots& decided);

private:
  std::nullopt_t refuse(const char* reason) {
    refusal_ = reason;
    return std::nullopt;
  }

  const char* refusal_ = "";
  bool in_progress_ = false;
  slot_number first_ = 0; // of the range being recovered
  slot_number end_ = 0;
  std::optional<time_point> in_doubt_since_;
};

} // namespace synod
