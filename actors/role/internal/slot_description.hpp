// Builds the description of a slot for `synod-ctl explain`.
#pragma once

#include "synod/messages/message.hpp"
#include "synod/messages/paxos.capnp.h"
#include "synod/messages/status.hpp"

#include <string>
#include <vector>

namespace synod {

/// Appends one entry to a description.
void add(std::vector<status_entry>& to, const char* name, int64_t value);
void add(std::vector<status_entry>& to, const char* name, std::string value);

/// Appends the entries "proposer", "requests", "bytes" and "commands" for a pvalue.
void add_value(std::vector<status_entry>& to, const message<schema::Pvalue>& pvalue);

} // namespace synod
