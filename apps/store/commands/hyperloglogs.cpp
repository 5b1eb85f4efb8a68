// Commands on HyperLogLogs.
#include "synod/apps/store/collections/hyperloglog.hpp"
#include "synod/apps/store/commands/replies.hpp"
#include "synod/apps/store/commands/strings.hpp"
#include "synod/apps/store/commands/table.hpp"

namespace synod::redis {

namespace {

/// Pays for decoding, encoding or counting all registers. That takes far less time than its price.
void pay_for_registers(const machine& m) {
  constexpr uint64_t cost_of_register = 3 * cost::byte;
  m.budget().prepay(hyperloglog::register_count, cost_of_register);
  m.budget().count(hyperloglog::register_count / 4);
}

/// Returns the entry, or null if the key is absent. Checks only the header.
const entry* find_hyperloglog(const machine& m, std::string_view key) {
  auto* stored = m.find(key, value_type::string);
  if (stored && !hyperloglog::has_header(stored->value()))
    refuse("WRONGTYPE Key is not a valid HyperLogLog string value.");
  return stored;
}

void merge_value(const entry& stored, hyperloglog& into) {
  if (!into.merge(stored.value()))
    refuse("INVALIDOBJ Corrupted HLL object detected");
}

void merge_key(const machine& m, std::string_view key, hyperloglog& into) {
  auto* stored = find_hyperloglog(m, key);
  if (!stored)
    return;
  pay_for_registers(m);
  merge_value(*stored, into);
}

void store_hyperloglog(machine& m, std::string_view key, std::string_view encoded) {
  pay_for_registers(m);
  m.check_value_size(encoded.size());
  auto* stored = m.data().find(key);
  m.data().put(key, encoded, stored ? stored->expires() : 0);
  m.notify(change_class::string, "pfadd", key);
}

void pfadd(machine& m, arguments args, reply result) {
  std::vector<hyperloglog::sample> samples;
  for (auto element : args.subspan(2)) {
    m.budget().spend(element.size(), cost::byte);
    samples.push_back(hyperloglog::sample_of(element));
  }
  auto* stored = find_hyperloglog(m, args[1]);
  // Most elements change nothing in a large set, and that takes no decoding.
  if (stored && std::ranges::all_of(samples, [&](auto one) { return hyperloglog::dense_covers(stored->value(), one); }))
    return result.integer(0);
  if (stored && hyperloglog::is_dense(stored->value())) {
    pay_for_registers(m);
    std::string changed{stored->value()};
    hyperloglog::add_to_dense(changed, samples);
    store_hyperloglog(m, args[1], changed);
    return result.integer(1);
  }
  hyperloglog registers;
  merge_key(m, args[1], registers);
  auto has_changed = stored == nullptr;
  for (auto one : samples)
    has_changed |= registers.add(one);
  if (has_changed)
    store_hyperloglog(m, args[1], registers.encode());
  result.integer(has_changed);
}

/// Redis keeps the count in the string. Here each replica remembers it, because a read must not change the state.
int64_t count_of(const machine& m, const entry& stored) {
  pay_for_registers(m);
  auto count = m.data().derived_number(stored, [&] {
    hyperloglog registers;
    merge_value(stored, registers);
    return registers.estimate();
  });
  pay_for_registers(m);
  return count;
}

void pfcount(const machine& m, arguments args, reply result) {
  if (args.size() == 2) {
    auto* stored = find_hyperloglog(m, args[1]);
    if (!stored)
      pay_for_registers(m);
    return result.integer(stored ? count_of(m, *stored) : 0);
  }
  hyperloglog all;
  for (auto key : args.subspan(1))
    merge_key(m, key, all);
  pay_for_registers(m);
  result.integer(all.estimate());
}

void pfmerge(machine& m, arguments args, reply result) {
  hyperloglog all;
  for (auto key : args.subspan(1))
    merge_key(m, key, all);
  store_hyperloglog(m, args[1], all.encode());
  result.status("OK");
}

} // namespace

std::span<const command> hyperloglog_commands() {
  using namespace row;
  static constexpr command table[] = {
    adds("pfadd", -2, pfadd),
    reads("pfcount", -2, pfcount, {1, -1}),
    adds("pfmerge", -2, pfmerge, {1, -1}),
  };
  return table;
}

} // namespace synod::redis
