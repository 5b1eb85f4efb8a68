// Builds the description of a slot for `synod-ctl explain`.
#pragma once

#include "synod/messages/status.hpp"

namespace synod {

/// Sets the proposer and the value.
void describe_value(const message<schema::Pvalue>& pvalue, schema::SlotFacts::Builder to);

/// Returns a role's reply to `explain_atom`: the facts, and an entry for each fact that is known.
message<schema::RoleStatus> slot_status(const char* role, schema::SlotFacts::Reader facts);

} // namespace synod
