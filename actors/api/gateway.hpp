// Lets Redis clients use any state machine. Link `synod::gateway`.
#pragma once

#include "synod/actors/redis/with_gateway.hpp"
#include "synod/synod.hpp"
