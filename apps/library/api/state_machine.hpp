// State machines as classes, their metrics, and Cap'n Proto messages in commands. Link `synod::synod`. Includes CAF.
#pragma once

#include "synod/messages/cpp_standard.hpp"

#include "synod/messages/caf_version.hpp" // First, so that its error precedes those that it explains.

#include "synod/actors/role/machine/command_table.hpp"
#include "synod/actors/role/machine/machine_wrapper.hpp"
#include "synod/actors/role/machine/state_machine.hpp"
#include "synod/actors/role/machine_definition.hpp"
#include "synod/apps/library/capnp_messages.hpp"
#include "synod/synod.hpp"
