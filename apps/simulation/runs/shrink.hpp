// Minimizes a failing run.
#pragma once

#include "synod/apps/simulation/runs/processes.hpp"

namespace synod::simulation {

/// Returns options with fewer faults, clients, nodes and seconds that fail in the same way. `first` is the outcome of `failing`.
run_options shrink(const run_options& failing, const outcome& first, const registry& known);

/// Returns the command line that repeats a run.
std::string command_line(const run_options& options);

} // namespace synod::simulation
