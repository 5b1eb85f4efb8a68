// The roles and state machines of a program.
#pragma once

#include "synod/actors/role/definition.hpp"
#include "synod/apps/library/machine.hpp"
#include "synod/apps/library/process/built_in.hpp"

namespace synod {

/// Copies of the arguments with which a program has created a node.
struct program_registry {
  /// Both arguments may be null. `machine` becomes the default of clusters that name no state machine.
  program_registry(const registry* roles, const basic_machine* machine) : known{roles ? *roles : built_in()} {
    if (!machine)
      return;
    described = std::make_shared<const basic_machine>(*machine);
    known.add(*machine);
    known.set_default_machine(machine->name());
  }

  registry known;
  std::shared_ptr<const basic_machine> described; ///< null without a typed state machine
};

} // namespace synod
