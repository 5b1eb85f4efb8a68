// synod-ctl ok-to-stop.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/actors/role/registry.hpp"

#include <chrono>

namespace synod::ctl {

/// Prints whether the cluster can spare the node `name`. Asks again for up to `patience` while it cannot. Returns the exit
/// status: 0 for yes, 1 for no, and 2 for an unknown node. If `file` has groups, all groups of the node must agree in one pass.
int ok_to_stop(const registry& known, const cluster& file, const std::string& name, std::chrono::seconds patience, bool json);

} // namespace synod::ctl
