// Commands on string values, such as GET, SET and INCR.
#include "synod/apps/store/commands/strings.hpp"

#include "synod/apps/store/commands/keys.hpp"
#include "synod/apps/store/commands/table.hpp"
#include "synod/apps/store/state/extended_float.hpp"

#include <algorithm>

namespace synod::redis {

namespace {

const entry* find_string(const machine& m, std::string_view key) {
  return m.find(key, value_type::string);
}

void write_value(const entry* stored, reply result) {
  if (stored && stored->is_string())
    result.bulk(stored->value());
  else
    result.nil();
}

void put_string(machine& m, std::string_view key, std::string_view value, int64_t expires, std::string_view action = "set") {
  m.data().put(key, value, expires);
  m.notify(change_class::string, action, key);
}

/// Returns whether `word` is EX, PX, EXAT or PXAT.
bool is_expiry(std::string_view word) {
  return is(word, "ex") || is(word, "px") || is(word, "exat") || is(word, "pxat");
}

/// Returns the deadline in log time for an option such as `EX 10`.
int64_t parse_expiry(std::string_view word, std::string_view number, int64_t now, std::string_view command) {
  auto is_in_seconds = is(word, "ex") || is(word, "exat"), is_absolute = is(word, "exat") || is(word, "pxat");
  auto expires = integer_in(number);
  if (expires <= 0 || (is_in_seconds && __builtin_mul_overflow(expires, int64_t{1000}, &expires))
      || (!is_absolute && __builtin_add_overflow(expires, now, &expires)))
    refuse(errors::invalid_expire(command));
  return expires;
}

// -- reading ------------------------------------------------------------------

void get(const machine& m, arguments args, reply result) {
  write_value(find_string(m, args[1]), result);
}

void mget(const machine& m, arguments args, reply result) {
  result.array(args.size() - 1);
  for (size_t i = 1; i < args.size(); ++i)
    write_value(m.data().find(args[i]), result.element(i - 1));
}

void strlen(const machine& m, arguments args, reply result) {
  result.integer(static_cast<int64_t>(string_at(m, args[1]).size()));
}

void getrange(const machine& m, arguments args, reply result) {
  auto from = parse_integer(args[2]), to = parse_integer(args[3]);
  if (!from || !to)
    return result.error(errors::not_an_integer);
  auto* stored = find_string(m, args[1]);
  auto size = stored ? static_cast<int64_t>(stored->value().size()) : 0;
  if (*from < 0 && *to < 0 && *from > *to)
    return result.bulk("");
  auto begin = std::max<int64_t>(*from < 0 ? size + *from : *from, 0);
  auto end = std::min(std::max<int64_t>(*to < 0 ? size + *to : *to, 0), size - 1);
  if (size == 0 || begin > end)
    return result.bulk("");
  result.bulk(stored->value().substr(static_cast<size_t>(begin), static_cast<size_t>(end - begin + 1)));
}

// -- SET and its variants -----------------------------------------------------

/// The options of SET and GETEX.
struct value_options {
  bool only_if_absent = false;
  bool only_if_present = false;
  bool get = false;
  bool keep_expiry = false;
  bool persist = false;
  std::string_view expiry_word{}; // EX, PX, EXAT or PXAT, as it was given
  std::string_view expiry_number{};

