// Timestamps of recent votes, for `synod-ctl explain`.
#pragma once

#include "synod/actors/role/descriptions/recent_slots.hpp"
#include "synod/actors/role/descriptions/slot_description.hpp"

namespace synod {

/// Records when recent slots were accepted and became durable, in wall clock milliseconds since 1970. The history is bounded by
/// `recent_slots` and lost on restart.
class accepted_history {
public:
  /// Records an accept, replacing the slot's earlier history.
  void accepted(slot_number slot, ballot under, int64_t now_ms) {
    if (auto* times = slots_.at(slot))
      *times = {under, now_ms, 0};
  }
  /// Records the first time that the durable vote for this ballot is sent.
  void durable(slot_number slot, ballot under, int64_t now_ms) {
    auto* times = slots_.find(slot) ? slots_.at(slot) : nullptr;
    if (times && times->under == under && times->durable_ms == 0)
      times->durable_ms = now_ms;
  }

  void describe(slot_number slot, schema::SlotFacts::Acceptor::Builder to) const {
    if (auto* times = slots_.find(slot)) {
      write(times->under, to.initLastBallot());
      to.setAcceptedAt(times->accepted_ms);
      to.setDurableAt(times->durable_ms);
    }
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
