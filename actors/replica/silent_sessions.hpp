// Finds the sessions of gateways that were killed, frozen or cut off.
#pragma once

#include "synod/actors/replica/state/session_table.hpp"
#include "synod/messages/ballot.hpp"
#include "synod/messages/status.hpp"

#include <caf/actor_control_block.hpp>

#include <set>

namespace synod {

/// The commands of a gateway that is cut off arrive when the network heals, long after their clients have given up. The proposing
/// replica closes the session before that, so that all replicas skip these commands. Deadlines would not work: log time stands
/// still without a leader, and a backlog would expire the commands of healthy gateways.
///
/// A session is *in use* in a round of probes if the latest `Alive` of a gateway names it. That message must be new, or bytes
/// must still arrive from the gateway's node, because a large value may delay the next one. Only rounds with a majority count, or
/// a node that is cut off would close the healthy sessions. Every replica counts, so that a new leader need not start again.
/// Sessions that keep results are exempt, because their clients retry until they have a reply.
///
/// A closing disconnects all clients, so it waits for seconds. A *fence* only skips commands, which the gateway then sends again
/// for its remaining clients. It is due after `timing::fence_silence` without `Alive`, and without bytes from the *relay*: the
/// node from which the latest `Alive` came, and from which the commands come too. Each replica on their way watches one hop.
///
/// The *owner* of a session is the gateway that has named it. A gateway may *watch* the owners, because Sentinel's master can
/// change only when it owns no session.
///
/// Bounds: `max_gateways` gateways, one counter and one owner for each session, and `max_closings` results in a round.
class silent_sessions {
public:
  static constexpr size_t max_gateways = 1024;
  static constexpr size_t max_closings = 256;

  /// `gateway` is null if a role on the node `relay` has passed the message on. Returns false if there are too many gateways.
  bool on_alive(schema::Alive::Reader alive, const caf::strong_actor_ptr& gateway = nullptr, node_id relay = 0);
  /// Returns the sessions to close. Each round returns a silent session again, until it has ended.
  std::vector<uint64_t> end_round(schema::ProbeRound::Reader round, const session_table& sessions);

  /// Returns the sessions that need a fence after the latest round. With `only_direct`, only those of this replica's gateways.
  std::vector<uint64_t> to_fence(const session_table& sessions, bool only_direct) const;

  /// Returns the open sessions of a node's gateway.
  std::vector<uint64_t> owned_by(node_id node, const session_table& sessions) const;
  /// Returns the owners of the open sessions without kept results. The owner of a session that no gateway has named is 0.
  std::set<node_id> owners(const session_table& sessions) const;
  /// Returns the gateways whose latest `Alive` has asked for the owners.
  std::vector<caf::strong_actor_ptr> watchers() const;

private:
  struct gateway_report {
    uint64_t number = 0;  // of the Open in its latest message
    uint64_t session = 0; // the highest in any message, because old ones may arrive late through its previous replica
    unsigned silent_rounds = 0;
    caf::strong_actor_ptr watcher{};
    bool is_direct = false; // the gateway uses this replica
    node_id relay = 0;
    unsigned relay_rounds = 0; // that have ended since the latest sign of the relay, including the round of that sign
    uint32_t repeated_bytes = 0;
  };

  std::map<node_id, gateway_report> gateways_;
  std::map<uint64_t, unsigned> silent_rounds_; // by session
  std::map<uint64_t, node_id> owners_;         // by session
};

} // namespace synod
