// Turns an actor class into a role.
#pragma once

#include "synod/actors/node/process/built_in.hpp"
#include "synod/actors/role/registry.hpp"

namespace synod {

/// Returns the definition for `registry::add`. The interface of `Role` extends `role_actor`, and its constructor takes
/// `caf::actor_config&` and `const role_context&`. `options` are the keys of the table [name] in a cluster file.
template <class Role>
role_definition role_of(std::string name, std::string help, std::vector<option_spec> options = {}) {
  return {std::move(name), std::move(help), std::move(options),
          [](const role_context& context) { return spawn_role<Role>(context, context); }};
}

} // namespace synod
