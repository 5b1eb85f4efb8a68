// Texts for the facts in a role's status, so that entries and the tables of synod-ctl agree. Any value of a peer gets a text.
#pragma once

#include "synod/messages/ballot.hpp"
#include "synod/messages/facts.capnp.h"
#include "synod/messages/node.capnp.h"

#include <spdlog/fmt/fmt.h>

namespace synod {

using leader_state = schema::LeaderFacts::State;
using lease_state = schema::LeaderFacts::LeaseState;

inline std::string state_text(schema::LeaderFacts::Reader leader) {
  return leader.getState() == leader_state::ACTIVE      ? "active"
         : leader.getState() == leader_state::CANDIDATE ? "candidate"
                                                        : "passive";
}

inline std::string lease_text(schema::LeaderFacts::Reader leader) {
  return leader.getLease() == lease_state::OFF ? "off" : leader.getLease() == lease_state::HELD ? "held" : "not held";
}

inline std::string digest_text(schema::ReplicaFacts::Comparison::Reader comparison) {
  return comparison.getDigestSlot() != 0 ? fmt::format("{:016x}", comparison.getDigest()) : "-";
}

inline std::string digest_format_text(schema::ReplicaFacts::Comparison::Reader comparison) {
  return fmt::format("{}.{}", comparison.getFormat() >> 32, comparison.getFormat() & UINT32_MAX);
}

/// Returns why clients should avoid the node, as /readyz reports it, or an empty text if the node is ready.
inline std::string why_unready(schema::Health::Reader health, bool for_writes = false) {
  auto reason = for_writes ? health.getNoWrites() : health.getNoReads();
  return (reason.size() > 0 ? reason : health.getUnreadyReason()).cStr();
}

} // namespace synod
