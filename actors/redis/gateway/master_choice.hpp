// Chooses the node that SENTINEL names as the master.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/messages/status.hpp"

#include <map>
#include <optional>
#include <vector>

namespace synod {

/// Every ready gateway can serve every client, so the choice affects no guarantee. All gateways should still name the same node,
/// because a client cannot notice by itself that its node is frozen. The other gateways must send it `+switch-master`.
///
/// The master is the node of the last known leader, because elections notice a fault first. If that node is
/// no *candidate*, the master is the candidate with the lowest id. The owner asks the other gateways in each round of probes.
///
/// Overload and the short cuts of a passive node cause elections too, and clients that followed each one would cause the next.
/// While the old master works, the new leader's gateway therefore waits for `min_delay_rounds` before it names itself, and the
/// others wait for that gateway. Each such move multiplies the delay, until the master has led for `min_stable_rounds`.
///
/// Bound: one entry for each connected gateway.
class master_choice {
public:
  static constexpr unsigned min_delay_rounds = 10;
  static constexpr unsigned max_delay_rounds = 3000;
  static constexpr unsigned delay_growth = 8;
  static constexpr unsigned min_stable_rounds = 300;

  struct candidate {
    node_id node = 0;
    endpoint address;                   ///< for clients
    std::optional<endpoint> sentinel{}; ///< of its `sentinel_port`
  };
  struct change {
    endpoint from;
    endpoint to;
  };

  master_choice(node_id self, endpoint address) : self_{self, std::move(address)} {}

  /// This gateway becomes a candidate when its node is ready, and stays one while the node is only busy. Otherwise the load of
  /// the clients would move the master from node to node. Also forgets the candidates of silent nodes.
  void on_health(schema::Health::Reader health);
  void add(const candidate& other, bool names_itself = false);
  void remove(node_id other) { others_.erase(other); }

  const candidate& self() const { return self_; }
  /// Returns the master, or null if this gateway is no candidate.
  const candidate* master() const;
  /// Returns the other candidates, in the order of their ids.
  std::vector<candidate> others() const;
  /// Returns the change of the master since the previous call, or `nullopt` if there is none to announce.
  std::optional<change> take_change();

private:
  struct report {
    candidate content;
    bool names_itself = false;
    unsigned silent_rounds = 0;
  };

  void count_round(schema::ProbeRound::Reader round);
  void follow_leader();

  candidate self_;
  bool is_candidate_ = false;
  bool counts_silence_ = false;  // in the latest round
  bool may_be_replaced_ = false; // this node was cut off while it was the master
  node_id leader_ = 0;
  node_id followed_ = 0;       // the leader that determines the master
  uint64_t stable_rounds_ = 0; // since one of the two has changed
  unsigned delay_rounds_ = min_delay_rounds;
  std::map<node_id, report> others_;
  std::optional<candidate> announced_;
};

} // namespace synod
