// Timestamps of recent votes, for `synod-ctl explain`.
#pragma once

#include "synod/actors/role/internal/explained.hpp"
#include "synod/actors/role/internal/recent_slots.hpp"

#include <vector>

namespace synod {

/// Records when recent slots were accepted and became durable, in wall clock milliseconds since 1970. The history is bounded by
/// `recent_slots` and lost on restart.
class accepted_history {
public:
  /// Records an accept, replacing the slot's earlier history.
  void accepted(slot_number slot, ballot under, int64_t now_ms) {
    if (auto* x = slots_.at(slot))
      *x = {under, now_ms, 0};
  }
  /// Records the first time that the durable vote for this ballot is sent.
  void durable(slot_number slot, ballot under, int64_t now_ms) {
    auto* x = slots_.find(slot) ? slots_.at(slot) : nullptr;
    if (x && x->under == under && x->durable_ms == 0)
      x->durable_ms = now_ms;
  }

  std::vector<status_entry> entries(slot_number slot) const {
    auto* x = slots_.find(slot);
    if (!x)
      return {};
    std::vector<status_entry> all;
    add(all, "last ballot", to_string(x->under));
    add(all, "accepted at ms", x->accepted_ms);
    if (x->durable_ms != 0)
      add(all, "durable at ms", x->durable_ms);
    return all;
  }

private:
  struct entry {
    ballot under;
    int64_t accepted_ms = 0;
    int64_t durable_ms = 0; // 0 until the vote is sent
  };
  recent_slots<entry> slots_;
};

} // namespace synod
