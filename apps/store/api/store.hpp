// The state machine with Redis's commands. Link `synod::store`.
#pragma once

#include "synod/messages/cpp_standard.hpp"

#include "synod/apps/store/with_store.hpp"
#include "synod/synod.hpp"
