// CLIENT and its subcommands: this connection, and the other clients of this node.
#include "synod/apps/store/gateway/local_commands.hpp"
#include "synod/apps/store/protocol/redis_text.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>

namespace synod {

using redis::equals_ignoring_case;
namespace errors = redis::errors;

namespace {

// -- this connection --------------------------------------------------------------

void client_id(local_context& caller, arguments, resp::writer out) {
  out.integer(static_cast<int64_t>(caller.client.id));
}

void client_getname(local_context& caller, arguments, resp::writer out) {
  if (caller.client.name.empty())
    out.nil();
  else
    out.bulk(caller.client.name);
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
      return out.verbatim(description(client, caller.shared.now));
  out.verbatim({}); // Another client has just disconnected this one.
}

/// The options of CLIENT LIST and CLIENT KILL. A client must match all of them.
struct client_filter {
  std::optional<std::set<int64_t>> ids{};
  std::optional<std::string_view> address{};
  std::optional<std::string_view> local_address{};
  std::optional<std::string_view> user{};
  std::optional<std::string> type{};
  std::optional<int64_t> min_age_seconds{};
  bool skips_caller = false;

  bool matches(const client_state& client, const local_context& caller) const {
    auto age = (caller.shared.now - client.created) / std::chrono::seconds{1};
    return (!ids || ids->contains(static_cast<int64_t>(client.id))) && (!address || *address == client.remote_address)
           && (!local_address || *local_address == client.local_address) && (!user || *user == client.user())
           && (!type || *type == (client.is_subscribed() ? "pubsub" : "normal")) && (!min_age_seconds || age >= *min_age_seconds)
           && (!skips_caller || client.id != caller.client.id);
  }
};

/// Adds an option to `filter`. Returns the error for an unsupported or invalid option, or `nullopt`.
std::optional<std::string> read_option(client_filter& filter, std::string_view option, std::string_view value,
                                       const user_table* users) {
  auto is_one_of = [value](std::initializer_list<std::string_view> words) {
    return std::ranges::any_of(words, [value](auto word) { return equals_ignoring_case(value, word); });
  };
  if (equals_ignoring_case(option, "id")) {
    filter.ids = std::set{redis::parse_integer(value).value_or(0)};
    if (*filter.ids->begin() <= 0)
      return "ERR client-id should be greater than 0";
  } else if (equals_ignoring_case(option, "type")) {
    if (!is_one_of({"normal", "pubsub", "master", "replica", "slave"}))
      return "ERR Unknown client type '" + excerpt(value) + "'";
    filter.type = lower_case(value);
  } else if (equals_ignoring_case(option, "user")) {
    if (value != client_state::default_user && !(users && users->find(value)))
      return "ERR No such user '" + excerpt(value) + "'";
    filter.user = value;
  } else if (equals_ignoring_case(option, "maxage") && redis::parse_integer(value) > 0) {
    filter.min_age_seconds = redis::parse_integer(value);
  } else if (equals_ignoring_case(option, "addr")) {
    filter.address = value;
  } else if (equals_ignoring_case(option, "laddr")) {
    filter.local_address = value;
  } else if (equals_ignoring_case(option, "skipme") && is_one_of({"yes", "no"})) {
    filter.skips_caller = is_one_of({"yes"});
  } else {
    return errors::syntax;
  }
  return std::nullopt;
}

/// Reads nothing, TYPE and a type, or ID and ids. Returns the error for anything else, or `nullopt`.
std::optional<std::string> read_list_options(client_filter& filter, arguments options) {
  constexpr size_t max_ids = 16u << 10; // Limits how long this command blocks other clients.
  if (options.empty())
    return std::nullopt;
  if (options.size() == 2 && equals_ignoring_case(options[0], "type"))
    return read_option(filter, options[0], options[1], nullptr);
  if (options.size() < 2 || !equals_ignoring_case(options[0], "id"))
    return errors::syntax;
  if (options.size() - 1 > max_ids)
    return "ERR CLIENT LIST takes at most " + std::to_string(max_ids) + " ids";
  filter.ids.emplace();
  for (auto text : options.subspan(1)) {
    auto id = redis::parse_integer(text);
    if (!id)
      return "ERR Invalid client ID";
    filter.ids->insert(*id);
  }
  return std::nullopt;
}

void client_list(local_context& caller, arguments args, resp::writer out) {
  client_filter filter;
  if (auto problem = read_list_options(filter, args.subspan(2)))
    return out.error(*problem);
  auto& own = caller.client.login; // Workers of RQ and BullMQ look for each other here, without the right admin.
  auto is_visible = [&](auto& other) { return !own || own->rights.admin || (other.login && other.user() == own->user); };
  std::map<uint64_t, client_view> by_id;
  for (auto& client : caller.services.clients())
    if (filter.matches(client.state, caller) && is_visible(client.state))
      by_id.emplace(client.state.id, client);
  std::string text;
  for (auto& [id, item] : by_id) {
    if (out.full() || text.size() > reply_limit_bytes)
      break; // An error replaces the reply.
    text += description(item, caller.shared.now);
  }
  out.verbatim(text);
}

/// Disconnects the matching clients of this node, and returns their number.
int64_t kill(local_context& caller, const client_filter& filter) {
  int64_t count = 0;
  for (auto& client : caller.services.clients()) {
    if (!filter.matches(client.state, caller))
      continue;
    ++count;
    if (client.state.id == caller.client.id)
      caller.closes = true; // After the reply.
    else
      caller.services.disconnect_client(client.state.id);
  }
  return count;
}

/// CLIENT KILL ip:port, or CLIENT KILL with pairs of an option and a value.
void client_kill(local_context& caller, arguments args, resp::writer out) {
  if (args.size() == 3)
    return kill(caller, {.address = args[2]}) > 0 ? out.status("OK") : out.error("ERR No such client");
  client_filter filter{.skips_caller = true};
  for (size_t i = 2; i < args.size(); i += 2) {
    auto problem = i + 1 < args.size() ? read_option(filter, args[i], args[i + 1], caller.shared.access.users()) : errors::syntax;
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
    {{"client|list", -2, r}, l, client_list},
    {{"client|reply", 3, r}, l, client_reply},
    {{"client|setinfo", 4, r}, l, client_setinfo},
    {{"client|setname", 3, r}, l, client_setname},
  };
  return table;
}

} // namespace synod
