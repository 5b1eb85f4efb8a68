// A ring buffer with one entry for each recent slot.
#pragma once

#include "synod/messages/ballot.hpp"

#include <cstddef>
#include <utility>
#include <vector>

namespace synod {

/// Keeps the history of recent slots in memory, for `synod-ctl explain`.
///
/// Bounds: `max_entries` entries. A slot overwrites the slot that is `max_entries` lower.
template <class Entry>
class recent_slots {
public:
  static constexpr size_t max_entries = 4096;

  /// Returns the slot's entry and creates it if necessary. Returns null if a later slot occupies its position.
  Entry* at(slot_number slot) {
    if (entries_.empty())
      entries_.resize(max_entries);
    auto& [known, entry] = entries_[slot % max_entries];
    if (known > slot)
      return nullptr;
    if (known < slot) {
      known = slot;
      entry = Entry{};
    }
    return &entry;
  }

  /// Returns the slot's entry, or null if it was never created or was overwritten.
  const Entry* find(slot_number slot) const {
    if (entries_.empty() || entries_[slot % max_entries].first != slot || slot == 0)
      return nullptr;
    return &entries_[slot % max_entries].second;
  }

private:
  std::vector<std::pair<slot_number, Entry>> entries_; // slot 0 means unused
};

} // namespace synod
