// The operations from which a replica has durably abstained, and their outcomes.
#pragma once

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/messages/interruption.hpp"
#include "synod/messages/message.hpp"

#include <optional>
#include <set>
#include <vector>

namespace synod {

/// A replica that *abstains* from an operation will not be the first to perform it.
///
/// The operations that this replica must not simply perform when it meets them, also in a replay. An entry is an abstention whose
/// outcome is unknown, or has the outcome. A replica that has only followed its peers stores their failures here too.
///
/// Bound: `max_size` entries, which fit into one block of the file. A further entry drops the oldest one. The replica then never
/// performs that slot or an earlier one alone.
class abstentions {
public:
  using outcome = schema::Abstentions::Outcome;
  static constexpr auto& max_size = shrinkable<"replica: stored promises", 128, 3>();

  abstentions() = default;
  explicit abstentions(schema::Abstentions::Reader stored);
  message<schema::Abstentions> to_message(node_id owner) const;

  /// Adds an entry, or replaces that of the same operation. A known outcome must not change.
  void set(const failed_operation& subject, outcome result);
  /// Counts the changes, so that the owner knows when to store this object.
  uint64_t revision() const { return revision_; }

  /// Returns the abstention in this slot whose outcome is unknown, or `nullopt`.
  std::optional<failed_operation> open_in(slot_number slot) const;
  std::optional<outcome> outcome_of(const operation_id& id) const;
  /// Returns the failures in the slot of `end` that precede `end`.
  slot_failures failures_before(const operation_id& end) const;
  slot_failures failures_in(slot_number slot) const { return failures_before({slot, UINT32_MAX}); }
  /// Returns the slots that have an entry.
  std::set<slot_number> slots() const;
  /// Returns whether this slot or a later one has an entry.
  bool reaches(slot_number slot) const { return !entries_.empty() && entries_.back().subject.operation.slot >= slot; }
  bool may_have_forgotten(slot_number slot) const { return slot < forgotten_below_; }
  /// Returns whether a further entry would drop none that a restart from `restart_slot` needs.
  bool has_space(slot_number restart_slot) const {
    return entries_.size() < max_size || entries_.front().subject.operation.slot < restart_slot;
  }

private:
  struct entry {
    failed_operation subject;
    outcome result;
  };

  std::vector<entry> entries_; // in the order of the log
  slot_number forgotten_below_ = 0;
  uint64_t revision_ = 0;
};

} // namespace synod
