// The peers that a leader shares with its scouts and commanders, and the typed interfaces of both.
#pragma once

#include "synod/actors/role/flow/peers.hpp"

#include <memory>

namespace synod {

/// The connected acceptors and replicas, and the known configurations. A view is immutable: after each change, the leader sends
/// a new view to its scouts and commanders.
struct peer_view {
  peers<acceptor_actor> acceptors;
  peers<replica_actor> replicas;
  configurations members; ///< includes disconnected nodes
  node_set skipped{};     ///< acceptors that get no p2a's because their disks are full
  node_set deferred{};    ///< acceptors outside the thrifty quorum; the leader sends their p2a's after a delay

  /// Returns the number of the configuration that applies to `slot`.
  uint64_t configuration_of(slot_number slot) const { return members.for_slot(slot).number(); }
  /// Returns whether the acceptor should get the p2a for `slot`.
  bool asks(node_id acceptor, slot_number slot) const {
    return members.for_slot(slot).acceptors().contains(acceptor) && !skipped.contains(acceptor);
  }
  /// Returns whether `nodes` can adopt a ballot for all slots from `first` on.
  bool is_promise_quorum(const node_set& nodes, slot_number first) const {
    return members.promised(first, configurations::no_end, nodes);
  }
};

using peer_view_ptr = std::shared_ptr<const peer_view>;

/// Leader to commander: the part of a p2b that concerns the commander's slot.
struct vote {
  node_id acceptor = 0;
  ballot under;
};

/// Leader to commander: flow control admits the blocked p2a to this acceptor now.
struct credit {
  node_id acceptor = 0;
};

/// Candidate to its scout, after `slot_in_doubt`: all lower slots are decided, so the election needs no pvalues of them.
struct skip_below {
  slot_number slot = 1;
};

/// Gets one ballot adopted. All messages come from its leader.
using scout_actor = caf::typed_actor<caf::reacts_to<message<schema::P1b>>,    // an acceptor's answer
                                     caf::reacts_to<peer_view_ptr>,           // the peers have changed
                                     caf::reacts_to<skip_below>,              // slots in doubt are decided
                                     caf::reacts_to<message<schema::Resend>>, // an acceptor's answer to a reminder
                                     caf::reacts_to<tick_atom>>;              // send reminders

/// Gets one pvalue decided. All messages come from its leader.
using commander_actor = caf::typed_actor<caf::reacts_to<vote>,                    // an acceptor's answer
                                         caf::reacts_to<credit>,                  // send a blocked p2a
                                         caf::reacts_to<peer_view_ptr>,           // the peers have changed
                                         caf::reacts_to<message<schema::Resend>>, // an acceptor's answer to a reminder
                                         caf::reacts_to<tick_atom>>;              // send reminders

} // namespace synod

CAF_ALLOW_UNSAFE_MESSAGE_TYPE(synod::peer_view_ptr)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(synod::skip_below)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(synod::vote)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(synod::credit)
