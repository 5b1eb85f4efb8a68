// Lets Redis clients use any state machine. Link `synod::gateway`.
#pragma once

#include "synod/messages/cpp_standard.hpp"

#include "synod/apps/store/with_gateway.hpp"
#include "synod/synod.hpp"
