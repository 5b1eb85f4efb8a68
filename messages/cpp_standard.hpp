// Stops the compiler unless it uses C++23. Each public header includes this first.
#pragma once

#if __cplusplus < 202302L
#error "Synod needs C++23 or later: compile with -std=c++23, or link the CMake target synod::synod."
#include <synod_needs_cpp23> // A missing header ends the compilation, which hundreds of further errors would otherwise follow.
#endif
