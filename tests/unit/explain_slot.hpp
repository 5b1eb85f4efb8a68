// Asks a role for its state of one slot, and returns the reply as text.
#pragma once

#include "harness.hpp"

#include <string>

namespace synod::test {

/// Formats `status` as "role: name value, name value".
inline std::string as_text(const message<schema::RoleStatus>& status) {
  std::string all = status->getRole().cStr();
  const char* separator = ": ";
  for (auto entry : status->getEntries()) {
    all += separator + std::string{entry.getName().cStr()} + " "
           + (entry.isNumber() ? std::to_string(entry.getNumber()) : std::string{entry.getText().cStr()});
    separator = ", ";
  }
  return all;
}

/// Sends `explain` for `slot` to `role` and returns the formatted reply.
template <class Role>
std::string explained(actor_world& in, const Role& role, slot_number slot) {
  probe asker{in};
  asker.send(role, explain_atom_v, slot);
  in.run();
  return as_text(std::get<0>(asker->take<message<schema::RoleStatus>>()));
}

} // namespace synod::test
