// The replica that proposes if the leader's node has none, or only a blocked one.
#pragma once

#include "synod/actors/role/replica_lag.hpp"
#include "synod/messages/configuration.hpp"

#include <caf/actor_clock.hpp>

#include <algorithm>
#include <chrono>
#include <map>

namespace synod {

/// Chooses the replica to which the others forward their requests. In the paper, all replicas compete for slots. A large value
/// or a distant replica would then lose every slot to small writes, and send its value again each time.
///
/// The choice stays while its replica reports within `timeout` that it is ready, because a change repeats all open requests.
/// A replica with a full window gives way to one that `is_far_ahead`.
///
/// Bound: one entry for each connected replica.
class proposer_choice {
public:
  using time_point = caf::actor_clock::time_point;

  struct progress {
    slot_number slot_out;
    uint64_t full_window; ///< WINDOW if the replica lacks that many decided slots, or else 0
  };

  explicit proposer_choice(std::chrono::milliseconds timeout) : timeout_{timeout} {}

  void on_report(node_id replica, bool is_ready, time_point now, progress reported = {}) {
    if (is_ready)
      ready_[replica] = {reported, now};
    else
      forget(replica);
  }
  void forget(node_id replica) { ready_.erase(replica); }

  /// Returns one of `replicas`, or 0 if none is ready.
  node_id choose(const node_set& replicas, time_point now) {
    std::erase_if(ready_, [&](auto& entry) { return !replicas.contains(entry.first) || now - entry.second.time > timeout_; });
    if (ready_.empty())
      return chosen_ = 0;
    if (!ready_.contains(chosen_))
      chosen_ = ready_.begin()->first;
    auto& present = ready_.at(chosen_);
    auto best = std::ranges::max_element(ready_, {}, [](auto& entry) { return entry.second.slot_out; });
    if (present.full_window != 0 && is_far_ahead(best->second.slot_out, present.slot_out, present.full_window))
      chosen_ = best->first;
    return chosen_;
  }

  /// Returns one of `replicas` that proposes instead of the leader's `own` replica, or 0. A stand-in starts only if proposals
  /// are overdue, and stays while it is far ahead of a full window.
  node_id stand_in(const node_set& replicas, progress own, bool is_overdue, time_point now) {
    auto is_needed = own.full_window != 0 && (chosen_ != 0 || is_overdue);
    if (!is_needed || choose(replicas, now) == 0 || !is_far_ahead(ready_.at(chosen_).slot_out, own.slot_out, own.full_window))
      chosen_ = 0;
    return chosen_;
  }

private:
  struct report : progress {
    time_point time;
  };

  std::chrono::milliseconds timeout_;
  std::map<node_id, report> ready_;
  node_id chosen_ = 0;
};

} // namespace synod
