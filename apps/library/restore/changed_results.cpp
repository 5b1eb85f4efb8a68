#include "synod/apps/library/restore/changed_results.hpp"

#include "synod/messages/reserved_commands.hpp"

#include <algorithm>

namespace synod {

namespace {

// These lists describe release 0.10.0, so they never follow the store's table of commands.
constexpr std::string_view scripts_and_long_writes[] = {
  "eval",        "eval_ro",     "evalsha",         "evalsha_ro",       "script",         "script|load",       "linsert",
  "lrem",        "sinterstore", "sunionstore",     "sdiffstore",       "zinterstore",    "zunionstore",       "zdiffstore",
  "zrangestore", "sort",        "zremrangebyrank", "zremrangebyscore", "zremrangebylex", "xgroup|delconsumer"};
constexpr std::string_view writes_of_version_2[] = {"pfadd", "pfmerge"};

bool is_word(std::string_view given, std::string_view lower_case_word) {
  auto to_lower = [](char letter) { return letter >= 'A' && letter <= 'Z' ? static_cast<char>(letter - 'A' + 'a') : letter; };
  return std::ranges::equal(given, lower_case_word, {}, to_lower);
}

/// A subcommand such as "config|set" may also be two words.
bool has_name(arguments command, std::string_view name) {
  auto bar = name.find('|');
  return is_word(command[0], name)
         || (bar != name.npos && command.size() > 1 && is_word(command[0], name.substr(0, bar))
             && is_word(command[1], name.substr(bar + 1)));
}

bool has_any_name(arguments command, std::span<const std::string_view> names) {
  return std::ranges::any_of(names, [&](auto name) { return has_name(command, name); });
}

bool needs_version_2(arguments command) {
  auto is_new_setting = [](auto word) { return is_word(word, "proto-max-bulk-len"); };
  return has_any_name(command, writes_of_version_2)
         || (has_name(command, "config|set") && std::ranges::any_of(command, is_new_setting));
}

} // namespace

bool changed_results::may_include(const operation& logged, uint16_t machine_version) const {
  if (logged.what() != operation::kind::command)
    return logged.what() == operation::kind::transaction;
  auto command = logged.texts();
  if (command.size() > reserved::fence_words && command[0] == reserved::fenced)
    command = command.subspan(reserved::fence_words);
  if (command.empty() || reserved::includes(command))
    return false;
  if (!unwrap_of_store_)
    return true;
  command = unwrap_of_store_(command).words;
  return has_any_name(command, scripts_and_long_writes) || (machine_version < 2 && needs_version_2(command));
}

} // namespace synod
