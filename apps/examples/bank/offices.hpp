// Two roles that talk to each other across hosts: a head office and its branches.
#pragma once

#include <synod/actors/role/registry.hpp>

namespace bank {

/// Registers the roles "head-office" and "branch", their message types, and the actor type "clerk".
void add_offices(synod::registry& known);

} // namespace bank
