// The definition of the key-value state machine for the registry.
#pragma once

#include "synod/actors/role/definition.hpp"

namespace synod {

state_machine_definition key_value_machine();

} // namespace synod
