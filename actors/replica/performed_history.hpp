// Records when recent slots were received and performed, for `synod-ctl explain`.
#pragma once

#include "synod/actors/role/descriptions/recent_slots.hpp"
#include "synod/actors/role/descriptions/slot_description.hpp"

namespace synod {

/// Covers the most recent slots since the start (recent_slots.hpp), except those that a snapshot skipped. Times are milliseconds
/// since 1970 on this host's wall clock.
class performed_history {
public:
  /// Records the arrival of the first decision for `slot`.
  void received(slot_number slot, int64_t now_ms) {
    if (auto* times = slots_.at(slot); times && times->received_ms == 0)
      times->received_ms = now_ms;
  }
  void performed(const message<schema::Pvalue>& decided, int64_t now_ms) {
    auto* times = slots_.at(decided->getSlot());
    if (!times)
      return;
    times->under = ballot_of(decided->getBallot());
    times->proposer = decided->getProposer();
    times->requests = decided->getValue().getRequests().size();
    times->bytes = decided.size_bytes();
    times->performed_ms = now_ms;
  }

  message<schema::RoleStatus> explain(slot_number slot, slot_number slot_out) const {
    builder<schema::SlotFacts> facts;
    auto times = slots_.find(slot) ? *slots_.find(slot) : entry{};
    facts->getReplica().setSlotOut(slot_out);
    facts->getReplica().setReceivedAt(times.received_ms);
    facts->getReplica().setPerformedAt(times.performed_ms);
    if (times.performed_ms != 0) {
      write(times.under, facts->initBallot());
      facts->setProposer(times.proposer);
      facts->getValue().setRequests(times.requests);
      facts->getValue().setBytes(times.bytes);
    }
    return slot_status("replica", *facts);
  }

private:
  struct entry {
    ballot under; // of the decision
    node_id proposer = 0;
    uint32_t requests = 0;
    uint64_t bytes = 0;
    int64_t received_ms = 0;  // 0: the value was learned from acceptors
    int64_t performed_ms = 0; // 0: not performed
  };
  recent_slots<entry> slots_;
};

} // namespace synod
