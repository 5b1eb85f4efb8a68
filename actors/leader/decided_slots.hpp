// The slots that a leader knows to be decided.
#pragma once

#include "synod/messages/ballot.hpp"

#include <set>

namespace synod {

/// A set of slots: a prefix without holes, and single slots after it. The leader's limit on proposals bounds the single slots.
class decided_slots {
public:
  explicit decided_slots(slot_number below = 1) : below_{below} {}

  /// Returns the first slot that is not known to be decided.
  slot_number below() const { return below_; }
  bool contains(slot_number slot) const { return slot < below_ || above_.contains(slot); }
  /// Returns the slot after the highest decided slot.
  slot_number end() const { return above_.empty() ? below_ : *above_.rbegin() + 1; }

  /// Returns false if the slot was already in the set.
  bool insert(slot_number slot) {
    if (slot != below_)
      return slot > below_ && above_.insert(slot).second;
    ++below_;
    advance();
    return true;
  }

  /// Adds all slots below `slot`.
  void insert_below(slot_number slot) {
    if (slot <= below_)
      return;
    below_ = slot;
    above_.erase(above_.begin(), above_.lower_bound(slot));
    advance();
  }

private:
  void advance() {
    for (; !above_.empty() && *above_.begin() == below_; ++below_)
      above_.erase(above_.begin());
  }

  slot_number below_;
  std::set<slot_number> above_;
};

} // namespace synod
