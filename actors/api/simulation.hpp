// The simulator. Link `synod::simulation`.
#pragma once

#include "synod/actors/simulation/simulator.hpp"
#include "synod/synod.hpp"
