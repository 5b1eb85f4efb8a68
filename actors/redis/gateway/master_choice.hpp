// Chooses the node that SENTINEL names as the master.
#pragma once

#include "synod/actors/role/cluster.hpp"

#include <map>
#include <optional>
#include <vector>

namespace synod {

/// Every ready gateway can serve every client, so the choice affects no guarantee. All gateways should still name the same node,
/// because a client cannot notice by itself that its node is frozen. The other gateways must send it `+switch-master`.
///
/// The master is the gateway that has been ready for the longest time. A gateway that turns ready gets a *rank* above all ranks
/// that it knows, and the lowest rank wins. Elections and returning nodes therefore change nothing, and no agreement is needed.
/// The owner asks the other gateways for their ranks once per *round*.
///
/// Bound: one entry for each connected gateway.
class master_choice {
public:
  /// The owner starts a round when its node has sent its probes. A node that is cut off turns unready after six of them, and so
  /// never replaces the master by itself.
  static constexpr unsigned max_silent_rounds = 7;

  struct candidate {
    node_id node = 0;
    endpoint address;  ///< for clients
    uint64_t rank = 0; ///< 0: not ready
  };
  struct change {
    endpoint from;
    endpoint to;
  };

  master_choice(node_id self, endpoint address) : self_{self, std::move(address)} {}

  /// Gives this gateway a rank, unless it has one. The clock orders gateways that have not received each other's ranks.
  void set_ready(int64_t wall_clock_ms);
  void set_unready() { self_.rank = 0; }
  void on_report(candidate other);
  void on_disconnect(node_id other) { others_.erase(other); }
  /// Forgets the gateways that have not answered in the last `max_silent_rounds`.
  void start_round();

  const candidate& self() const { return self_; }
  /// Returns the master, or null if this gateway is not ready.
  const candidate* master() const;
  /// Returns the other ready gateways, in the order of their ids.
  std::vector<candidate> others() const;
  /// Returns the change of the master since the previous call, or `nullopt` if there is none to announce.
  std::optional<change> take_change();

private:
  struct report {
    candidate content;
    unsigned silent_rounds = 0;
  };

  candidate self_;
  std::map<node_id, report> others_; // only ready ones
  std::optional<candidate> announced_;
};

} // namespace synod
