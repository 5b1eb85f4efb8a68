// Finds chosen values in the acceptors' replies to Learn.
#pragma once

#include "synod/messages/roles.hpp"

#include <map>
#include <optional>
#include <vector>

namespace synod {

/// Compares the pvalues that acceptors report. A value is chosen if a quorum accepted it under the same ballot, at any time.
///
/// To save bandwidth, acceptors first send only ballots, for many slots at once. One acceptor of the quorum then sends values.
/// `catch_up` decides which acceptors to ask.
class reported_votes {
public:
  reported_votes(configurations members, uint64_t window) : members_{std::move(members)}, window_{window} {}

  /// Call when a new configuration was decided.
  void reconfigure(const configurations& members) { members_ = members; }

  /// Sets the first wanted slot and drops the reports for lower slots.
  void begin(slot_number first);
  /// Drops the reported ballots before a new attempt, because they may have changed. Keeps the values.
  void forget() { reports_.clear(); }

  /// Returns true if the acceptor has reported neither on the first wanted slot, nor that its log ends before that slot.
  bool needs_ballots(node_id acceptor) const;
  /// Returns whether a value for the first wanted slot has arrived, chosen or not.
  bool has_value() const { return values_.contains(first_); }
  /// Returns the acceptors that have the chosen value of the first wanted slot. The set is empty if the reports prove no value
  /// chosen, or if that value has arrived.
  node_set sources() const;
  /// Returns whether any acceptor has reported this ballot for the slot.
  bool is_accepted(slot_number slot, ballot under) const { return !voters(slot, under).empty(); }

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

  node_set voters(slot_number slot, ballot under) const;
  std::optional<ballot> chosen_ballot() const;

  configurations members_;
  uint64_t window_;
  slot_number first_ = 0;
  std::map<node_id, report> reports_; // per acceptor
  pvalue_map values_;
};

} // namespace synod
