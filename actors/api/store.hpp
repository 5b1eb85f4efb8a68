// The state machine with Redis's commands. Link `synod::store`.
#pragma once

#include "synod/actors/redis/with_store.hpp"
#include "synod/synod.hpp"
