// A state in SQLite. Link `synod::sqlite`.
#pragma once

#include "synod/actors/sqlite/conversion.hpp"
#include "synod/actors/sqlite/database.hpp"
#include "synod/synod.hpp"
