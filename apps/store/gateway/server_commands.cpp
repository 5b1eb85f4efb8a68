// The commands for administrators: CONFIG, SLOWLOG and LATENCY.
#include "synod/actors/role/units.hpp"
#include "synod/apps/store/gateway/local_commands.hpp"
#include "synod/apps/store/protocol/redis_text.hpp"

#include <algorithm>

namespace synod {

using redis::equals_ignoring_case;
namespace errors = redis::errors;

namespace {

constexpr auto for_admin = gateway_command::requirement::admin;

// -- CONFIG ---------------------------------------------------------------------

constexpr std::string_view threshold_setting = "slowlog-log-slower-than", length_setting = "slowlog-max-len";

bool is_decided_setting(std::string_view name) {
  return std::ranges::any_of(redis::decided_setting_names, [&](auto decided) { return equals_ignoring_case(name, decided); });
}

std::vector<setting> all_settings(const shared_parts& shared) {
  auto all = shared.profile.settings;
  auto& slow = shared.slow;
  all.push_back({std::string{threshold_setting}, std::to_string(slow.threshold.count())});
  all.push_back({std::string{length_setting}, std::to_string(slow.max_entries())});
  return all;
}

void config_get(local_context& caller, arguments args, resp::writer out) {
  write_settings(caller.shared, args.subspan(2), {}, out);
}

/// Returns why a setting of the gateway cannot get this value, or `nullopt`.
std::optional<std::string> check_setting(const std::vector<setting>& known, std::string_view name, std::string_view value) {
  if (is_decided_setting(name))
    return errors::invalid_setting(name, "it must be the only parameter, and the state machine must have it");
  auto found = std::find_if(known.begin(), known.end(), [&](auto& entry) { return equals_ignoring_case(name, entry.name); });
  if (found == known.end())
    return errors::unknown_setting(name);
  if (found->name != threshold_setting && found->name != length_setting)
    return equals_ignoring_case(value, found->value) ? std::nullopt
                                                     : std::optional{errors::invalid_setting(name, "can't set immutable config")};
  auto number = redis::parse_integer(value);
  if (!number)
    return errors::invalid_setting(name, "argument couldn't be parsed into an integer");
  int64_t least = found->name == length_setting ? 0 : -1;
  int64_t most = found->name == length_setting ? int64_t{slow_log::entries_limit} : INT64_MAX;
  if (*number < least || *number > most)
    return errors::invalid_setting(name, "argument must be between " + std::to_string(least) + " and " + std::to_string(most)
                                           + " inclusive");
  return std::nullopt;
}

/// Changes all of the settings or none. They belong to this node, and last until it stops.
void config_set(local_context& caller, arguments args, resp::writer out) {
  if (args.size() % 2 != 0)
    return out.error(wrong_arity_error("config|set"));
  auto known = all_settings(caller.shared);
  for (size_t i = 2; i < args.size(); i += 2)
    if (auto problem = check_setting(known, args[i], args[i + 1]))
      return out.error(*problem);
  auto& slow = caller.shared.slow;
  for (size_t i = 2; i < args.size(); i += 2)
    if (equals_ignoring_case(args[i], threshold_setting))
      slow.threshold = std::chrono::microseconds{*redis::parse_integer(args[i + 1])};
    else if (equals_ignoring_case(args[i], length_setting))
      slow.set_max_entries(static_cast<size_t>(*redis::parse_integer(args[i + 1])));
  out.status("OK");
}

const gateway_command* replicated_get(arguments args) {
  static constexpr gateway_command shared{
    {"config|get", -2, command_spec::read}, gateway_command::kind::settings, nullptr, nullptr, for_admin};
  auto bytes_left = redis::setting_pattern_bytes;
  auto is_wanted = [&](auto name) { return redis::matching_setting(args.subspan(2), name, bytes_left).has_value(); };
  return std::ranges::any_of(redis::decided_setting_names, is_wanted) && bytes_left > 0 ? &shared : nullptr;
}

/// No other setting is passed on, because its value could be a password, which must not reach the log.
const gateway_command* replicated_set(arguments args) {
  static constexpr gateway_command decided{
    {"config|set", 3, command_spec::write}, gateway_command::kind::machine, nullptr, nullptr, for_admin};
  return args.size() == 4 && is_decided_setting(args[2]) ? &decided : nullptr;
}

// -- SLOWLOG and LATENCY ----------------------------------------------------------

void slowlog_get(local_context& caller, arguments args, resp::writer out) {
  if (args.size() > 3)
    return out.error("ERR unknown subcommand or wrong number of arguments for 'get'. Try SLOWLOG HELP.");
  auto wanted = args.size() == 3 ? redis::parse_integer(args[2]) : 10;
  if (!wanted || *wanted < -1)
    return out.error("ERR count should be greater than or equal to -1");
  auto& all = caller.shared.slow;
  auto count = std::min(all.size(), static_cast<size_t>(*wanted)); // -1 becomes the largest number.
  out.array(count);
  for (size_t i = 0; i < count && !out.full(); ++i) {
    out.array(6);
    out.integer(static_cast<int64_t>(all[i].id));
    out.integer(all[i].wall_clock_us / 1'000'000);
    out.integer(all[i].took / std::chrono::microseconds{1});
    auto command = argument_queue::unpack(all[i].packed_arguments);
    out.array(command.size());
    for (auto& argument : command)
      out.bulk(argument);
    out.bulk(all[i].client_address);
    out.bulk(all[i].client_name);
  }
}

void slowlog_len(local_context& caller, arguments, resp::writer out) {
  out.integer(static_cast<int64_t>(caller.shared.slow.size()));
}

void slowlog_reset(local_context& caller, arguments, resp::writer out) {
  caller.shared.slow.clear();
  out.status("OK");
}

/// Replies as Redis does while its latency monitor is off. Exporters send this command with each scrape.
void latency_latest(local_context&, arguments, resp::writer out) {
  out.array(0);
}

} // namespace

void write_settings(const shared_parts& shared, arguments patterns, schema::Reply::Reader of_machine, resp::writer out) {
  auto bytes_left = redis::setting_pattern_bytes;
  auto all = all_settings(shared);
  std::vector<std::string_view> matching, decided;
  if (of_machine.isArray())
    for (auto element : of_machine.getArray())
      decided.push_back(element.isBulk() ? view(element.getBulk()) : "");
  // The gateway reports its own proto-max-bulk-len only for a state machine without that setting.
  auto is_replaced = [&](auto name) {
    return is_decided_setting(name) && (of_machine.isError() || std::ranges::contains(decided, name));
  };
  for (auto& entry : all)
    if (auto name = redis::matching_setting(patterns, entry.name, bytes_left); name && !is_replaced(*name))
      matching.insert(matching.end(), {*name, entry.value});
  if (bytes_left == 0)
    return out.error(errors::slow_patterns);
  if (matching.empty() && of_machine.isError())
    return out.reply(of_machine);
  matching.insert(matching.end(), decided.begin(), decided.end());
  matching.resize(matching.size() / 2 * 2);
  out.map(matching.size() / 2);
  for (auto text : matching)
    out.bulk(text);
}

bool is_memory_setting(std::string_view name) {
  return equals_ignoring_case(name, "maxmemory") || equals_ignoring_case(name, "synod-script-memory");
}

std::optional<std::string> check_memory_setting(schema::NodeStatus::Reader status, bool has_replica, std::string_view name,
                                                std::string_view value) {
  auto bytes =
    static_cast<uint64_t>(std::max<int64_t>(0, parse_size(value).value_or(0))); // The store refuses 0 and malformed values.
  std::vector<schema::ReplicaFacts::MemorySetting::Reader> all;
  auto has_report = false;
  for (auto role : status.getRoles()) {
    has_report |= role.getRole() == "replica";
    for (auto own : role.getReplica().getMemorySettings())
      all.push_back(own);
  }
  if (has_replica && !has_report)
    return "TRYAGAIN the replica of this node has not reported its memory: the command was not performed";
  for (auto of_peer : status.getPeerMemory())
    all.push_back(of_peer);
  std::erase_if(all, [&](auto& known) { return !equals_ignoring_case(name, known.getName().cStr()); });
  if (all.empty() || bytes <= all.front().getBytes()) // A value may always fall. The reports of peers are older than the own one.
    return std::nullopt;
  auto lowest = std::ranges::min(all, {}, [](auto& known) { return known.getMaxBytes(); });
  if (bytes <= lowest.getMaxBytes())
    return std::nullopt;
  auto node = lowest.hasNode() ? std::string{"node "} + lowest.getNode().cStr() : "this node";
  return errors::invalid_setting(name, "the memory limit of " + node + " allows at most " + std::to_string(lowest.getMaxBytes())
                                         + " bytes; add memory to all replicas first");
}

std::span<const gateway_command> config_subcommands() {
  constexpr auto l = gateway_command::kind::local;
  constexpr auto r = command_spec::read;
  static constexpr gateway_command table[] = {
    {{"config|get", -3, r}, l, config_get, nullptr, for_admin, replicated_get},
    {{"config|help", 2, r}, l, subcommand_help},
    {{"config|set", -4, r}, l, config_set, nullptr, for_admin, replicated_set},
  };
  return table;
}

std::span<const gateway_command> slowlog_subcommands() {
  constexpr auto l = gateway_command::kind::local;
  constexpr auto r = command_spec::read;
  static constexpr gateway_command table[] = {
    {{"slowlog|get", -2, r}, l, slowlog_get, nullptr, for_admin},
    {{"slowlog|help", 2, r}, l, subcommand_help},
    {{"slowlog|len", 2, r}, l, slowlog_len, nullptr, for_admin},
    {{"slowlog|reset", 2, r}, l, slowlog_reset, nullptr, for_admin},
  };
  return table;
}

std::span<const gateway_command> latency_subcommands() {
  static constexpr gateway_command table[] = {
    {{"latency|help", 2, command_spec::read}, gateway_command::kind::local, subcommand_help},
    {{"latency|latest", 2, command_spec::read}, gateway_command::kind::local, latency_latest},
  };
  return table;
}

} // namespace synod
