// The p2a's that flow control has blocked.
#pragma once

#include "synod/messages/ballot.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <vector>

namespace synod {

/// For each acceptor, the slots whose p2a flow control has blocked. A slot waits until the acceptor has acknowledged enough bytes
/// (credit), until the slot is decided, or until the connection ends. Bound: one entry for each proposal and acceptor.
class waiting_for_credit {
public:
  bool empty() const { return slots_.empty(); }

  bool contains(node_id acceptor, slot_number slot) const {
    return slots_.contains(acceptor) && slots_.at(acceptor).contains(slot);
  }
  void insert(node_id acceptor, slot_number slot) { slots_[acceptor].insert(slot); }

  /// Removes a decided slot for all acceptors.
  void erase(slot_number slot) {
    for (auto i = slots_.begin(); i != slots_.end();) {
      i->second.erase(slot);
      i = i->second.empty() ? slots_.erase(i) : std::next(i);
    }
  }

  /// Removes all slots of an acceptor.
  void forget(node_id acceptor) { slots_.erase(acceptor); }

  /// Removes and returns the lowest slots until they use up `credit_bytes`. The last one may exceed the credit.
  template <class SizeOf>
  std::vector<slot_number> take(node_id acceptor, uint64_t credit_bytes, SizeOf bytes_of) {
    std::vector<slot_number> fit;
    auto waiting = slots_.find(acceptor);
    if (waiting == slots_.end())
      return fit;
    auto& slots = waiting->second;
    while (!slots.empty()) {
      if (credit_bytes == 0)
        return fit;
      credit_bytes -= std::min<uint64_t>(bytes_of(*slots.begin()), credit_bytes);
      fit.push_back(*slots.begin());
      slots.erase(slots.begin());
    }
    slots_.erase(waiting);
    return fit;
  }

private:
  std::map<node_id, std::set<slot_number>> slots_;
};

} // namespace synod
