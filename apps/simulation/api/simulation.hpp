// The simulator. Link `synod::simulation`.
#pragma once

#include "synod/messages/cpp_standard.hpp"

#include "synod/apps/simulation/faults/forgeries.hpp"
#include "synod/apps/simulation/simulator.hpp"
#include "synod/synod.hpp"
