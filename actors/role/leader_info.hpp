// The leader as a node sees it.
#pragma once

#include "synod/messages/ballot.hpp"

#include <optional>

namespace synod {

/// The active leader, for `basic_role::watch_leader` and `node_options::on_leader`. Later releases may add fields.
struct leader_info {
  std::string name; ///< of its node
  node_id id = 0;   ///< of its node
  ballot under{};   ///< the adopted ballot

  bool operator==(const leader_info&) const = default;
};

/// \cond
/// Returns the leader of a `schema::Health`, or `nullopt` if no heartbeat arrives.
std::optional<leader_info> leader_in(const auto& health) {
  if (health.getLeader().size() == 0)
    return std::nullopt;
  return leader_info{health.getLeader().cStr(), health.getLastLeader(), ballot_of(health.getLeaderBallot())};
}
/// \endcond

} // namespace synod
