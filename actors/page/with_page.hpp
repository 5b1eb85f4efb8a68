// Adds the page to a program. Link `synod::page`.
#pragma once

#include "synod/actors/node/process/built_in.hpp"

namespace synod {

/// Returns `known` with the page, which each HTTP port then serves next to health and metrics.
registry with_page(registry known = built_in());

} // namespace synod
