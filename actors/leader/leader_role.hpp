// The leader's entry in the role registry.
#pragma once

#include "synod/actors/leader/leader.hpp"
#include "synod/actors/role/definition.hpp"

namespace synod {

role_definition leader_role();

/// Returns the options of the built-in leader. Useful for roles that are variants of it.
leader::options leader_options(const role_context& context);

} // namespace synod
