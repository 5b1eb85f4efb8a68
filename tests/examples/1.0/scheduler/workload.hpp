// The commands and checks with which the scheduler is simulated.
#pragma once

#include <synod/simulation.hpp>

namespace jobs {

synod::simulation::workload workload();

} // namespace jobs
