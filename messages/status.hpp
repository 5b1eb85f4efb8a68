// A role's answers to `synod-ctl status` and `synod-ctl explain`.
#pragma once

#include "synod/messages/message.hpp"
#include "synod/messages/node.capnp.h"

#include <initializer_list>
#include <string>
#include <variant>
#include <vector>

namespace synod {

/// One metric: a name, and a number or a text.
struct status_entry {
  const char* name;
  std::variant<int64_t, std::string> value;
};

message<schema::RoleStatus> role_status(const char* role, std::initializer_list<status_entry> entries);
message<schema::RoleStatus> role_status(const char* role, const std::vector<status_entry>& entries);

/// Returns the number of the entry with that name, or 0 if there is none.
int64_t number_in(schema::RoleStatus::Reader status, const std::string& name);
/// Returns the text of the entry with that name, or an empty string if there is none.
std::string text_in(schema::RoleStatus::Reader status, const std::string& name);

} // namespace synod
