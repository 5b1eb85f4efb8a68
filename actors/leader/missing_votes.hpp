// The slots that an acceptor may lack after a leadership transfer.
#pragma once

#include "synod/actors/leader/slot_recovery.hpp"

#include <algorithm>
#include <map>
#include <optional>

namespace synod {

/// Tracks how far each acceptor has voted under one ballot. An acceptor that has promised the successor's ballot refuses the
/// p2a's that are still deferred or in flight, although its node serves their writes. A restore from that node would lack them,
/// so the successor decides these slots again. Sending the p2a's at the step-down would be too late, because the promise comes
/// first.
///
/// Bound: one entry for each acceptor.
class missing_votes {
public:
  /// `first_slot` is the first slot of the ballot.
  explicit missing_votes(slot_number first_slot) : first_slot_{first_slot} {}

  /// Notes that the acceptor needs no slot below `end`. Acceptors receive their p2a's in order, so the latest vote suffices.
  void complete_below(node_id acceptor, slot_number end) {
    auto& known = complete_below_[acceptor];
    known = std::max(known, end);
  }

  /// Returns the slots below `end` that any of `acceptors` may lack, or `nullopt` if there are none. Returns only the latest
  /// slots if one recovery cannot cover all, because the votes for the earlier ones probably just wait for a disk.
  std::optional<slot_recovery::range> slots(const node_set& acceptors, slot_number end) const {
    auto first = end;
    for (auto acceptor : acceptors) {
      auto known = complete_below_.find(acceptor);
      first = std::min(first, known == complete_below_.end() ? first_slot_ : std::max(first_slot_, known->second));
    }
    if (first == end)
      return std::nullopt;
    return slot_recovery::range{end - std::min(end - first, slot_recovery::max_slots), end};
  }

private:
  slot_number first_slot_;
  std::map<node_id, slot_number> complete_below_;
};

} // namespace synod