  /// Accepts EX, PX, EXAT or PXAT; a repeated option replaces the earlier one. Returns false for other words and for conflicts.
  bool take_expiry(std::string_view word, std::string_view number) {
    auto again = expiry_word.empty() || lower_case(expiry_word) == lower_case(word);
    if (!is_expiry(word) || !again || keep_expiry || persist)
      return false;
    expiry_word = word;
    expiry_number = number;
    return true;
  }
};

bool take_set_option(value_options& options, std::string_view word) {
  if (is(word, "nx") && !options.only_if_present)
    return options.only_if_absent = true;
  if (is(word, "xx") && !options.only_if_absent)
    return options.only_if_present = true;
  if (is(word, "get"))
    return options.get = true;
  if (is(word, "keepttl") && options.expiry_word.empty())
    return options.keep_expiry = true;
  return false;
}

bool take_getex_option(value_options& options, std::string_view word) {
  if (is(word, "persist") && options.expiry_word.empty())
    return options.persist = true;
  return false;
}

/// Returns the options, or `nullopt` for a syntax error. `deadline` checks the number later.
std::optional<value_options> parse_options(arguments words, bool (*take)(value_options&, std::string_view)) {
  value_options options;
  for (size_t i = 0; i < words.size(); ++i)
    if (i + 1 < words.size() && options.take_expiry(words[i], words[i + 1]))
      ++i;
    else if (!take(options, words[i]))
      return std::nullopt;
  return options;
}

/// Returns the deadline in log time, or 0 if the options have none.
int64_t deadline(const machine& m, const value_options& options, std::string_view command) {
  return options.expiry_word.empty() ? 0 : parse_expiry(options.expiry_word, options.expiry_number, m.now(), command);
}

void set(machine& m, arguments args, reply result) {
  auto options = parse_options(args.subspan(3), take_set_option);
  if (!options)
    return result.error(errors::syntax);
  auto expires = deadline(m, *options, args[0]);
  m.check_value_size(args[2].size());
  auto needs_old = options->only_if_absent || options->only_if_present || options->keep_expiry;
  auto* old = options->get ? find_string(m, args[1]) : needs_old ? m.data().find(args[1]) : nullptr;
  if (options->get)
    write_value(old, result);
  if ((options->only_if_absent && old) || (options->only_if_present && !old)) {
    if (!options->get)
      result.nil();
    return;
  }
  put_string(m, args[1], args[2], options->keep_expiry && old ? old->expires() : expires);
  if (expires != 0)
    m.notify(change_class::generic, "expire", args[1]);
  if (!options->get)
    result.status("OK");
}

void setnx(machine& m, arguments args, reply result) {
  m.check_value_size(args[2].size());
  auto absent = m.data().find(args[1]) == nullptr;
  if (absent)
    put_string(m, args[1], args[2], 0);
  result.integer(absent);
}

void set_with_expiry(machine& m, arguments args, std::string_view unit, reply result) {
  auto expires = parse_expiry(unit, args[2], m.now(), args[0]);
  m.check_value_size(args[3].size());
  put_string(m, args[1], args[3], expires);
  m.notify(change_class::generic, "expire", args[1]);
  result.status("OK");
}

void setex(machine& m, arguments args, reply result) {
  set_with_expiry(m, args, "ex", result);
}

void psetex(machine& m, arguments args, reply result) {
  set_with_expiry(m, args, "px", result);
}

void getset(machine& m, arguments args, reply result) {
  m.check_value_size(args[2].size());
  write_value(find_string(m, args[1]), result);
  put_string(m, args[1], args[2], 0);
}

void getdel(machine& m, arguments args, reply result) {
  auto* stored = find_string(m, args[1]);
  write_value(stored, result);
  if (stored)
    delete_key(m, args[1]);
}

void getex(machine& m, arguments args, reply result) {
  auto options = parse_options(args.subspan(2), take_getex_option);
  if (!options)
    return result.error(errors::syntax);
  auto* stored = find_string(m, args[1]);
  if (!stored)
    return result.nil();
  auto expires = deadline(m, *options, args[0]);
  result.bulk(stored->value());
  if (expires != 0 && expires <= m.now())
    delete_key(m, args[1]);
  else if (expires != 0 || (options->persist && stored->expires() != 0)) // A no-op must keep the version, for WATCH.
    change_expiry(m, *stored, expires);
}

// -- several keys -------------------------------------------------------------

void check_pairs(machine& m, arguments args) {
  if (args.size() % 2 == 0)
    refuse(wrong_arity_error(args[0]));
  for (size_t i = 2; i < args.size(); i += 2)
    m.check_value_size(args[i].size());
}

void mset(machine& m, arguments args, reply result) {
  check_pairs(m, args);
  for (size_t i = 1; i < args.size(); i += 2)
    put_string(m, args[i], args[i + 1], 0);
  result.status("OK");
}

void msetnx(machine& m, arguments args, reply result) {
  check_pairs(m, args);
  for (size_t i = 1; i < args.size(); i += 2)
    if (m.data().find(args[i]))
      return result.integer(0);
  for (size_t i = 1; i < args.size(); i += 2)
    put_string(m, args[i], args[i + 1], 0);
  result.integer(1);
}

// -- changing in place --------------------------------------------------------

/// Like `store::grow`. The command that has shared the string has paid for the copy.
std::span<char> grow_stored(machine& m, const entry& stored, std::string_view key, size_t first, size_t last) {
  m.budget().count(stored.shares_value() ? stored.value().size() * cost::byte : 0);
  return m.data().grow(key, first, last);
}

void append(machine& m, arguments args, reply result) {
  auto* stored = find_string(m, args[1]);
  auto before = stored ? stored->value().size() : 0;
  m.check_value_size(before + args[2].size());
  if (stored)
    std::copy(args[2].begin(), args[2].end(), grow_stored(m, *stored, args[1], before, before + args[2].size()).data() + before);
  else
    m.data().put(args[1], args[2], 0);
  m.notify(change_class::string, "append", args[1]);
  result.integer(static_cast<int64_t>(before + args[2].size()));
}

void setrange(machine& m, arguments args, reply result) {
  auto offset = integer_in(args[2]);
  if (offset < 0)
    return result.error("ERR offset is out of range");
  if (args[3].empty())
    return result.integer(static_cast<int64_t>(string_at(m, args[1]).size()));
  auto value = grow_string(m, args[1], static_cast<size_t>(offset), static_cast<size_t>(offset) + args[3].size());
  std::copy(args[3].begin(), args[3].end(), value.begin() + offset);
  m.notify(change_class::string, "setrange", args[1]);
  result.integer(static_cast<int64_t>(value.size()));
}

void add(machine& m, std::string_view key, int64_t difference, reply result) {
  auto* stored = find_string(m, key);
  int64_t sum = 0;
  if (__builtin_add_overflow(stored ? integer_in(stored->value()) : 0, difference, &sum))
    return result.error("ERR increment or decrement would overflow");
  put_string(m, key, std::to_string(sum), stored ? stored->expires() : 0, "incrby");
  result.integer(sum);
}

void incr(machine& m, arguments args, reply result) {
  add(m, args[1], 1, result);
}

void decr(machine& m, arguments args, reply result) {
  add(m, args[1], -1, result);
}

void incrby(machine& m, arguments args, reply result) {
  add(m, args[1], integer_in(args[2]), result);
}

void decrby(machine& m, arguments args, reply result) {
  auto number = integer_in(args[2]);
  if (number == INT64_MIN)
    return result.error("ERR decrement would overflow");
  add(m, args[1], -number, result);
}

void incrbyfloat(machine& m, arguments args, reply result) {
  using outcome = float_sum::outcome;
  auto* stored = find_string(m, args[1]);
  auto before = stored ? stored->value() : "0";
  m.budget().spend(1, float_cost(before) + float_cost(args[2]));
  auto sum = add_floats(before, args[2]);
  if (sum.what != outcome::valid)
    return result.error(sum.what == outcome::not_finite ? "ERR increment would produce NaN or Infinity" : errors::not_a_float);
  m.check_value_size(sum.text.size());
  put_string(m, args[1], sum.text, stored ? stored->expires() : 0, "incrbyfloat");
  result.bulk(sum.text);
}

} // namespace

std::string_view string_at(const machine& m, std::string_view key) {
  auto* stored = find_string(m, key);
  return stored ? stored->value() : "";
}

std::span<char> grow_string(machine& m, std::string_view key, size_t first, size_t last) {
  auto* stored = find_string(m, key);
  auto before = stored ? stored->value().size() : 0;
  m.check_value_size(last);
  m.budget().spend(last - std::min(last, before), cost::byte);
  if (stored)
    return grow_stored(m, *stored, key, first, last);
  m.data().put(key, "", 0);
  return m.data().grow(key, first, last);
}

std::span<const command> string_commands() {
  constexpr auto r = command_spec::read;
  constexpr auto w = command_spec::write;

  static constexpr command table[] = {
    {{"get", 2, r, 1, 1, 1}, nullptr, get},
    {{"set", -3, w, 1, 1, 1}, set, nullptr, true},
    {{"setnx", 3, w, 1, 1, 1}, setnx, nullptr, true},
    {{"setex", 4, w, 1, 1, 1}, setex, nullptr, true},
    {{"psetex", 4, w, 1, 1, 1}, psetex, nullptr, true},
    {{"getset", 3, w, 1, 1, 1}, getset, nullptr, true},
    {{"getdel", 2, w, 1, 1, 1}, getdel},
    {{"getex", -2, w, 1, 1, 1}, getex},
    {{"mget", -2, r, 1, -1, 1}, nullptr, mget},
    {{"mset", -3, w, 1, -1, 2}, mset, nullptr, true},
    {{"msetnx", -3, w, 1, -1, 2}, msetnx, nullptr, true},
    {{"append", 3, w, 1, 1, 1}, append, nullptr, true},
    {{"strlen", 2, r, 1, 1, 1}, nullptr, strlen},
    {{"getrange", 4, r, 1, 1, 1}, nullptr, getrange},
    {{"substr", 4, r, 1, 1, 1}, nullptr, getrange},
    {{"setrange", 4, w, 1, 1, 1}, setrange, nullptr, true},
    {{"incr", 2, w, 1, 1, 1}, incr, nullptr, true},
    {{"decr", 2, w, 1, 1, 1}, decr, nullptr, true},
    {{"incrby", 3, w, 1, 1, 1}, incrby, nullptr, true},
    {{"decrby", 3, w, 1, 1, 1}, decrby, nullptr, true},
    {{"incrbyfloat", 3, w, 1, 1, 1}, incrbyfloat, nullptr, true},
  };
  return table;
}

} // namespace synod::redis
