// Stops the compiler unless it uses C++20. Each public header includes this first.
#pragma once

#if __cplusplus < 202002L
#error "Synod needs C++20 or later: compile with -std=c++20, or link the CMake target synod::synod."
#include <synod_needs_cpp20> // A missing header ends the compilation, which hundreds of further errors would otherwise follow.
#endif
