#include "synod/apps/store/gateway/gateway_commands.hpp"

#include <algorithm>
#include <cctype>
#include <vector>

namespace synod {

namespace {

std::string quoted_arguments(arguments args) {
  std::string list;
  for (size_t i = 1; i < args.size() && list.size() < max_quoted_bytes; ++i)
    list += "'" + excerpt(args[i], max_quoted_bytes - list.size()) + "' ";
  return list;
}

std::string unknown_subcommand(const command_spec& parent, std::string_view name) {
  std::string upper{parent.name};
  std::ranges::transform(upper, upper.begin(), [](char letter) { return static_cast<char>(std::toupper(letter)); });
  return "ERR unknown subcommand '" + excerpt(name) + "'. Try " + upper + " HELP.";
}

bool is_key_value(const command_table<>& of_machine) {
  return of_machine.find(redis::for_gateways::select) != nullptr;
}

gateway_command row_of(const command_spec& spec) {
  gateway_command row{spec};
  if (auto* known = std::any_cast<redis::gateway_traits>(spec.extension)) {
    row.waits = known->waits;
    if (known->is_scripting)
      row.needs = gateway_command::requirement::script;
    row.has_machine_subcommands = known->has_subcommands;
    row.needs_caller = known->needs_caller;
  }
  if (auto* type = std::any_cast<const encoding::type_facts*>(spec.extension))
    row.type = *type;
  return row;
}

std::vector<gateway_command> combined(std::span<const gateway_command> own, std::span<const command_spec> machine_commands) {
  const command_table<> of_machine{machine_commands};
  std::vector<gateway_command> rows{own.begin(), own.end()};
  for (auto& row : rows)
    if (row.how == gateway_command::kind::info && !of_machine.find(row.spec.name))
      row.how = gateway_command::kind::local;
  for (auto& spec : machine_commands)
    if (!std::string_view{spec.name}.contains('|'))
      rows.push_back(row_of(spec));
  if (is_key_value(of_machine))
    for (auto* name : {"subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe"}) {
      std::string_view text = name;
      auto key = int{text == "ssubscribe" || text == "sunsubscribe"};
      rows.push_back(
        {{name, text.ends_with("unsubscribe") ? -1 : -2, command_spec::read, key, -key, key}, gateway_command::kind::subscribe});
    }
  return rows;
}

std::vector<gateway_command> subcommands_of(std::span<const gateway_command> commands,
                                            std::span<const command_spec> machine_commands) {
  const command_table<> of_machine{machine_commands};
  std::vector<gateway_command> rows;
  for (auto& command : commands)
    if (command.subcommands)
      std::ranges::copy(command.subcommands(), std::back_inserter(rows));
  for (auto& row : rows)
    if (!of_machine.find(row.spec.name))
      row.replicated_form = nullptr;
  for (auto& spec : machine_commands) {
    std::string_view name = spec.name;
    if (auto* parent = of_machine.find(name.substr(0, name.find('|')));
        parent && parent->name != name && row_of(*parent).has_machine_subcommands)
      rows.push_back(row_of(spec));
  }
  return rows;
}

} // namespace

gateway_commands::gateway_commands(std::span<const gateway_command> own, std::span<const command_spec> machine_commands)
  : has_data_types_{is_key_value(command_table<>{machine_commands})},
    commands_{combined(own, machine_commands)},
    subcommands_{subcommands_of(own, machine_commands)} {}

const gateway_command* gateway_commands::find(std::string_view name) const {
  auto* command = commands_.find(name);
  return command ? command : subcommands_.find(name);
}

gateway_commands::table::lookup_result gateway_commands::look_up(arguments args) const {
  auto found = commands_.look_up(args);
  if (!found.command) {
    *found.error += ", with args beginning with: " + quoted_arguments(args);
  } else if ((found.command->subcommands || found.command->has_machine_subcommands) && args.size() > 1) {
    auto& parent = found.command->spec;
    found = subcommands_.look_up(std::string{parent.name}.append("|").append(args[1]), args.size());
    if (!found.command)
      found.error = unknown_subcommand(parent, args[1]);
  }
  return found;
}

} // namespace synod
