// A role that spreads the copies of large values over the uplinks of all nodes.
#pragma once

#include "synod/apps/library/process/built_in.hpp"

namespace synod {

/// Adds the role "relay". The nodes that list it in the cluster file form a chain, in which each one sends a large value once.
/// Without it, the leader's node sends a copy to every other node. Each relay adds one hop to the latency of such a value.
registry with_relay(registry known = built_in());

} // namespace synod
