// Lets Redis clients pass lists and structs to a typed state machine as JSON.
#pragma once

#include "synod/actors/role/machine/state_machine.hpp"
#include "synod/apps/library/type_facts.hpp"

#include <string>
#include <vector>

namespace synod {

/// The limit for all JSON in one command. Parsing blocks the other clients, and needs many times the memory of the text.
constexpr size_t max_json_argument_bytes = 1u << 20;

/// Returns the command with each JSON argument in the library's binary encoding, or an empty list if no argument is JSON. Throws
/// `decode_error` if the JSON does not match the `type` of the command, or if the command would grow by more than `spare_bytes`.
///
/// Replicas never see JSON, so their results are equal in all releases. They also could not recognize it: "[" is a valid start
/// of a binary list with 91 elements.
std::vector<std::string> translate_json_arguments(const encoding::type_facts& type, arguments command, size_t spare_bytes);

} // namespace synod
