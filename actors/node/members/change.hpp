// Computes and checks the configuration that results from an operator's change request.
#pragma once

#include "synod/messages/configuration.hpp"
#include "synod/messages/node.capnp.h"

#include <functional>
#include <optional>
#include <string>

namespace synod {

/// The result of `change`: the next configuration, or the reason for refusing the request.
struct changed_configuration {
  configuration next;
  std::optional<std::string> refusal; ///< `nullopt` if `next` can be proposed
  bool is_temporary = false;          ///< no joiner or several have that name, so the same request may succeed later
};

/// Returns the joiners of that name as their hellos described them. A joiner is a connected node that is not a member.
using joiner_finder = std::function<std::vector<member>(const std::string& name)>;

/// Applies a request to add, remove or replace a node, or to set its address. Proposes nothing.
changed_configuration change(const configuration& current, schema::Change::Reader request, const joiner_finder& joiners);

/// Returns configuration `number` if it is the result of this request, or `nullopt` if it is unknown or another change won.
std::optional<configuration> as_decided(const configurations& members, schema::Change::Reader request, uint64_t number);

/// Returns the name of the member that the request removes or replaces, or an empty string.
std::string leaving_node(schema::Change::Reader request);

/// Returns whether both requests add, remove or replace the same nodes, or both raise the version.
bool is_same_change(schema::Change::Reader first, schema::Change::Reader second);

/// Returns `nullopt` if `reachable` contains a quorum of the acceptors, a leader and a replica of `next`. Otherwise returns
/// a text that says which is missing.
std::optional<std::string> missing_quorum(const configuration& next, const node_set& reachable);

} // namespace synod
