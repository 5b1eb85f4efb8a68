// Builds the description of a slot for `synod-ctl explain`.
#pragma once

#include "synod/messages/message.hpp"
#include "synod/messages/paxos.capnp.h"
#include "synod/messages/status.hpp"

#include <string>
#include <vector>

namespace synod {

/// Returns the names and counts of a batch's commands, in the order of first occurrence: "SET 3, GET, open a session 2". Lists at
/// most `max_explained_names` names of at most `max_name` bytes each. Further commands are only counted.
std::string commands_of(schema::Batch::Reader batch);
inline constexpr size_t max_explained_names = 16;
inline constexpr size_t max_name = 24;

/// Appends one entry to a description.
void add(std::vector<status_entry>& to, const char* name, int64_t value);
void add(std::vector<status_entry>& to, const char* name, std::string value);

/// Appends the entries "proposer", "requests", "bytes" and "commands" for a pvalue.
void add_value(std::vector<status_entry>& to, const message<schema::Pvalue>& pvalue);

} // namespace synod
