// A state in SQLite. Link `synod::sqlite`.
#pragma once

#include "synod/messages/cpp_standard.hpp"

#include "synod/apps/sqlite/conversion.hpp"
#include "synod/apps/sqlite/database.hpp"
#include "synod/synod.hpp"
