#include "synod/apps/control/ok_to_stop.hpp"

#include "synod/apps/control/each_group.hpp"
#include "synod/apps/control/table.hpp"
#include "synod/apps/library/admin/stop_verdict.hpp"

#include "synod/actors/node/config/credentials.hpp"
#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/library/command_line/command_line.hpp"

#include <nlohmann/json.hpp>

#include <unistd.h>

#include <algorithm>
#include <iostream>
#include <thread>

namespace synod::ctl {

namespace {

/// Returns why a node of this release would not start with this host's users file, or `nullopt`. The running node may have an
/// earlier release, which accepts more.
std::optional<std::string> check_users_file(const cluster& file, const registry& known, const std::string& name) {
  auto* node = file.find(name);
  if (file.users_file.empty() || !node || !(node->serves_clients() || (node->http && !is_loopback(node->http->host))))
    return std::nullopt;
  if (::access(file.users_file.c_str(), R_OK) != 0) { // An operator's host needs only the cluster file and the secret.
    print_warning(file.users_file.string() + " cannot be read here, so the users file was not checked");
    return std::nullopt;
  }
  auto users = read_users(file.users_file, deniable_commands(file, known));
  return users ? std::nullopt : std::optional{"it would not start again with this users-file: " + text_of(users.error())};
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

int ok_to_stop(const registry& known, const cluster& file, const std::string& name, std::chrono::seconds patience, bool json) {
  constexpr std::chrono::milliseconds pause{250};
  auto deadline = std::chrono::steady_clock::now() + patience;
  auto groups = groups_of(file);
  auto bad_file = check_users_file(file, known, name);
  std::vector<stop_verdict> verdicts;
  std::string refusal;
  for (;; std::this_thread::sleep_for(pause)) {
    verdicts = ask_each(groups, [&](const cluster& group) {
      return bad_file && group.find(name) ? stop_verdict{group.group, true, bad_file, true} : ask_about_stop(group, name);
    });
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
