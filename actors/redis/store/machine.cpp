#include "synod/actors/redis/store/machine.hpp"

#include "synod/actors/redis/protocol/redis_text.hpp"

#include <algorithm>
#include <array>
#include <stdexcept>

namespace synod::key_value {

using namespace redis;

namespace {

const command_table<command>& all_commands() {
  static const auto table = [] {
    std::vector<command> rows;
    for (auto group : {string_commands(), key_commands(), info_commands(), config_commands()})
      rows.insert(rows.end(), group.begin(), group.end());
    return command_table<command>{rows};
  }();
  return table;
}

/// The replica has checked the name and the number of arguments.
const command& command_of(arguments args) {
  auto* found = all_commands().find(args[0]);
  if (!found)
    throw std::invalid_argument{unknown_command_error(args[0])};
  return *found;
}

} // namespace

std::span<const command_spec> machine::commands() const {
  static const auto specs = [] {
    std::vector<command_spec> list;
    for (auto& row : all_commands())
      list.push_back(row.spec);
    return list;
  }();
  return specs;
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
  for (auto& command : commands)
    if (command.size() > 1 && count < keys.size())
      keys[count++] = command[1];
  data_.prefetch({keys.data(), count});
}

void machine::apply(arguments args, reply result) {
  ++decided_seed_;
  auto& found = command_of(args);
  if (found.grows && is_full())
    return result.error(errors::out_of_memory);
  if (found.apply)
    found.apply(*this, args, result);
  else if (result.wanted()) {
    random_.seed(static_cast<std::minstd_rand::result_type>(decided_seed_ % std::minstd_rand::max() + 1));
    read(found.query, args, result);
  }
}

void machine::query(arguments args, reply result) const {
  if (auto& found = command_of(args); found.query)
    read(found.query, args, result);
  else
    result.error("ERR '" + lower_case(args[0]) + "' is not a read-only command");
}

void machine::read(void (*command)(const machine&, arguments, reply), arguments args, reply result) const {
  auto before = data_.lookups();
  command(*this, args, result);
  read_lookups_.hits += data_.lookups().hits - before.hits;
  read_lookups_.misses += data_.lookups().misses - before.misses;
}

/// INFO lists the counters, so they have Redis's names.
void machine::describe(status_entries& to) const {
  to.gauge("keys", data_.size(), "Stored keys")
    .gauge("expiring keys", data_.expiring(), "Stored keys with a time to live")
    .gauge("store bytes", in_bytes(data_.bytes()), "Size of all keys and values, with their overhead")
    .gauge("store limit bytes", in_bytes(limits_.store_bytes), "Above this size, commands that add data fail (maxmemory)")
    .counter("expired keys", data_.expired_keys(), "Keys that were removed because their time to live ended")
    .counter("keyspace hits", read_lookups_.hits, "Keys that the reads of this replica have found")
    .counter("keyspace misses", read_lookups_.misses, "Keys that the reads of this replica have not found");
}

std::map<std::string, int64_t> machine::changeable_options() const {
  return {{"store-limit", static_cast<int64_t>(limits_.store_bytes)}};
}

uint64_t machine::version(std::string_view key) const {
  return data_.version(key);
}

bool is_expiry(std::string_view word) {
  return equals_ignoring_case(word, "ex") || equals_ignoring_case(word, "px") || equals_ignoring_case(word, "exat")
         || equals_ignoring_case(word, "pxat");
}

std::optional<int64_t> parse_expiry(std::string_view word, std::string_view number, int64_t now, std::string_view command,
                                    reply output) {
  auto seconds = equals_ignoring_case(word, "ex") || equals_ignoring_case(word, "exat");
  auto absolute = equals_ignoring_case(word, "exat") || equals_ignoring_case(word, "pxat");
  auto value = parse_integer(number);
  if (!value) {
    output.error(errors::not_an_integer);
    return std::nullopt;
  }
  int64_t result = *value;
  if (*value <= 0 || (seconds && __builtin_mul_overflow(result, int64_t{1000}, &result))
      || (!absolute && __builtin_add_overflow(result, now, &result))) {
    output.error(errors::invalid_expire(command));
    return std::nullopt;
  }
  return result;
}

} // namespace synod::key_value
