// The steps of Paxos that a user's role can observe.
#pragma once

#include "synod/messages/ballot.hpp"

#include <caf/meta/omittable_if_empty.hpp>

#include <chrono>
#include <vector>

namespace synod {

/// A step of the leader or the acceptor of one node (PMMC figures 4, 6 and 7). `basic_role::observe` delivers these events, and
/// roles can send them to each other. Later releases may add kinds and fields.
struct paxos_event {
  enum kind : uint8_t {
    scout_started,     ///< An election starts phase 1, for the slots from `slot` on.
    adopted,           ///< A quorum has promised the ballot to that scout. The node is the new leader.
    preempted,         ///< The leader gives up its ballot `under` for a higher one. Its scouts and commanders stop.
    abandoned,         ///< The leader gives up its ballot for another reason, such as its own next election.
    commander_started, ///< Phase 2 starts for `slot`.
    decided,           ///< The commander has a quorum of votes. A slot can be decided again, with the same value.
    promised,          ///< The acceptor's ballot has risen to `under`, and is durable.
    voted,             ///< The acceptor sends its durable vote for `slot`. It repeats a vote if the leader asks again.
    recovery_started,  ///< The active leader repeats phase 1 from `slot` on, to decide slots again for a lagging node.
    recovered,         ///< A quorum has answered that scout.
  };

  kind what = scout_started;
  node_id node = 0;                             ///< where the step has happened
  uint64_t number = 0;                          ///< counts from 1 for each call of `observe`, so a jump reveals lost events
  ballot under{};                               ///< the ballot of the leader, the promise or the vote
  slot_number slot = 0;                         ///< 0 for `preempted`, `abandoned` and `promised`
  std::chrono::system_clock::time_point time{}; ///< of the step, by the clock of `node`
  /// A hash of the value, which is equal on all nodes, for `commander_started`, `voted` and `decided`. Otherwise 0, and also for
  /// a repeated vote whose value is no longer in memory.
  uint64_t digest = 0;
};

/// Returns the kind's name as spelled above.
std::string to_string(paxos_event::kind what);
/// Returns a line with all fields but the time. The line has the ids of nodes; `basic_role::node_name` returns their names.
std::string to_string(const paxos_event& event);

/// Lets an event travel in the messages of roles.
template <class Inspector>
auto inspect(Inspector& visit, paxos_event& event) {
  std::vector<uint64_t> later_fields; // Later releases put their fields here, and this one ignores them.
  return visit(event.what, event.node, event.number, event.under, event.slot, event.time, event.digest,
               caf::meta::omittable_if_empty(), later_fields);
}

} // namespace synod
