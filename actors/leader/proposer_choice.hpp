// The replica that proposes if the leader's node has none.
#pragma once

#include "synod/messages/configuration.hpp"

#include <caf/actor_clock.hpp>

#include <chrono>
#include <map>

namespace synod {

/// Chooses the replica to which the others forward their requests. In the paper, all replicas compete for slots. A large value
/// or a distant replica would then lose every slot to small writes, and send its value again each time.
///
/// The choice stays while its replica reports within `timeout` that it is ready, because a change repeats all open requests.
///
/// Bound: one entry for each connected replica.
class proposer_choice {
public:
  using time_point = caf::actor_clock::time_point;

  explicit proposer_choice(std::chrono::milliseconds timeout) : timeout_{timeout} {}

  void on_report(node_id replica, bool is_ready, time_point now) {
    if (is_ready)
      reported_at_[replica] = now;
    else
      forget(replica);
  }
  void forget(node_id replica) { reported_at_.erase(replica); }

  /// Returns one of `replicas`, or 0 if none is ready.
  node_id choose(const node_set& replicas, time_point now) {
    std::erase_if(reported_at_, [&](auto& entry) { return !replicas.contains(entry.first) || now - entry.second > timeout_; });
    if (!reported_at_.contains(chosen_))
      chosen_ = reported_at_.empty() ? 0 : reported_at_.begin()->first;
    return chosen_;
  }

private:
  std::chrono::milliseconds timeout_;
  std::map<node_id, time_point> reported_at_;
  node_id chosen_ = 0;
};

} // namespace synod
