#include "workload.hpp"

#include "jobs.hpp"

#include <sstream>

namespace jobs {

namespace {

using synod::simulation::running_role;

/// Each change is in the file once, and no command had a stale token.
std::optional<std::string> check_export(const running_role& exporter, int64_t changes) {
  std::istringstream file{exporter.exported("changes")};
  int64_t count = 0, last_token = 0;
  for (std::string line; std::getline(file, line);) {
    int64_t number = 0, id = 0, token = 0;
    std::string event, name;
    std::istringstream{line} >> number >> event >> id >> token >> name;
    if (number != ++count || (name != "now" && name != "later"))
      return "change " + std::to_string(count) + " is missing, repeated or damaged";
    if (token != 0 && token < std::exchange(last_token, token))
      return "change " + std::to_string(count) + " has a stale token";
  }
  return count == changes ? std::nullopt : std::optional{"the export is incomplete"};
}

/// A monitor knows the agents of all members, and has noticed each loss.
std::optional<std::string> check_monitor(const running_role& monitor, std::span<const running_role> roles) {
  int running = 0, on_members = 0;
  for (auto& other : roles)
    if (other.role == "clock-agent") {
      ++running;
      on_members += other.is_member;
    }
  if (auto known = std::stoi(monitor.status.at("agents")); known < on_members || known > running)
    return "the clock monitor knows " + std::to_string(known) + " agents, but " + std::to_string(running) + " run";
  return monitor.status.at("readings") == "0" ? std::optional{"the clock monitor has no reading"} : std::nullopt;
}

std::optional<std::string> check_end(const synod::state_machine& state, std::span<const running_role> roles) {
  auto [changes, waiting] = synod::simulation::query(machine, state, summarize{});
  if (waiting > 0)
    return std::to_string(waiting) + " jobs have not run";
  for (auto& checked : roles) {
    if (auto problem = checked.role == "exporter" ? check_export(checked, changes) : std::nullopt)
      return "node " + checked.node + ": " + *problem;
    if (auto problem = checked.role == "clock-monitor" ? check_monitor(checked, roles) : std::nullopt)
      return "node " + checked.node + ": " + *problem;
  }
  return std::nullopt;
}

} // namespace

synod::simulation::workload workload() {
  using namespace std::chrono_literals;
  auto all = synod::simulation::examples(machine, schedule{"now", 0s}, schedule{"later", 3s}, summarize{}, summarize{});
  all.roles = {"scheduler", "exporter", "clock-agent", "clock-monitor"};
  all.role_options = {{"scheduler", {{"singleton-ttl", "\"2s\""}}}};
  all.places = [](const std::string&, const synod::node_description& node) { return node.has("replica"); };
  all.check_roles = check_end;
  return all;
}

} // namespace jobs
