// The actor that serves `remote_actors` on one node.
#pragma once

#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/registry.hpp"

namespace synod {

/// Nodes exchange the handles of their directories like those of roles, under this name. Cluster files never contain it.
constexpr const char* actor_directory_name = "actor directory";
/// The same for the actor that sends the calls of a program that embeds the node.
constexpr const char* embedded_client_name = "embedded client";

/// Spawns the directory of the node `own`. It keeps the named and the spawned actors of that node, and forwards requests for
/// other nodes to their directories. It needs the `peer` messages of its node. `known` must outlive it.
caf::actor spawn_actor_directory(const registry& known, environment_ptr environment, node_id own);

} // namespace synod
