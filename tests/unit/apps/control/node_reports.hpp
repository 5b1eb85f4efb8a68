// Builds the answers of nodes for tests of synod-ctl.
#pragma once

#include "synod/apps/library/admin/status_request.hpp"

#include "synod/messages/status.hpp"

#include <string>
#include <vector>

namespace synod::test {

using role_report = message<schema::RoleStatus>;

inline node_report reached(const std::string& name, node_id id, const std::vector<role_report>& roles,
                           const std::vector<std::pair<std::string, std::string>>& connections = {},
                           const std::vector<std::pair<const char*, const char*>>& problems = {}) {
  node_report x;
  x.node = {name, id, {"127.0.0.1", 7301}, {}, {}};
  builder<schema::NodeStatus> built;
  built->setNode(name);
  built->setVersion("0.1.0");
  built->setUptimeMs(3'723'000);
  built->setResidentBytes(150u << 20);
  auto list = built->initRoles(static_cast<unsigned>(roles.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    x.node.roles.push_back(roles[i]->getRole().cStr());
    list.setWithCaveats(i, *roles[i]);
  }
  // Each connection is a node name with "up", "down" or the reason for a refusal.
  auto links = built->initConnections(static_cast<unsigned>(connections.size()));
  for (unsigned i = 0; i < links.size(); ++i) {
    links[i].setNode(connections[i].first);
    links[i].setUp(connections[i].second == "up");
    if (connections[i].second != "up" && connections[i].second != "down")
      links[i].setProblem(connections[i].second);
  }
  auto own = built->initProblems(static_cast<unsigned>(problems.size()));
  for (unsigned i = 0; i < own.size(); ++i) {
    own[i].setCode(problems[i].first);
    own[i].setText(problems[i].second);
  }
  x.status = built.finish();
  return x;
}

inline node_report not_reached(const std::string& name, node_id id, const std::string& why) {
  return {{name, id, {"127.0.0.1", 7303}, {}, {"replica"}}, {}, why};
}

inline bool has(const std::string& text, const std::string& part) {
  return text.contains(part);
}

} // namespace synod::test
