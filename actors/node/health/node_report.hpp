// A node's answer to a request for its status or for a slot.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/messages/message.hpp"
#include "synod/messages/node.capnp.h"

#include <optional>
#include <string>

namespace synod {

struct node_report {
  node_description node;
  message<schema::NodeStatus> status; ///< null if the node is unreachable
  std::string problem;                ///< why `status` is null
  uint64_t cluster_id = 0;            ///< 0 if it is unknown, or if the node has no cluster

  /// Returns whether the node has this role and the role has answered.
  bool answers(const char* role) const { return status_of(role).hasRole(); }
  /// Returns the status of a role. All its fields are zero or empty unless the role `answers`.
  schema::RoleStatus::Reader status_of(const char* role) const;

  schema::LeaderFacts::Reader leader() const { return status_of("leader").getLeader(); }
  schema::AcceptorFacts::Reader acceptor() const { return status_of("acceptor").getAcceptor(); }
  schema::ReplicaFacts::Reader replica() const { return status_of("replica").getReplica(); }
  schema::GatewayFacts::Reader gateway() const { return status_of("gateway").getGateway(); }

  bool leads() const { return leader().getState() == schema::LeaderFacts::State::ACTIVE; }
  bool is_loading() const { return replica().getCondition() == schema::ReplicaCondition::LOADING; }
  bool is_quarantined() const { return replica().getComparison().getIsQuarantined(); }
};

/// Completes a status with the list of the present problems of all its parts.
void collect_problems(schema::NodeStatus::Builder status);

/// Returns the ballot's name, with the names of the nodes and members in `reports`.
std::string ballot_in(const std::vector<node_report>& reports, ballot value);

} // namespace synod
