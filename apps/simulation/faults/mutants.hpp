// Three roles with a deliberate bug, which the web UI can switch on. tests/simulation has many more.
#pragma once

#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/registry.hpp"

#include <span>

namespace synod::simulation {

struct mutant_role {
  const char* name;
  const char* bug;
  const char* breaks;        ///< the invariant
  role_definition (*role)(); ///< replaces the built-in role of the same name
  const char* scenario;      ///< breaks an invariant with this role
};

/// Returns roles that take the same steps as the real ones until their bug has an effect. So a viewer can compare one story with
/// and without the bug.
std::span<const mutant_role> mutant_roles();

/// Set while a scenario starts its cluster. The first command that meets a bug is then one that the viewer sees.
constinit inline thread_local bool are_bugs_dormant = false;

} // namespace synod::simulation
