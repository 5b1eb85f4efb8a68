#include "synod/actors/replica/key_value/machine.hpp"

#include "synod/actors/role/redis_text.hpp"

#include <algorithm>
#include <array>
#include <unordered_map>

namespace synod::key_value {

using namespace redis;

namespace {

const std::vector<command_spec>& all_specs() {
  static const auto specs = [] {
    std::vector<command_spec> list;
    for (auto group : {string_commands(), key_commands(), information_commands()})
      for (auto& each : group)
        list.push_back(each.spec);
    return list;
  }();
  return specs;
}

const command* find_command(std::string_view name) {
  static const auto table = [] {
    std::unordered_map<std::string_view, const command*> map;
    for (auto group : {string_commands(), key_commands(), information_commands()})
      for (auto& each : group)
        map.emplace(each.spec.name, &each);
    return map;
  }();
  auto found = table.find(folded_name{name}.text());
  return found == table.end() ? nullptr : found->second;
}

/// Returns the command, or null after writing an error if it is unknown or has a wrong number of arguments.
const command* checked(arguments args, reply& answer) {
  auto* found = args.empty() ? nullptr : find_command(args[0]);
  if (!found)
    answer.error("ERR unknown command '" + std::string{args.empty() ? "" : args[0].substr(0, 128)}
                 + "', with args beginning with: ");
  else if (!found->spec.accepts_count(args.size()))
    answer.error(errors::wrong_arity(args[0]));
  else
    return found;
  return nullptr;
}

} // namespace

std::span<const command_spec> machine::commands() const {
  return all_specs();
}

void machine::begin_batch(int64_t now, uint64_t sequence) {
  decided_seed_ = sequence * 48271;
  data_.advance(now);
}

/// Prefetches each command's first argument, which is usually its only key. Prefetching another kind of argument is harmless.
void machine::prefetch(std::span<const arguments> commands) const {
  static_assert(state_machine::max_prefetched <= store::max_prefetched);
  std::array<std::string_view, state_machine::max_prefetched> keys;
  size_t count = 0;
  for (auto& each : commands)
    if (each.size() > 1 && count < keys.size())
      keys[count++] = each[1];
  data_.prefetch({keys.data(), count});
}

void machine::apply(arguments args, reply answer) {
  ++decided_seed_;
  auto* found = checked(args, answer);
  if (!found)
    return;
  if (found->grows && data_.bytes() > limits_.store_bytes)
    return answer.error(errors::out_of_memory);
  if (found->apply)
    found->apply(*this, args, answer);
  else if (answer.wanted()) {
    random_.seed(static_cast<std::minstd_rand::result_type>(decided_seed_ % std::minstd_rand::max() + 1));
    found->query(*this, args, answer);
  }
}

void machine::query(arguments args, reply answer) const {
  auto* found = checked(args, answer);
  if (found && found->query)
    found->query(*this, args, answer);
  else if (found)
    answer.error("ERR '" + lower_case(args[0]) + "' is not a read-only command");
}

uint64_t machine::version(std::string_view key) const {
  return data_.version(key);
}

bool is_expiry(std::string_view word) {
  return equals_ignoring_case(word, "ex") || equals_ignoring_case(word, "px") || equals_ignoring_case(word, "exat")
         || equals_ignoring_case(word, "pxat");
}

int64_t parse_expiry(std::string_view word, std::string_view number, int64_t now, std::string_view command,
                     std::string& problem) {
  auto seconds = equals_ignoring_case(word, "ex") || equals_ignoring_case(word, "exat");
  auto absolute = equals_ignoring_case(word, "exat") || equals_ignoring_case(word, "pxat");
  auto value = parse_integer(number);
  if (!value) {
    problem = errors::not_an_integer;
    return 0;
  }
  int64_t result = *value;
  if (*value <= 0 || (seconds && __builtin_mul_overflow(result, int64_t{1000}, &result))
      || (!absolute && __builtin_add_overflow(result, now, &result)))
    problem = errors::invalid_expire(command);
  return result;
}

} // namespace synod::key_value
