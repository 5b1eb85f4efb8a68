// The settings of CONFIG that are replicated state. A gateway passes CONFIG GET and CONFIG SET on under these names.
#include "synod/actors/role/units.hpp"
#include "synod/apps/store/commands/parsing.hpp"
#include "synod/apps/store/commands/replies.hpp"
#include "synod/apps/store/commands/table.hpp"

namespace synod::redis {

namespace {

size_t memory_in(const machine& m, std::string_view name, std::string_view value) {
  auto bytes = m.has_safe_defaults() ? parse_size(value) : parse_memory(value);
  if (!bytes || *bytes < 0)
    refuse(errors::invalid_setting(name, "argument must be a memory value"));
  return static_cast<size_t>(*bytes);
}

/// A limit below the present size is allowed, and deletes nothing.
void set_max_memory(machine& m, std::string_view name, std::string_view value) {
  if (memory_in(m, name, value) == 0)
    refuse(errors::invalid_setting(
      name, "0 is refused, because a store without a limit could exhaust the memory of all replicas at once"));
  m.bounds().store_bytes = memory_in(m, name, value);
}

void set_change_filter(machine& m, std::string_view name, std::string_view value) {
  auto filter = change_filter::parse(value);
  if (!filter)
    refuse(errors::invalid_setting(name, "Invalid event class character. Use 'Ag$lshzxeKEtmdn'."));
  m.changes().filter = *filter;
}

void set_feed_limit(machine& m, std::string_view name, std::string_view value) {
  if (memory_in(m, name, value) > m.bounds().store_bytes)
    refuse(errors::invalid_setting(name, "argument must not exceed maxmemory"));
  m.changes().feed.set_limit(memory_in(m, name, value));
  m.changes().wake(0, change_feed_key, value_type::stream); // Waiting readers may have to get an error.
}

uint64_t setting_between(std::string_view name, uint64_t value, uint64_t lowest, uint64_t highest) {
  if (value < lowest || value > highest)
    refuse(errors::invalid_setting(name, "argument must be between " + std::to_string(lowest) + " and " + std::to_string(highest)
                                           + " inclusive"));
  return value;
}

void set_script_work(machine& m, std::string_view name, std::string_view value) {
  m.bounds().script_work =
    setting_between(name, static_cast<uint64_t>(parse_integer(value).value_or(0)), 1'000'000, 60'000'000'000);
  m.on_new_limit(limit_warning::work);
}

void set_script_memory(machine& m, std::string_view name, std::string_view value) {
  m.bounds().script_bytes = setting_between(name, memory_in(m, name, value), 1u << 20, store_limits::max_script_bytes);
  m.on_new_limit(limit_warning::memory);
}

/// Larger values that exist stay readable.
void set_bulk_limit(machine& m, std::string_view name, std::string_view value) {
  m.bounds().bulk_bytes = setting_between(name, memory_in(m, name, value), 1u << 20, store_limits::max_bulk_bytes);
}

void set_receipt_keys(machine& m, std::string_view name, std::string_view value) {
  if (value.size() > receipt_table::max_pattern_bytes)
    refuse(errors::invalid_setting(name, "argument must have at most 4096 bytes"));
  auto is_set = !value.empty() || m.has_safe_defaults();
  m.receipts().set_patterns(is_set ? std::optional{value} : std::nullopt, m.data().removed().trees);
}

std::string receipt_keys(const machine& m) {
  return std::string{m.receipts().patterns().value_or(m.has_safe_defaults() ? receipt_table::default_patterns : "")};
}

struct decided_setting {
  std::string (*get)(const machine&);
  void (*set)(machine&, std::string_view name, std::string_view value);
};

/// In the order of `decided_setting_names`.
constexpr decided_setting decided_settings[] = {
  {[](const machine& m) { return std::to_string(m.bounds().store_bytes); }, set_max_memory},
  {[](const machine& m) { return m.changes().filter.text(); }, set_change_filter},
  {[](const machine& m) { return std::to_string(m.changes().feed.limit_bytes()); }, set_feed_limit},
  {[](const machine& m) { return std::to_string(m.bounds().script_work); }, set_script_work},
  {[](const machine& m) { return std::to_string(m.bounds().script_bytes); }, set_script_memory},
  {receipt_keys, set_receipt_keys},
  {[](const machine& m) { return std::to_string(m.bounds().max_value_bytes()); }, set_bulk_limit},
};
static_assert(std::size(decided_settings) == std::size(decided_setting_names));

/// config|get PATTERN...: replies with the names and values of the matching settings.
void config_get(const machine& m, arguments args, reply result) {
  auto bytes_left = setting_pattern_bytes;
  std::vector<std::string> texts;
  for (size_t i = 0; i < std::size(decided_settings); ++i)
    if (auto name = matching_setting(args.subspan(1), decided_setting_names[i], bytes_left))
      texts.insert(texts.end(), {std::string{*name}, decided_settings[i].get(m)});
  m.budget().spend(setting_pattern_bytes - bytes_left, cost::pattern_byte);
  if (bytes_left == 0)
    return result.error(errors::slow_patterns);
  write_texts(m, std::vector<std::string_view>{texts.begin(), texts.end()}, result);
}

/// config|set NAME VALUE
void config_set(machine& m, arguments args, reply result) {
  for (size_t i = 0; i < std::size(decided_settings); ++i)
    if (is(args[1], decided_setting_names[i])) {
      decided_settings[i].set(m, decided_setting_names[i], args[2]);
      return result.status("OK");
    }
  result.error(errors::unknown_setting(args[1]));
}

constexpr command config_table[] = {
  row::reads("config|get", -2, config_get, row::no_keys),
  row::writes("config|set", 3, config_set, row::no_keys),
};

} // namespace

std::span<const command> config_commands() {
  return config_table;
}

} // namespace synod::redis
