// Which messages can travel between hosts. Links, synod-dev and the simulator all use these functions.
#pragma once

#include <caf/all.hpp>

namespace synod {

/// Returns whether the built-in roles exchange messages like this one: it contains one of Synod's schemas, or it is a status
/// request, the announcement of a stop, an error or an empty response. All other messages belong to users' roles.
bool is_protocol_message(const caf::message& content);

/// Returns whether this is a propose, p1a, p1b, p2a, p2b or decision.
bool is_paxos_message(const caf::type_erased_tuple& content);

/// Returns whether this small message makes a statement about the values that were sent before it.
bool must_follow_values(const caf::type_erased_tuple& content);

/// Returns whether this is the message of `relay_actor`.
bool is_envelope(const caf::message& content);

/// Returns `caf::sec::unknown_type` with the name of the first element whose type is not registered in `system`, or no error.
caf::error check_sendable(const caf::actor_system& system, const caf::message& content);

/// Returns the name of a type as C++ spells it.
std::string readable_name(const std::type_info& type);

} // namespace synod
