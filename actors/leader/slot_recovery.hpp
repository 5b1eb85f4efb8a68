// Deciding again what a replica cannot learn.
#pragma once

#include "synod/actors/leader/decided_slots.hpp"
#include "synod/messages/roles.hpp"

#include <chrono>
#include <optional>
#include <utility>
#include <vector>

namespace synod {

/// Slots of which a replica says that they are decided, or should be, and that the acceptors it reaches cannot tell it their
/// values. A scout asks a majority about them under the ballot that its leader is active under; what it tells is decided again.
///
/// One recovery at a time, of `max_slots`: requests that arrive meanwhile are dropped, because replicas repeat them. A recovery
/// that no acceptor answers for `patience` gives way to the next request. Its partial result is dropped: only a
/// quorum shows that nothing was accepted (C2). No recovery begins without a reachable quorum: the replica then needs a snapshot.
class slot_recovery {
public:
  static constexpr slot_number max_slots = 256;
  static constexpr std::chrono::milliseconds patience{1000};

  using time_point = std::chrono::steady_clock::time_point;

  /// [first, second)
  using range = std::pair<slot_number, slot_number>;

  bool under_way() const { return under_way_; }

  /// The slots below `limit` for a new scout, or none if no recovery begins. `reached`: acceptors.
  std::optional<range> begin(slot_number first, slot_number end, slot_number limit, const configurations& members,
                             const node_set& reached, time_point now);
  /// An acceptor has answered the scout.
  void answered(time_point now) { answered_ = now; }

  /// What has to be proposed again, by slot, in ascending order; null: a no-op, also where nothing was accepted: the replica has
  /// heard of an acceptor that accepted something there, and waits. `adopted_from` is the first slot that the leader
  /// was adopted for; everything below was decided then.
  std::vector<std::pair<slot_number, message<schema::Pvalue>>> end(adopted told, slot_number adopted_from,
                                                                   const decided_slots& decided);

private:
  bool under_way_ = false;
  slot_number end_ = 0; // of the range that is asked about
  time_point answered_{};
};

} // namespace synod
