// The leader's data for `synod-ctl explain`.
#pragma once

#include "synod/actors/role/descriptions/recent_slots.hpp"
#include "synod/actors/role/descriptions/slot_description.hpp"

namespace synod {

/// Remembers when recent slots were proposed and decided, by the local wall clock in milliseconds since 1970. The history is in
/// memory only, and recent_slots.hpp bounds it.
class proposal_history {
public:
  /// Records the start of a commander. Replaces the slot's entry from an earlier ballot.
  void proposed(slot_number slot, ballot under, node_id proposer, int64_t now_ms) {
    if (auto* times = slots_.at(slot))
      *times = {under, proposer, now_ms, 0};
  }
  void decided(slot_number slot, int64_t now_ms) {
    if (slots_.find(slot))
      slots_.at(slot)->decided_ms = now_ms;
  }

  message<schema::RoleStatus> explain(slot_number slot) const {
    builder<schema::SlotFacts> facts;
    if (auto* times = slots_.find(slot)) {
      write(times->under, facts->initBallot());
      facts->setProposer(times->proposer);
      facts->getLeader().setProposedAt(times->proposed_ms);
      facts->getLeader().setDecidedAt(times->decided_ms);
    }
    return slot_status("leader", *facts);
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
