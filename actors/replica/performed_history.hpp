// Records when recent slots were received and performed, for `synod-ctl explain`.
#pragma once

#include "synod/actors/role/internal/recent_slots.hpp"
#include "synod/actors/role/internal/slot_description.hpp"

#include <vector>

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
    auto known = entries(slot);
    add(known, "slot_out", static_cast<int64_t>(slot_out));
    return role_status("replica", known);
  }

private:
  std::vector<status_entry> entries(slot_number slot) const {
    auto* times = slots_.find(slot);
    if (!times)
      return {};
    std::vector<status_entry> all;
    if (times->received_ms != 0)
      add(all, "decision received at ms", times->received_ms);
    if (times->performed_ms == 0)
      return all;
    add(all, "performed at ms", times->performed_ms);
    add(all, "ballot", to_string(times->under));
    add(all, "proposer", int64_t{times->proposer});
    add(all, "requests", int64_t{times->requests});
    add(all, "bytes", static_cast<int64_t>(times->bytes));
    return all;
  }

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
