#include "synod/actors/node/health/node_report.hpp"

namespace synod {

std::optional<schema::RoleStatus::Reader> role_of(const node_report& from, const std::string& role) {
  if (from.status)
    for (auto entry : from.status->getRoles())
      if (entry.getRole() == role.c_str())
        return entry;
  return std::nullopt;
}

std::optional<schema::Entry::Reader> entry_of(const node_report& from, const std::string& role, const std::string& name) {
  if (auto found = role_of(from, role))
    for (auto entry : found->getEntries())
      if (entry.getName() == name.c_str())
        return entry;
  return std::nullopt;
}

std::optional<int64_t> number_of(const node_report& from, const std::string& role, const std::string& entry) {
  auto found = entry_of(from, role, entry);
  return found && found->isNumber() ? std::optional{found->getNumber()} : std::nullopt;
}

std::optional<std::string> text_of(const node_report& from, const std::string& role, const std::string& entry) {
  auto found = entry_of(from, role, entry);
  return found && found->isText() ? std::optional<std::string>{found->getText().cStr()} : std::nullopt;
}

} // namespace synod
