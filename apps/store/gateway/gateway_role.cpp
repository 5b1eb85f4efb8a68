#include "synod/apps/store/gateway/gateway_role.hpp"

#include "synod/actors/role/memory_budget.hpp"
#include "synod/apps/store/gateway/local_commands.hpp"

#include <spdlog/fmt/fmt.h>

#include <iterator>
#include <sstream>

namespace synod {

namespace {

/// Replaces a wildcard host, to which no client can connect, and the port 0.
endpoint address_for_clients(const node_description& node, const char* key, uint16_t bound_port) {
  auto& given = node.port(key)->address;
  auto is_wildcard = given.host == "0.0.0.0" || given.host == "::";
  return {is_wildcard ? node.address.host : given.host, given.port != 0 ? given.port : bound_port};
}

std::vector<std::string> split_master_names(const std::string& text) {
  std::istringstream words{text};
  return {std::istream_iterator<std::string>{words}, std::istream_iterator<std::string>{}};
}

} // namespace

gateway::options gateway_options(const role_context& context, uint16_t port) {
  auto& given = context.options;
  auto max_clients = static_cast<size_t>(given.number("max-clients"));
  auto command_limit_bytes = given.bytes("command-limit");
  auto idle_timeout = given.duration("idle-timeout");
  std::shared_ptr<state_machine> machine = context.environment->make_state_machine();
  return {
    .node = context.self.node,
    .node_name = context.self.self().name,
    .command_limit_bytes = command_limit_bytes,
    .max_clients = max_clients,
    .outstanding_limit_bytes = given.bytes("outstanding-limit"),
    .unread_limit_bytes = given.bytes("unread-limit"),
    .unread_timeout = given.duration("unread-timeout"),
    .idle_timeout = idle_timeout,
    .request_timeout = given.duration("request-timeout"),
    .session_lifetime = context.self.config->options_of("replica").duration("session-lifetime"),
    .machine = machine,
    .settings = {{"appendfsync", "always"},
                 {"appendonly", "yes"},
                 {"databases", std::to_string(gateway_commands{{}, machine->traits().commands}.databases())},
                 {"maxclients", std::to_string(max_clients)},
                 {"maxmemory-policy", "noeviction"},
                 {"port", std::to_string(port)},
                 {"proto-max-bulk-len", std::to_string(command_limit_bytes)},
                 {"save", ""},
                 {"timeout", std::to_string(idle_timeout.count() / 1000)}},
    .config = context.self.config,
    .slowlog_threshold = given.duration("slowlog-threshold"),
    .address = address_for_clients(context.self.self(), "resp", port),
    .spans_hosts = !is_loopback(context.self.self().address.host),
    .master_names = split_master_names(given.text("master-names")),
    .has_replica = context.self.self().has("replica"),
    .times = context.self.config->times(),
  };
}

caf::error add_sentinel_port(const role_context& context, gateway::options& to) {
  if (!context.self.self().port("sentinel"))
    return {};
  auto opened = context.listen("sentinel");
  if (!opened)
    return opened.error();
  to.sentinel_sockets = *opened;
  to.sentinel_address = address_for_clients(context.self.self(), "sentinel", (*opened)->port());
  return {};
}

caf::error shadowed_command(const machine_traits& machine) {
  // The gateway adds the reply of such an INFO to its own.
  auto extends_info = [](const gateway_command& own, const command_spec& command) {
    return own.how == gateway_command::kind::info && command.arity == own.spec.arity && command.access == own.spec.access;
  };
  for (auto& own : local_commands())
    for (auto& command : machine.commands)
      if (!extends_info(own, command) && std::string_view{own.spec.name} == command.name)
        return caf::make_error(
          caf::sec::invalid_argument,
          fmt::format("the state machine's command '{}' has the same name as a command of the gateway; rename it", command.name));
  return {};
}

namespace {

/// Returns an error if a gateway may send more than a replica accepts. A refusal would fail all commands in flight.
std::optional<std::string> check_gateway_limits(const cluster& config) {
  if (!config.role_options.contains("replica") || config.nodes_with("gateway").empty())
    return std::nullopt;
  auto& own = config.options_of("gateway");
  auto in_flight = own.bytes("outstanding-limit") + own.bytes("command-limit");
  auto replica_limit = config.options_of("replica").bytes("waiting-limit");
  if (in_flight <= replica_limit)
    return std::nullopt;
  return fmt::format("outstanding-limit plus command-limit is {} bytes, but [replica] waiting-limit is only {}: a replica "
                     "would refuse its gateway's commands; raise waiting-limit or lower the other two",
                     in_flight, replica_limit);
}

std::optional<std::string> check_gateway_options(const cluster& config) {
  if (config.options_of("gateway").text("master-names").find_first_of(",;") != std::string::npos)
    return "key 'master-names': a comma or semicolon would be part of a name: expected names that only spaces separate";
  return check_gateway_limits(config);
}

std::vector<std::string> deniable_commands(state_machine& machine) {
  auto of_machine = machine.traits().commands;
  const gateway_commands known{local_commands(), of_machine};
  std::vector<std::string> names;
  auto add = [&](const command_spec& spec) {
    if (auto* found = known.find(spec.name); found && found->needs != gateway_command::requirement::nothing)
      names.emplace_back(spec.name);
  };
  std::ranges::for_each(of_machine, add); // includes its subcommands
  for (auto& command : known) {
    add(command.spec);
    if (command.subcommands)
      std::ranges::for_each(command.subcommands(), add, &gateway_command::spec);
  }
  return names;
}

} // namespace

role_definition gateway_role() {
  using kind = option_spec::kind;
  role_definition role{
    "gateway",
    "lets Redis clients use the state machine",
    {{"command-limit", kind::bytes, "32MiB", "maximum size of all arguments of one command or transaction", 1024, 56 << 20},
     {"max-clients", kind::number, "10000", "maximum number of client connections", 1, 1'000'000},
     {"outstanding-limit", kind::bytes, "32MiB", "maximum size of the commands in flight; further commands wait", 1 << 20},
     {"unread-limit", kind::bytes, "512MiB",
      "maximum size of all unread replies, unfinished commands and queued transactions; above it, the client with the most is "
      "disconnected; the default falls with the memory",
      64 << 20, INT64_MAX, false, memory_budget::unread_bytes},
     {"unread-timeout", kind::duration, "60s",
      "a client that is paused because of unread replies is disconnected when it reads nothing for this time", 100},
     {"idle-timeout", kind::duration, "0s", "a client that is idle for this time is disconnected; 0 means never"},
     {"slowlog-threshold", kind::duration, "10ms", "a command that takes at least this time gets an entry in SLOWLOG"},
     {"master-names", kind::text, "mymaster", "the master names in the Sentinel settings of clients, separated by spaces"},
     {"request-timeout", kind::duration, "5s",
      "a command fails after this time on a node that is unready for writes, and after four times this time on any node", 10}},
    spawn_gateway<gateway>,
    check_gateway_options};
  role.drains = true;
  role.ports = {{.key = "resp"}, {.key = "sentinel", .is_optional = true}};
  role.wants_health = true;
  role.deniable_commands = deniable_commands;
  return role;
}

} // namespace synod
