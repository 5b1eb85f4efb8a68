// Protects a data directory from a program whose commands have changed.
#pragma once

#include "synod/actors/role/disk.hpp"
#include "synod/actors/role/state_machine.hpp"

namespace synod {

/// Compares the state machine's writes with the file `commands`, and adds new ones to it. Only commands with a `shape` count.
///
/// Returns `invalid_input` if a listed command has changed or is missing. A replica would skip that command in its log, and lose
/// acknowledged writes. Commands of versions that the state machine does not support are ignored.
///
/// The file also has the `layout` of each version that has started here. A conflict with one is `invalid_input` too. Blocks.
caf::error check_stored_commands(disk& files, const std::filesystem::path& data_directory, const state_machine& machine);

} // namespace synod
