#include "synod/actors/node/health/node_report.hpp"

#include "synod/messages/status.hpp"

#include <spdlog/fmt/fmt.h>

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

void collect_problems(schema::NodeStatus::Builder status) {
  constexpr std::string_view placeholder = "this node";
  std::vector<std::pair<std::string, std::string>> present;
  for (auto part : parts_of(status))
    for (auto problem : part.getProblems())
      if (std::string text = problem.getText().cStr(); !text.empty()) {
        if (auto at = text.find(placeholder); at != text.npos)
          text.replace(at, placeholder.size(), fmt::format("node {}", status.asReader().getNode().cStr()));
        present.emplace_back(problem.getCode().cStr(), std::move(text));
      }
  auto list = status.initProblems(static_cast<unsigned>(present.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    list[i].setCode(present[i].first);
    list[i].setText(present[i].second);
  }
}

} // namespace synod
