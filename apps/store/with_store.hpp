// Adds the store to a program. Link `synod::store`.
#pragma once

#include "synod/apps/library/process/built_in.hpp"

namespace synod {

/// Returns `known` with the state machine "key-value": Redis's data types, commands and scripts.
registry with_store(registry known = built_in());

} // namespace synod
