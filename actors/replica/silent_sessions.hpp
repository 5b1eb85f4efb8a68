// Finds the sessions of gateways that were killed, frozen or cut off.
#pragma once

#include "synod/actors/replica/state/session_table.hpp"
#include "synod/messages/ballot.hpp"
#include "synod/messages/status.hpp"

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
/// Bounds: `max_gateways` gateways, one counter for each session, and `max_closings` results in a round.
class silent_sessions {
public:
  static constexpr size_t max_gateways = 1024;
  static constexpr size_t max_closings = 256;

  /// Returns false if there are too many gateways.
  bool on_alive(schema::Alive::Reader alive);
  /// Returns the sessions to close. Each round returns a silent session again, until it has ended.
  std::vector<uint64_t> end_round(schema::ProbeRound::Reader round, const session_table& sessions);

private:
  struct gateway_report {
    uint64_t number = 0;  // of the Open in its latest message
    uint64_t session = 0; // the highest in any message, because old ones may arrive late through its previous replica
    unsigned silent_rounds = 0;
  };

  std::map<node_id, gateway_report> gateways_;
  std::map<uint64_t, unsigned> silent_rounds_; // by session
};

} // namespace synod
