// Runs an actor role on one node at a time.
#pragma once

#include "synod/actors/role/definition.hpp"
#include "synod/apps/library/tenure.hpp"

namespace synod {

/// Returns a role with the same name that works with any state machine. Of the nodes that have the role in the cluster file, one
/// at a time runs `role`. The option `singleton-ttl` in the role's table overrides `options.ttl`.
///
/// `role.spawn` is called in the loop's thread at the start of each tenure, so it must not block. Its context has the `tenure`.
/// The new actor gets `peer` messages for all reachable roles. See also `role_spec::singleton`.
role_definition singleton(role_definition role, singleton_options options = {});

} // namespace synod
