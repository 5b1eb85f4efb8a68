// Runs an actor role on one node at a time.
#pragma once

#include "synod/actors/library/tenure.hpp"
#include "synod/actors/role/definition.hpp"

namespace synod {

/// Returns a role with the same name that works with any state machine. Of the nodes that have the role in the cluster file, one
/// at a time runs `role`. The option `singleton-ttl` in the role's table overrides `options.ttl`.
///
/// `role.spawn` is called in the loop's thread at the start of each tenure, so it must not block. Its context has the `tenure`,
/// and a `role_client` adds the fencing token to every call. The new actor gets `peer` messages for all reachable roles, and
/// stops when the tenure ends. If it quits earlier, the singleton is released. Messages for the role go to that actor; on the
/// other nodes, requests fail.
role_definition singleton(role_definition role, singleton_options options = {});

} // namespace synod
