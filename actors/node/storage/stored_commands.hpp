// Protects a data directory from a program whose commands have changed.
#pragma once

#include "synod/actors/role/disk.hpp"
#include "synod/actors/role/machine/state_machine.hpp"

namespace synod {

/// Compares the state machine's writes with the file `commands`. Only commands with a `shape` count. Returns the new text of
/// the file, or an empty text if the file is up to date.
///
/// Returns `invalid_input` if a listed command has changed or is missing. A replica would skip that command in its log, and lose
/// acknowledged writes. Commands of versions that the state machine does not support are ignored.
///
/// The file also has the `layout` of each version that has started here. A conflict with one is `invalid_input` too. Blocks.
///
/// An unreadable file is neither checked nor replaced, so that a bad block does not prevent the start.
///
/// Without `may_have_log`, no data depends on the file, so the result replaces its text.
caf::expected<std::string> check_stored_commands(disk& files, const std::filesystem::path& data_directory,
                                                 const machine_traits& machine, bool may_have_log);

/// Stores the result of `check_stored_commands`. Call it only after the program has read the snapshot, or a wrong program
/// would lock out the right one. Blocks.
caf::error store_commands(disk& files, const std::filesystem::path& data_directory, const std::string& text);

/// Gives a new data directory the file of another one, unless that is missing or unreadable. Blocks.
caf::error copy_stored_commands(disk& files, const std::filesystem::path& from, const std::filesystem::path& to);

} // namespace synod
