#include "workload.hpp"

#include "jobs.hpp"
#include "roles.hpp"

namespace jobs {

namespace {

using synod::simulation::running_role;

std::optional<std::string> check_log(const running_role& log, int64_t changes) {
  auto content = read_change_log(log.files, log.data_directory);
  if (!content)
    return "the change log cannot be read";
  int64_t number = 0, token = 0;
  for (auto& line : content->lines) {
    if (line.number != ++number)
      return "change " + std::to_string(number) + " is missing or repeated";
    if (line.token != 0 && line.token < std::exchange(token, line.token))
      return "change " + std::to_string(number) + " has a stale token";
  }
  return number == changes ? std::nullopt : std::optional{"the change log is incomplete"};
}

/// All jobs have run, and each node has each change once.
std::optional<std::string> check_end(const synod::state_machine& state, std::span<const running_role> roles) {
  auto [changes, waiting] = synod::simulation::query(machine, state, summarize{});
  if (waiting > 0)
    return std::to_string(waiting) + " jobs have not run";
  for (auto& checked : roles)
    if (auto problem = checked.role == "change-log" ? check_log(checked, changes) : std::nullopt)
      return "node " + checked.node + ": " + *problem;
  return std::nullopt;
}

} // namespace

synod::simulation::workload workload() {
  using namespace std::chrono_literals;
  auto all = synod::simulation::examples(machine, schedule{"now", 0s}, schedule{"later", 3s}, summarize{}, summarize{});
  all.roles = {"scheduler", "change-log"};
  all.role_options = {{"scheduler", {{"singleton-ttl", "\"2s\""}}}};
  all.places = [](const std::string&, const synod::node_description& node) { return node.has("replica"); };
  all.check_roles = check_end;
  return all;
}

} // namespace jobs
