// CLIENT and its subcommands: this connection, and the other clients of this node.
#include "synod/actors/redis/gateway/local_commands.hpp"
#include "synod/actors/redis/protocol/redis_text.hpp"

#include <spdlog/fmt/fmt.h>

#include <map>
#include <optional>

namespace synod {

using redis::equals_ignoring_case;
namespace errors = redis::errors;

namespace {

// -- this connection --------------------------------------------------------------

void client_id(local_context& caller, arguments, resp::writer out) {
  out.integer(static_cast<int64_t>(caller.client.id));
}

void client_getname(local_context& caller, arguments, resp::writer out) {
  caller.client.name.empty() ? out.nil() : out.bulk(caller.client.name);
}

void client_setname(local_context& caller, arguments args, resp::writer out) {
  if (auto problem = check_client_text("Client names", args[2]))
    return out.error(*problem);
  caller.client.name = args[2];
  out.status("OK");
}

void client_setinfo(local_context& caller, arguments args, resp::writer out) {
  auto is_name = equals_ignoring_case(args[2], "lib-name");
  if (!is_name && !equals_ignoring_case(args[2], "lib-ver"))
    return out.error("ERR Unrecognized option '" + std::string{args[2]} + "'");
  if (auto problem = check_client_text(lower_case(args[2]), args[3]))
    return out.error(*problem);
  (is_name ? caller.client.library_name : caller.client.library_version) = args[3];
  out.status("OK");
}

void client_reply(local_context& caller, arguments args, resp::writer out) {
  auto is_off = equals_ignoring_case(args[2], "off"), skips = equals_ignoring_case(args[2], "skip");
  if (!is_off && !skips && !equals_ignoring_case(args[2], "on"))
    return out.error(errors::syntax);
  caller.client.replies_are_off = is_off || (skips && caller.client.replies_are_off);
  caller.client.muted_commands = !skips ? 0 : caller.queue.waits() ? 1 : 2; // In a transaction, this command has ended already.
  out.status("OK");
}

// -- all clients of this node -------------------------------------------------------

/// A client's line in CLIENT LIST, with all fields of Redis 7. Fields that mean nothing for Synod are constant.
std::string description(const client_view& client_info, client_state::time_point now) {
  using std::chrono::duration_cast, std::chrono::seconds;
  auto& client = client_info.state;
  auto& queue = client_info.queue;
  return fmt::format(
    "id={} addr={} laddr={} fd=-1 name={} age={} idle={} flags={} db={} sub={} psub={} ssub={} multi={} watch={} "
    "qbuf={} qbuf-free=0 argv-mem=0 multi-mem={} rbs=0 rbp=0 obl={} oll=0 omem=0 tot-mem={} events=r cmd={} "
    "user={} redir=-1 resp={} lib-name={} lib-ver={}\n",
    client.id, client.remote_address, client.local_address, client.name, duration_cast<seconds>(now - client.created).count(),
    duration_cast<seconds>(now - client.used).count(),
    queue.open()             ? "x"
    : client.is_blocked      ? "b"
    : client.is_subscribed() ? "P"
                             : "N",
    client.database, client.channels, client.patterns, client.shard_channels,
    queue.open() ? static_cast<int64_t>(queue.commands().size()) : -1, queue.watched().size(), client_info.unparsed_bytes,
    queue.queued_bytes(), client_info.unsent_bytes, client_info.unparsed_bytes + client_info.unsent_bytes + queue.queued_bytes(),
    client.last_command, client.user(), client.version, client.library_name, client.library_version);
}

void client_info(local_context& caller, arguments, resp::writer out) {
  for (auto& client : caller.services.clients())
    if (client.state.id == caller.client.id)
      return out.verbatim(description(client, caller.services.now()));
  out.verbatim({}); // Another client has just disconnected this one.
}

void client_list(local_context& caller, arguments args, resp::writer out) {
  if (args.size() > 2) // Redis's filters are not supported.
    return out.error(errors::syntax);
  std::map<uint64_t, client_view> by_id;
  for (auto& client : caller.services.clients())
    by_id.emplace(client.state.id, client);
  std::string text;
  for (auto& [id, item] : by_id) {
    if (out.full() || text.size() > reply_limit_bytes)
      break; // An error replaces the reply.
    text += description(item, caller.services.now());
  }
  out.verbatim(text);
}

/// The options of CLIENT KILL. A client must match all of them.
struct kill_filter {
  std::optional<int64_t> id{};
  std::optional<std::string_view> address{};
  bool skips_caller = true;
  std::optional<bool> is_subscribed{};
};

/// Adds an option to `filter`. Returns the error for an unsupported or invalid option, or `nullopt`.
std::optional<std::string> read_option(kill_filter& filter, std::string_view option, std::string_view value) {
  if (equals_ignoring_case(option, "id")) {
    filter.id = redis::parse_integer(value);
    if (filter.id > 0)
      return std::nullopt;
    return "ERR client-id should be greater than 0";
  }
  auto yes = equals_ignoring_case(value, "yes");
  if (equals_ignoring_case(option, "addr"))
    filter.address = value;
  else if (equals_ignoring_case(option, "skipme") && (yes || equals_ignoring_case(value, "no")))
    filter.skips_caller = yes;
  else if (equals_ignoring_case(option, "type")
           && (equals_ignoring_case(value, "normal") || equals_ignoring_case(value, "pubsub")))
    filter.is_subscribed = equals_ignoring_case(value, "pubsub");
  else
    return errors::syntax;
  return std::nullopt;
}

/// Disconnects the matching clients of this node, and returns their number.
int64_t kill(local_context& caller, const kill_filter& filter) {
  int64_t count = 0;
  for (auto& client : caller.services.clients()) {
    auto is_caller = client.state.id == caller.client.id;
    if ((filter.id && static_cast<uint64_t>(*filter.id) != client.state.id)
        || (filter.address && *filter.address != client.state.remote_address) || (is_caller && filter.skips_caller)
        || (filter.is_subscribed && *filter.is_subscribed != client.state.is_subscribed()))
      continue;
    ++count;
    if (is_caller)
      caller.closes = true; // After the reply.
    else
      caller.services.disconnect_client(client.state.id);
  }
  return count;
}

/// CLIENT KILL ip:port, or CLIENT KILL with pairs of an option and a value.
void client_kill(local_context& caller, arguments args, resp::writer out) {
  if (args.size() == 3)
    return kill(caller, {.address = args[2], .skips_caller = false}) > 0 ? out.status("OK") : out.error("ERR No such client");
  kill_filter filter;
  for (size_t i = 2; i < args.size(); i += 2) {
    auto problem = i + 1 < args.size() ? read_option(filter, args[i], args[i + 1]) : errors::syntax;
    if (problem)
      return out.error(*problem);
  }
  out.integer(kill(caller, filter));
}

} // namespace

std::span<const gateway_command> client_subcommands() {
  constexpr auto l = gateway_command::kind::local;
  constexpr auto r = command_spec::read;
  constexpr auto admin = gateway_command::requirement::admin;

  static constexpr gateway_command table[] = {
    {{"client|getname", 2, r}, l, client_getname},
    {{"client|help", 2, r}, l, subcommand_help},
    {{"client|id", 2, r}, l, client_id},
    {{"client|info", 2, r}, l, client_info},
    {{"client|kill", -3, r}, l, client_kill, nullptr, admin},
    {{"client|list", -2, r}, l, client_list, nullptr, admin},
    {{"client|reply", 3, r}, l, client_reply},
    {{"client|setinfo", 4, r}, l, client_setinfo},
    {{"client|setname", 3, r}, l, client_setname},
  };
  return table;
}

} // namespace synod
