// Describes a state machine to the program that runs it.
#pragma once

#include "synod/actors/role/options.hpp"

#include <functional>
#include <memory>

namespace synod {

class state_machine;

/// Describes a state machine that a cluster file can select by `name`. Register the definition with `registry::add`.
struct state_machine_definition {
  std::string name;
  std::string help;
  std::vector<option_spec> options;
  /// Creates an empty state machine, never null. `seed` is random and differs between replicas, so the results of `apply` must
  /// not depend on it.
  std::function<std::unique_ptr<state_machine>(const option_values&, uint64_t seed)> make;
};

} // namespace synod
