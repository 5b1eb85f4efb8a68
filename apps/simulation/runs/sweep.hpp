// Lists the disk operations of a run, so that a sweep can fail each of them once.
#pragma once

#include "synod/apps/simulation/runs/run.hpp"

#include <vector>

namespace synod::simulation {

/// Runs the seed in this process. Returns each operation of each host, and each operation for all hosts together, because shared
/// storage fails everywhere at once. A run with one of them failing is the same up to that failure.
std::vector<failing_operation> operations_to_sweep(run_options options, const registry& known);

} // namespace synod::simulation
