// The operations that this release may perform differently from releases 0.9.0 and 0.10.0.
#pragma once

#include "synod/actors/role/machine/machine_traits.hpp"
#include "synod/messages/operations.hpp"

namespace synod {

/// Before 1.0, results changed without a new version. A restore must therefore not put each operation of an earlier log into the
/// new one: a write that was acknowledged could fail, and one that had failed could take effect.
///
/// - In the store, a failure at a limit now restricts all scripts, transactions and long commands, and not only that script.
/// - Version 1 of the store now behaves like version 2.
/// - SQLite allows and refuses other statements, and typed state machines accept further arguments. A log does not show what a
///   user's command does, so each one counts as changed.
class changed_results {
public:
  /// `unwrap` is that of the state machine's traits, or null if this program lacks the state machine.
  changed_results(std::string_view machine_name, decltype(machine_traits::unwrap) unwrap)
    : unwrap_of_store_{machine_name == "key-value" ? unwrap : nullptr} {}

  /// Returns false only if the operation certainly has its old effect. `machine_version` is that of its batch.
  bool may_include(const operation& logged, uint16_t machine_version) const;

private:
  decltype(machine_traits::unwrap) unwrap_of_store_; // null for other state machines
};

} // namespace synod
