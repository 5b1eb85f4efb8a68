// Adds the gateway to a program. Link `synod::gateway`.
#pragma once

#include "synod/apps/library/process/built_in.hpp"

namespace synod {

/// Returns `known` with the role "gateway", through which Redis clients use any state machine.
registry with_gateway(registry known = built_in());

} // namespace synod
