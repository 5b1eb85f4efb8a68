// Records when recent slots were received and performed, for `synod-ctl explain`.
#pragma once

#include "synod/actors/role/internal/explained.hpp"
#include "synod/actors/role/internal/recent_slots.hpp"

#include <vector>

namespace synod {

/// Covers the most recent slots since the start (recent_slots.hpp), except those that a snapshot skipped. Times are milliseconds
/// since 1970 on this host's wall clock.
class performed_history {
public:
  /// Records the arrival of the first decision for `slot`.
  void received(slot_number slot, int64_t now_ms) {
    if (auto* x = slots_.at(slot); x && x->received_ms == 0)
      x->received_ms = now_ms;
  }
  void performed(const message<schema::Pvalue>& decided, int64_t now_ms) {
    auto* x = slots_.at(decided->getSlot());
    if (!x)
      return;
    x->under = ballot_of(decided->getBallot());
    x->proposer = decided->getProposer();
    x->requests = decided->getValue().getRequests().size();
    x->bytes = decided.size_bytes();
    x->performed_ms = now_ms;
  }

  std::vector<status_entry> entries(slot_number slot) const {
    auto* x = slots_.find(slot);
    if (!x)
      return {};
    std::vector<status_entry> all;
    if (x->received_ms != 0)
      add(all, "decision heard at ms", x->received_ms);
    if (x->performed_ms == 0)
      return all;
    add(all, "performed at ms", x->performed_ms);
    add(all, "ballot", to_string(x->under));
    add(all, "proposer", int64_t{x->proposer});
    add(all, "requests", int64_t{x->requests});
    add(all, "bytes", static_cast<int64_t>(x->bytes));
    return all;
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
