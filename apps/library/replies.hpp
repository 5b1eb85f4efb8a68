// Converts between the messages of the protocol and the values and exceptions of the library.
#pragma once

#include "synod/actors/role/machine/state_machine.hpp"
#include "synod/apps/library/call_backend.hpp"

#include <exception>

namespace synod {

// The starts of a typed machine's error replies. Sessions keep replies, so these texts must never change.
constexpr std::string_view refused_prefix = "REFUSED ";
constexpr std::string_view undecodable_prefix = "ERR cannot decode the command: ";
constexpr std::string_view not_a_read_error = "ERR the command is not a read";

/// Returns the error reply that `unless_error` turns into an equal exception.
std::string refusal_text(const command_error& refusal);

/// Earlier rules do not mark an unsigned result above `INT64_MAX`, so Redis clients read it as a negative number.
constexpr uint16_t first_rules_with_big_numbers = 2;

/// Sessions keep replies, so all releases must write the same reply under the same `rules`.
void write_reply(const reply_value& value, reply to, uint16_t rules);
reply_value value_of(schema::Reply::Reader reply);

message<schema::Subscribe> subscribe_of(const call_request& request);
/// Completes the call with a page of notifications, or with the error for the reply's outcome.
void complete_subscribe(call_state& call, schema::Notifications::Reader reply);

/// Returns the exception for an error of the client actor, or for a timeout.
std::exception_ptr exception_of(const caf::error& why, const std::string& timeout_prefix = {});

} // namespace synod
