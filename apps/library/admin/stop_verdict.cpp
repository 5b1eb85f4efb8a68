#include "synod/apps/library/admin/stop_verdict.hpp"

#include "synod/actors/node/health/ok_to_stop.hpp"
#include "synod/apps/library/admin/status_request.hpp"

#include <algorithm>

namespace synod::ctl {

namespace {

/// Returns why the cluster needs this node even while all others are healthy, or `nullopt` if it does not.
std::optional<std::string> why_always_needed(const std::string& name, const std::vector<node_report>& reports,
                                             const std::set<std::string>& with_ports) {
  std::vector<std::string> needed{"acceptor", "leader", "replica"};
  needed.insert(needed.end(), with_ports.begin(), with_ports.end());
  for (auto& role : needed) {
    auto has_role = [&](auto& report) { return report.node.has(role); };
    auto count = std::count_if(reports.begin(), reports.end(), has_role);
    if (count < (role == "acceptor" ? 3 : 2)
        && std::any_of(
          reports.begin(), reports.end(), [&](auto& report) { return report.node.name == name && has_role(report); }))
      return "the cluster has no spare " + role + ", so waiting does not help";
  }
  return std::nullopt;
}

} // namespace

stop_verdict ask_about_stop(const cluster& config, const std::string& name) {
  auto reports = ask_nodes(config, {});
  if (!config.find(name) && std::ranges::none_of(reports, [&](auto& report) { return report.node.name == name; }))
    return {config.group};
  std::vector<message<schema::NodeStatus>> reached;
  for (auto& report : reports)
    if (report.status)
      reached.push_back(report.status);
  auto refusal = why_not_stop(name, reached);
  auto lasting = refusal ? why_always_needed(name, reports, client_roles(reached)) : std::nullopt;
  return {config.group, true, lasting ? *refusal + "; " + *lasting : refusal, lasting.has_value()};
}

} // namespace synod::ctl
