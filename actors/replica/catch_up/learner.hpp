// Finds chosen values in the acceptors' replies to Learn.
#pragma once

#include "synod/messages/roles.hpp"

#include <map>
#include <vector>

namespace synod {

/// Compares the pvalues that acceptors report. A value is chosen if a quorum accepted it under the same ballot, at any time.
///
/// To save bandwidth, only one acceptor sends values, a few slots per reply. The others send only ballots, for many slots at
/// once. `catch_up` decides which acceptors to ask.
class learner {
public:
  learner(configurations members, uint64_t window) : members_{std::move(members)}, window_{window} {}

  /// Call when a new configuration was decided.
  void reconfigure(const configurations& members) { members_ = members; }

  /// Sets the first wanted slot and drops the reports for lower slots.
  void begin(slot_number first);
  /// Drops all reports, before a new attempt.
  void forget();

  /// Returns true if the acceptor has not reported on the first wanted slot.
  bool needs_ballots(node_id acceptor) const;

  /// Returns true if all of `nodes` have reported on the first wanted slot, and no quorum accepted it under one ballot. Asking
  /// them again would not help. If the slot `is_decided`, no vote is in flight, so a log that ends before it counts as a report.
  bool is_inconclusive(const node_set& nodes, bool is_decided) const;

  void on_learned(const message<schema::Learned>& learned);
  /// Returns the wanted pvalues that are known to be chosen, in slot order. Stops after WINDOW slots, because the configuration
  /// of later slots is unknown.
  std::vector<message<schema::Pvalue>> chosen() const;

private:
  struct report {
    slot_number next_slot = 0;  ///< the acceptor has reported on the slots below this one
    slot_number empty_from = 0; ///< the first slot of its latest reply that covered no slot, because its log ends earlier
    std::map<slot_number, ballot> ballots;
  };

  configurations members_;
  uint64_t window_;
  slot_number first_ = 0;
  std::map<node_id, report> reports_; // per acceptor
  pvalue_map values_;
};

} // namespace synod
