#include "synod/apps/control/ok_to_stop.hpp"

#include "synod/actors/node/admin/status_request.hpp"
#include "synod/apps/control/each_group.hpp"
#include "synod/apps/control/table.hpp"

#include "synod/actors/node/command_line/command_line.hpp"
#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/node/health/ok_to_stop.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <iostream>
#include <thread>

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

struct stop_verdict {
  std::optional<unsigned> group;
  bool has_node = false;
  std::optional<std::string> refusal{};
  bool is_lasting = false;
};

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

/// Returns an empty string if the node may stop.
std::string refusals_text(const std::vector<stop_verdict>& verdicts) {
  std::string text;
  for (auto& verdict : verdicts)
    if (verdict.refusal)
      text +=
        (text.empty() ? "" : "\n") + (verdict.group ? "group " + std::to_string(*verdict.group) + ": " : "") + *verdict.refusal;
  return text;
}

nlohmann::json verdicts_json(const std::vector<stop_verdict>& verdicts, const std::string& name) {
  auto all = nlohmann::json::array();
  for (auto& verdict : verdicts) {
    all.push_back({{"node", name}, {"ok", !verdict.refusal}, {"reason", verdict.refusal.value_or("")}});
    if (verdict.group)
      all.back()["group"] = *verdict.group;
  }
  return all;
}

} // namespace

int ok_to_stop(const cluster& file, const std::string& name, std::chrono::seconds patience, bool json) {
  constexpr std::chrono::milliseconds pause{250};
  auto deadline = std::chrono::steady_clock::now() + patience;
  auto groups = groups_of(file);
  std::vector<stop_verdict> verdicts;
  std::string refusal;
  for (;; std::this_thread::sleep_for(pause)) {
    verdicts = ask_each(groups, [&](const cluster& group) { return ask_about_stop(group, name); });
    std::erase_if(verdicts, [](auto& verdict) { return !verdict.has_node; });
    if (verdicts.empty())
      return bad_arguments("unknown node '" + name + "'");
    auto before = std::exchange(refusal, refusals_text(verdicts));
    if (refusal.empty() || std::ranges::any_of(verdicts, &stop_verdict::is_lasting)
        || std::chrono::steady_clock::now() >= deadline)
      break;
    if (refusal != before)
      std::cerr << "waiting: " << refusal << std::endl;
  }
  if (auto all = verdicts_json(verdicts, name); json)
    std::cout << json_text(has_groups(file) ? all : all.front()) << std::endl;
  else if (!refusal.empty())
    std::cout << "node " << name << " must not stop now: " << refusal << std::endl;
  else
    std::cout << "node " << name << " may stop" << std::endl;
  return refusal.empty() ? exit_status::clean : exit_status::failed;
}

} // namespace synod::ctl
