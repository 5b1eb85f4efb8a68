// Adds the web UI to a program. Link `synod::web_ui`.
#pragma once

#include "synod/apps/library/process/built_in.hpp"

namespace synod {

/// Returns `known` with the web UI, which each HTTP port then serves next to health and metrics.
registry with_web_ui(registry known = built_in());

} // namespace synod
