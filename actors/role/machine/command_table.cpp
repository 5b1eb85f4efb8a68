#include "synod/actors/role/machine/command_table.hpp"

#include "synod/messages/reserved_commands.hpp"

#include <set>

namespace synod {

std::string lower_case(std::string_view text) {
  std::string result{text};
  for (auto& letter : result)
    if (letter >= 'A' && letter <= 'Z')
      letter |= 0x20;
  return result;
}

std::string excerpt(std::string_view input, size_t max_bytes) {
  auto front = input.substr(0, max_bytes);
  return std::string{front.substr(0, front.find('\0'))};
}

std::string unknown_command_error(std::string_view name) {
  return "ERR unknown command '" + excerpt(name) + "'";
}

std::string wrong_arity_error(std::string_view name) {
  return "ERR wrong number of arguments for '" + lower_case(name) + "' command";
}

std::optional<std::string> check_commands(const machine_traits& machine) {
  auto versions = machine.supported_versions();
  if (versions.oldest == 0 || versions.oldest > versions.newest)
    return "the state machine's versions must satisfy 1 <= oldest <= newest";
  auto is_called_by_loop = machine.transactions || machine.expiry || machine.work || machine.limits || machine.preview;
  if (machine.is_blocking() && (is_called_by_loop || machine.snapshots_may_delay_writes))
    return "a state machine that may block can have no optional interface except storage, and no snapshots_may_delay_writes";
  std::set<std::string_view> names;
  auto problem_of = [&](std::string_view name, const command_spec& command) -> const char* {
    if (name.empty() || name.size() > command_table<>::max_name_bytes)
      return "must have a name of 1 to 64 bytes";
    if (name != lower_case(name))
      return "must have a name in lower case; clients may still use any case";
    if (name.starts_with(reserved::prefix))
      return "must not start with 'synod.', which is reserved";
    if (!names.insert(name).second)
      return "is listed twice";
    if (command.arity == 0)
      return "has arity 0, but the arity includes the name";
    if (command.since > versions.newest)
      return "has a `since` above the newest version in the traits";
    return command.since == 0 ? "has since = 0, but versions start at 1" : nullptr;
  };
  for (auto& command : machine.commands) {
    std::string name = command.name ? command.name : "";
    if (auto* problem = problem_of(command.name ? command.name : "", command))
      return "the state machine's command '" + name + "' " + problem;
  }
  return std::nullopt;
}

} // namespace synod
