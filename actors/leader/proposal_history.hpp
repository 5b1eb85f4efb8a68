// The leader's data for `synod-ctl explain`.
#pragma once

#include "synod/actors/role/internal/explained.hpp"
#include "synod/actors/role/internal/recent_slots.hpp"

#include <vector>

namespace synod {

/// Remembers when recent slots were proposed and decided, by the local wall clock in milliseconds since 1970. The history is in
/// memory only, and recent_slots.hpp bounds it.
class proposal_history {
public:
  /// Records the start of a commander. Replaces the slot's entry from an earlier ballot.
  void proposed(slot_number slot, ballot under, node_id proposer, int64_t now_ms) {
    if (auto* x = slots_.at(slot))
      *x = {under, proposer, now_ms, 0};
  }
  void decided(slot_number slot, int64_t now_ms) {
    if (slots_.find(slot))
      slots_.at(slot)->decided_ms = now_ms;
  }

  std::vector<status_entry> entries(slot_number slot) const {
    auto* x = slots_.find(slot);
    if (!x)
      return {};
    std::vector<status_entry> all;
    add(all, "ballot", to_string(x->under));
    add(all, "proposer", int64_t{x->proposer});
    add(all, "proposed at ms", x->proposed_ms);
    if (x->decided_ms != 0)
      add(all, "decided at ms", x->decided_ms);
    return all;
  }

private:
  struct entry {
    ballot under;
    node_id proposer = 0;
    int64_t proposed_ms = 0;
    int64_t decided_ms = 0; // 0 unless this leader decided the slot
  };
  recent_slots<entry> slots_;
};

} // namespace synod
