// Decisions that wait to be performed.
#pragma once

#include "synod/messages/roles.hpp"

#include <cstddef>

namespace synod {

/// `decisions` of the paper's figure 1, from slot_out on. A decision is removed when it is performed.
///
/// Bounds: `slots` slots from slot_out on, and `bytes`. The decision for slot_out is always stored. Decisions beyond the bounds
/// are dropped, and the replica learns them again later (catch_up.hpp).
class decisions {
public:
  struct limits {
    slot_number slots;
    size_t bytes;
  };

  explicit decisions(limits bounds) : limits_{bounds} {}

  /// Stores a decision unless its slot was performed. A duplicate must have the same value (R1). Returns false if the decision is
  /// dropped because of the bounds.
  bool take(const message<schema::Pvalue>& pvalue, slot_number slot_out);

  bool can_store(const message<schema::Pvalue>& pvalue, slot_number slot_out) const {
    auto slot = pvalue->getSlot();
    return slot == slot_out || (slot < slot_out + limits_.slots && bytes_ + pvalue.size_bytes() <= limits_.bytes);
  }
  bool has(slot_number slot) const { return all_.contains(slot); }
  /// Requires `has(slot)`.
  const message<schema::Pvalue>& at(slot_number slot) const { return all_.at(slot); }
  /// Removes and returns the decision for `slot_out`. Requires `has(slot_out)`.
  message<schema::Pvalue> next(slot_number slot_out);

  /// Drops the decisions below `slot_out`, after a snapshot was installed.
  void skip_to(slot_number slot_out);

  /// Returns the slot after the highest stored decision, or 0 if there is none.
  slot_number end() const { return all_.empty() ? 0 : all_.rbegin()->first + 1; }
  const pvalue_map& all() const { return all_; }
  size_t bytes() const { return bytes_; }

private:
  void subtract_bytes(const message<schema::Pvalue>& pvalue);

  limits limits_;
  pvalue_map all_;
  size_t bytes_ = 0;
};

} // namespace synod
