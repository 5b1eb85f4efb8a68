// Commands on hashes. An item of the tree has `member_key(field)` as its key.
#include "synod/apps/store/collections/members.hpp"
#include "synod/apps/store/commands/scanning.hpp"
#include "synod/apps/store/commands/table.hpp"
#include "synod/apps/store/state/collection.hpp"
#include "synod/apps/store/state/extended_float.hpp"

namespace synod::redis {

namespace {

constexpr auto hash_type = value_type::hash;

std::optional<std::string_view> value_of_field(const tree& hash, std::string_view field) {
  return hash.find(member_key(field)).value;
}

// -- reading ------------------------------------------------------------------

void hlen(const machine& m, arguments args, reply result) {
  write_count(m.items(args[1], hash_type).size(), result);
}

void hget(const machine& m, arguments args, reply result) {
  auto value = value_of_field(m.items(args[1], hash_type), args[2]);
  if (value)
    result.bulk(*value);
  else
    result.nil();
}

void hmget(const machine& m, arguments args, reply result) {
  auto& hash = m.items(args[1], hash_type);
  std::vector<std::optional<std::string_view>> values;
  for (auto field : args.subspan(2)) {
    m.budget().spend(1, cost::search);
    m.budget().spend_on_reply(1, values.emplace_back(value_of_field(hash, field)).value_or("").size());
  }
  array_writer out{result, values.size()};
  for (auto value : values) {
    if (value)
      out.next().bulk(*value);
    else
      out.next().nil();
  }
}

void hexists(const machine& m, arguments args, reply result) {
  result.integer(value_of_field(m.items(args[1], hash_type), args[2]).has_value());
}

void hstrlen(const machine& m, arguments args, reply result) {
  write_count(value_of_field(m.items(args[1], hash_type), args[2]).value_or("").size(), result);
}

template <bool HasFields, bool HasValues>
void write_hash(const machine& m, arguments args, reply result) {
  auto& hash = m.items(args[1], hash_type);
  constexpr size_t per_item = HasFields + HasValues;
  if (HasValues)
    pay_for_items(m, hash, {0, hash.size()}, per_item);
  else // Large values must not make HKEYS fail.
    for (auto pair : hash.all())
      m.budget().spend_on_reply(1, pair.key.size());
  array_writer out{result, hash.size() * per_item, per_item == 2 ? shape::MAP : shape::PLAIN};
  for (auto pair : hash.all()) {
    if (HasFields)
      out.next().bulk(member_in(pair.key));
    if (HasValues)
      out.next().bulk(pair.value);
  }
}

void hrandfield(const machine& m, arguments args, reply result) {
  sample_options options{args.subspan(2), "withvalues"};
  auto& hash = m.items(args[1], hash_type);
  std::vector<std::string_view> texts;
  for (auto rank : random_ranks(m, hash.size(), options.count.value_or(1))) {
    auto chosen = hash[rank];
    texts.push_back(member_in(chosen.key));
    if (options.has_values)
      texts.push_back(chosen.value);
  }
  if (options.count)
    write_texts(m, texts, result, options.has_values ? shape::PAIRS : shape::PLAIN);
  else if (texts.empty())
    result.nil();
  else
    result.bulk(texts[0]);
}

void hscan(const machine& m, arguments args, reply result) {
  scan_members(m, args, hash_type, result);
}

// -- writing ------------------------------------------------------------------

/// Returns the number of new fields.
size_t set_fields(machine& m, arguments args) {
  if (args.size() % 2 != 0)
    refuse(wrong_arity_error(args[0]));
  collection hash{m, args[1], hash_type};
  m.budget().spend(args.size() / 2 - 1, cost::search);
  size_t added = 0;
  for (size_t i = 2; i < args.size(); i += 2)
    added += hash.put({member_key(args[i]), args[i + 1]});
  hash.finish("hset");
  return added;
}

void hset(machine& m, arguments args, reply result) {
  write_count(set_fields(m, args), result);
}

void hmset(machine& m, arguments args, reply result) {
  set_fields(m, args);
  result.status("OK");
}

void hsetnx(machine& m, arguments args, reply result) {
  write_count(value_of_field(m.items(args[1], hash_type), args[2]) ? 0 : set_fields(m, args), result);
}

void hdel(machine& m, arguments args, reply result) {
  collection hash{m, args[1], hash_type};
  m.budget().spend(args.size() - 2, cost::search);
  size_t removed = 0;
  for (auto field : args.subspan(2))
    removed += hash.remove(member_key(field));
  hash.finish("hdel");
  write_count(removed, result);
}

void hincrby(machine& m, arguments args, reply result) {
  auto sum = integer_in(args[3]);
  collection hash{m, args[1], hash_type};
  if (__builtin_add_overflow(integer_in(value_of_field(*hash, args[2]).value_or("0"), "ERR hash value is not an integer"), sum,
                             &sum))
    refuse("ERR increment or decrement would overflow");
  hash.put({member_key(args[2]), std::to_string(sum)});
  hash.finish("hincrby");
  result.integer(sum);
}

void hincrbyfloat(machine& m, arguments args, reply result) {
  using outcome = float_sum::outcome;
  m.budget().spend(2, float_cost(args[3]));
  if (auto alone = add_floats("0", args[3]).what; alone != outcome::valid)
    refuse(alone == outcome::not_finite ? "ERR value is NaN or Infinity" : errors::not_a_float);
  collection hash{m, args[1], hash_type};
  auto before = value_of_field(*hash, args[2]).value_or("0");
  m.budget().spend(1, float_cost(before));
  auto sum = add_floats(before, args[3]);
  if (sum.what != outcome::valid)
    refuse(sum.what == outcome::not_finite ? "ERR increment would produce NaN or Infinity" : "ERR hash value is not a float");
  hash.put({member_key(args[2]), sum.text});
  hash.finish("hincrbyfloat");
  result.bulk(sum.text);
}

} // namespace

std::span<const command> hash_commands() {
  using namespace row;
  static constexpr command table[] = {
    reads("hlen", 2, hlen),
    reads("hget", 3, hget),
    reads("hmget", -3, hmget),
    reads("hexists", 3, hexists),
    reads("hstrlen", 3, hstrlen),
    reads("hgetall", 2, write_hash<true, true>),
    reads("hkeys", 2, write_hash<true, false>),
    reads("hvals", 2, write_hash<false, true>),
    reads("hrandfield", -2, hrandfield),
    pausing(reads("hscan", -3, hscan)),
    adds("hset", -4, hset),
    adds("hmset", -4, hmset),
    adds("hsetnx", 4, hsetnx),
    writes("hdel", -3, hdel),
    adds("hincrby", 4, hincrby),
    adds("hincrbyfloat", 4, hincrbyfloat),
  };
  return table;
}

} // namespace synod::redis
