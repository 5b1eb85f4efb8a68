// The scout's rule for acceptors with damaged logs.
#pragma once

#include "synod/messages/roles.hpp"

#include <map>
#include <optional>

namespace synod {

/// Upholds D2 (messages/protocol.md). In the paper, a quorum's replies contain every value that may be chosen, because acceptors
/// forget nothing (A3). An acceptor in doubt may have forgotten votes. For a doubted slot, that acceptor therefore counts only if
/// some reply has a pvalue with at least the doubted ballot. No lost vote could then change the result of pmax.
///
/// Simpler rules fail. Proceeding once all acceptors have answered can replace a chosen value. Never counting an acceptor in
/// doubt stops the cluster although each lost vote has a copy.
///
/// Bound: one entry for each acceptor.
class doubted_votes {
public:
  /// Call for each chunk of a p1b, because an acceptor may restart between two chunks.
  void add(node_id acceptor, const doubt& lost) {
    if (lost)
      doubts_[acceptor].merge(lost);
  }

  /// Returns the first slot in [first, end) for which too few acceptors count, or `nullopt` if there is none. `promised` must
  /// contain a quorum for the whole range.
  std::optional<slot_number> first_blocked(slot_number first, slot_number end, const configurations& members,
                                           const node_set& promised, const pvalue_map& pmax) const {
    // The acceptors that count without any pvalue also count for all later slots.
    for (auto slot = first; slot < end && !members.promised(slot, end, counted(promised, slot, {})); ++slot) {
      auto found = pmax.find(slot);
      auto highest = found == pmax.end() ? ballot{} : ballot_of(found->second->getBallot());
      if (!members.promised(slot, slot + 1, counted(promised, slot, highest)))
        return slot;
    }
    return std::nullopt;
  }

private:
  node_set counted(const node_set& promised, slot_number slot, ballot highest) const {
    node_set all;
    for (auto acceptor : promised)
      if (auto found = doubts_.find(acceptor); found == doubts_.end() || !found->second.may_hide(slot, highest))
        all.insert(acceptor);
    return all;
  }

  std::map<node_id, doubt> doubts_;
};

} // namespace synod
