#include "synod/actors/node/health/node_report.hpp"

#include "synod/messages/status.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod {

schema::RoleStatus::Reader node_report::status_of(const char* role) const {
  for (auto part : status->getRoles()) // A null message reads as an empty one.
    if (part.getRole() == role)
      return part;
  return {};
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

std::string ballot_in(const std::vector<node_report>& reports, ballot value) {
  std::vector<member> known;
  for (auto& report : reports) {
    known.push_back({report.node.id, report.node.name, {}, 0, {}});
    for (auto node : report.status->getMembers().getNodes())
      known.push_back({node.getId(), node.getName().cStr(), {}, 0, {}});
  }
  configuration names{0, std::move(known)};
  return ballot_name(value, &names);
}

} // namespace synod
