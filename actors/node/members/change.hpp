// Plans membership changes, and computes their configurations. Sends and proposes nothing.
#pragma once

#include "synod/messages/configuration.hpp"

#include <optional>
#include <string>

namespace synod {

/// A difference between a cluster file and the members.
struct planned_change {
  /// In the order of a plan. A node cannot join through members that have moved, so moves come first. A refusal stops the rest,
  /// because a cluster that has grown halfway may tolerate fewer failures than before.
  enum class kind { move, refusal, replace, add };

  kind what;
  member node;      ///< as `wanted` describes it
  std::string text; ///< for the operator
};

/// Returns the changes that make all `wanted` nodes members. These are the nodes of a cluster file, each with the id of the node
/// that answers at its address, or 0. Never plans a removal, because the file may be out of date.
std::vector<planned_change> plan_changes(const configuration& current, const std::vector<member>& wanted);

/// Returns the next configuration, in which `node` is added, or replaces the member of its name.
configuration with_member(const configuration& current, member node);
configuration without_member(const configuration& current, const member& node);

bool has_same_address(const member& first, const member& second);
/// Compares only the roles of Paxos, because a node may change its other roles at any start.
bool has_same_roles(const member& first, const member& second);

/// Returns `nullopt` if `reachable` contains a quorum of the acceptors, a leader and a replica of `next`. Otherwise returns
/// a text that says which is missing.
std::optional<std::string> missing_quorum(const configuration& next, const node_set& reachable);

} // namespace synod
