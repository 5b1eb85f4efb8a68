// Refuses the headers of another CAF.
#pragma once

#include <caf/config.hpp>

#if CAF_VERSION != 1706
#error "The include path has another version of CAF than 0.17.6. Synod needs that one, and a program cannot contain two."
#endif
