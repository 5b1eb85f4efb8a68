// The settings of CONFIG that are replicated state. A gateway passes CONFIG GET and CONFIG SET on under these names.
#include "synod/actors/redis/protocol/redis_text.hpp"
#include "synod/actors/redis/store/machine.hpp"

namespace synod::key_value {

using namespace redis;

namespace {

/// Returns the bytes of a size such as "512mb", or `nullopt` if it is malformed, negative or too large.
std::optional<int64_t> parse_memory(std::string_view text) {
  constexpr std::pair<std::string_view, int64_t> units[] = {
    {"", 1}, {"b", 1}, {"k", 1000}, {"kb", 1 << 10}, {"m", 1'000'000}, {"mb", 1 << 20}, {"g", 1'000'000'000}, {"gb", 1 << 30}};
  auto digits = std::min(text.size(), text.find_first_not_of("0123456789"));
  auto bytes = parse_integer(text.substr(0, digits));
  for (auto [unit, factor] : units)
    if (bytes && equals_ignoring_case(text.substr(digits), unit) && !__builtin_mul_overflow(*bytes, factor, &*bytes))
      return bytes;
  return std::nullopt;
}

/// config|get PATTERN...: replies with the names and values of the matching settings.
void config_get(const machine& m, arguments args, reply result) {
  auto bytes_left = setting_pattern_bytes;
  auto name = matching_setting(args.subspan(1), "maxmemory", bytes_left);
  if (bytes_left == 0)
    return result.error(errors::slow_patterns);
  result.array(name ? 2 : 0);
  if (!name)
    return;
  result.element(0).bulk(*name);
  result.element(1).bulk(std::to_string(m.bounds().store_bytes));
}

/// config|set NAME VALUE. A limit below the present size is allowed, and deletes nothing.
void config_set(machine& m, arguments args, reply result) {
  if (!equals_ignoring_case(args[1], "maxmemory"))
    return result.error(errors::unknown_setting(args[1]));
  auto bytes = parse_memory(args[2]);
  if (!bytes)
    return result.error(errors::invalid_setting("maxmemory", "argument must be a memory value"));
  if (*bytes == 0)
    return result.error(errors::invalid_setting("maxmemory", "0 is refused, because a store without a limit could exhaust the "
                                                             "memory of all replicas at once"));
  m.set_store_limit(static_cast<size_t>(*bytes));
  result.status("OK");
}

constexpr command config_table[] = {
  {{.name = "config|get", .arity = -2, .access = command_spec::read, .since = machine::version_with_config}, nullptr, config_get},
  {{.name = "config|set", .arity = 3, .access = command_spec::write, .since = machine::version_with_config}, config_set},
};

} // namespace

std::span<const command> config_commands() {
  return config_table;
}

} // namespace synod::key_value
