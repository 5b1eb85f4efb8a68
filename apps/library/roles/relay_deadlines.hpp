// Decides when a repeated p2a must avoid the relays.
#pragma once

#include "synod/actors/role/timing.hpp"
#include "synod/messages/roles.hpp"

namespace synod {

/// Gives each relayed slot of the local leader a deadline, after which its p2a's go directly. Reminders overtake the relays, so
/// without such a time the leader would send most values twice.
///
/// The time is half of what the leader allows for the bytes in flight (`timing::allowance`). The pauses between reminders double,
/// so the direct copy leaves before the leader counts as stalled. A fixed time would be too long for one small value, and too
/// short for a large one.
///
/// Bound: one entry for each slot of the leader's window.
class relay_deadlines {
public:
  using time_point = caf::actor_clock::time_point;
  static constexpr std::chrono::milliseconds min_time{150}; ///< after the deferred p2a's, and before the first reminder

  /// Returns whether this p2a may take a relay. The first call for a slot sets its deadline.
  bool admit(const message<schema::Pvalue>& pvalue, time_point now) {
    auto under = ballot_of(pvalue->getBallot());
    auto slot = pvalue->getSlot();
    if (under < ballot_ || slot < pvalue->getDecidedBelow()) // A slot that is decided again would lose its entry too early.
      return false;
    auto decided_below = std::exchange(ballot_, under) == under ? pvalue->getDecidedBelow() : UINT64_MAX;
    for (; !slots_.empty() && slots_.begin()->first < decided_below; slots_.erase(slots_.begin()))
      bytes_ -= slots_.begin()->second.bytes;
    auto [found, is_new] = slots_.try_emplace(slot);
    if (is_new) {
      bytes_ += pvalue.size_bytes();
      found->second = {pvalue.size_bytes(), now + std::max(min_time, timing::allowance(bytes_) / 2)};
    }
    return now < found->second.deadline;
  }

private:
  struct relayed_slot {
    size_t bytes;
    time_point deadline;
  };

  ballot ballot_;
  std::map<slot_number, relayed_slot> slots_;
  size_t bytes_ = 0;
};

} // namespace synod
