// Scenarios in which the disk fails under SQLite.
#pragma once

#include "synod/apps/simulation/scenarios/scenario.hpp"

namespace synod::simulation {

/// These scenarios need `run_sqlite_on_simulated_disks`.
std::span<const scenario> sqlite_disk_scenarios();

} // namespace synod::simulation
