// Calls of a state machine, for tests without a replica.
#pragma once

#include "synod/actors/role/machine/state_machine.hpp"

namespace synod::test {

/// `machine` is a pointer or a `machine_handle`.
void apply_to(auto&& machine, arguments command, reply result, machine_context at = {}) {
  machine->apply(command, result, at);
}

/// Returns the next chunk, or an empty view at the end.
inline std::string_view next_chunk(snapshot_source& source) {
  auto output = source.next();
  return std::holds_alternative<snapshot_source::end>(output) ? "" : std::get<snapshot_source::chunk>(output);
}

/// Restores a snapshot. Returns the text of the exception, or `nullopt` if there is none.
inline std::optional<std::string> restore_error(state_machine& into, const state_machine::chunk_reader& read) try {
  into.restore(read, 1);
  return std::nullopt;
} catch (const std::exception& why) {
  return why.what();
}

} // namespace synod::test
