// Marks a state machine whose version rises by itself.
#pragma once

#include "synod/actors/role/machine/state_machine.hpp"
#include "synod/messages/versions.hpp"

#include <string>

namespace synod {

/// Only Synod's own store derives from this class. A wrapper around it does not, because its versions belong to its author.
class self_raising {
public:
  /// Returns the results that change with `version`, for operators, or an empty text.
  virtual std::string changes_of(uint16_t version) const = 0;

protected:
  ~self_raising() = default;
};

/// Returns the version to which a cluster rises by itself. Its part `machine` is 0 for a user's state machine.
inline cluster_version automatic_version(const state_machine& machine, const machine_traits& traits) {
  return {rules_versions.newest, dynamic_cast<const self_raising*>(&machine) ? traits.supported_versions().newest : uint16_t{0}};
}

} // namespace synod
