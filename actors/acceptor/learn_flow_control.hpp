// Flow control towards the replicas that learn from an acceptor.
#pragma once

#include "synod/actors/role/flow_control.hpp"

#include <caf/actor_addr.hpp>

#include <algorithm>
#include <list>

namespace synod {

/// Counts the unacknowledged bytes of each replica that catches up from this acceptor. A replica that reconnects has a new handle
/// and starts at zero.
///
/// Bounds: `limit_bytes` per replica, plus probes (see `flow_control`). Above `max_learners` replicas, the least recently active
/// one is dropped.
class learn_flow_control {
public:
  static constexpr size_t max_learners = 64;

  explicit learn_flow_control(uint64_t limit_bytes) : limit_bytes_{limit_bytes} {}

  /// Records a request that acknowledges everything up to `ack_offset`, and selects its replica for `admit`.
  void on_request(const caf::actor_addr& replica, uint64_t ack_offset) {
    auto found = std::find_if(known_.begin(), known_.end(), [&](auto& entry) { return entry.replica == replica; });
    if (found == known_.end()) {
      if (known_.size() >= max_learners)
        known_.pop_back();
      known_.emplace_front(replica, limit_bytes_);
    } else {
      known_.splice(known_.begin(), known_, found);
    }
    known_.front().flow.received(ack_offset);
  }

  /// Returns whether `bytes` may be sent to the replica of the last `on_request`. If so, sets the message's `ack_offset`.
  bool admit(uint64_t bytes, flow_control::time_point, uint64_t& ack_offset) {
    return known_.front().flow.admit(bytes, ack_offset);
  }

  size_t size() const { return known_.size(); }

  /// Returns the maximum over all replicas.
  uint64_t max_unacknowledged_bytes() const {
    uint64_t max_bytes = 0;
    for (auto& entry : known_)
      max_bytes = std::max(max_bytes, entry.flow.unacknowledged_bytes());
    return max_bytes;
  }

private:
  struct learner {
    learner(caf::actor_addr address, uint64_t limit_bytes) : replica{std::move(address)}, flow{limit_bytes} {}
    caf::actor_addr replica;
    flow_control flow;
  };

  uint64_t limit_bytes_;
  std::list<learner> known_; // most recently active first
};

} // namespace synod
