// Commands on string values, such as GET, SET and INCR.
#include "synod/actors/redis/protocol/redis_text.hpp"
#include "synod/actors/redis/store/machine.hpp"

#include <algorithm>
#include <cmath>

namespace synod::key_value {

using namespace redis;

namespace {

void write_value(const entry* stored, reply result) {
  stored ? result.bulk(stored->value()) : result.nil();
}

bool too_long(const machine& m, size_t size, reply result) {
  if (size <= m.bounds().value_bytes)
    return false;
  result.error(errors::too_long);
  return true;
}

// -- reading ------------------------------------------------------------------

void get(const machine& m, arguments args, reply result) {
  write_value(m.data().find(args[1]), result);
}

void mget(const machine& m, arguments args, reply result) {
  result.array(args.size() - 1);
  for (size_t i = 1; i < args.size(); ++i)
    write_value(m.data().find(args[i]), result.element(i - 1));
}

void strlen(const machine& m, arguments args, reply result) {
  auto* stored = m.data().find(args[1]);
  result.integer(stored ? static_cast<int64_t>(stored->value().size()) : 0);
}

void getrange(const machine& m, arguments args, reply result) {
  auto from = parse_integer(args[2]), to = parse_integer(args[3]);
  if (!from || !to)
    return result.error(errors::not_an_integer);
  auto* stored = m.data().find(args[1]);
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
  if (equals_ignoring_case(word, "nx") && !options.only_if_present)
    return options.only_if_absent = true;
  if (equals_ignoring_case(word, "xx") && !options.only_if_absent)
    return options.only_if_present = true;
  if (equals_ignoring_case(word, "get"))
    return options.get = true;
  if (equals_ignoring_case(word, "keepttl") && options.expiry_word.empty())
    return options.keep_expiry = true;
  return false;
}

bool take_getex_option(value_options& options, std::string_view word) {
  if (equals_ignoring_case(word, "persist") && options.expiry_word.empty())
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

/// Returns the deadline in log time, or 0 if the options have none. Returns `nullopt` after writing an error.
std::optional<int64_t> deadline(const machine& m, const value_options& options, std::string_view command, reply result) {
  if (options.expiry_word.empty())
    return 0;
  return parse_expiry(options.expiry_word, options.expiry_number, m.data().now(), command, result);
}

void set(machine& m, arguments args, reply result) {
  auto options = parse_options(args.subspan(3), take_set_option);
  if (!options)
    return result.error(errors::syntax);
  auto expires = deadline(m, *options, args[0], result);
  if (!expires || too_long(m, args[2].size(), result))
    return;
  auto* old = m.data().find(args[1]);
  if (options->get)
    write_value(old, result);
  if ((options->only_if_absent && old) || (options->only_if_present && !old)) {
    if (!options->get)
      result.nil();
    return;
  }
  m.data().put(args[1], args[2], options->keep_expiry && old ? old->expires() : *expires);
  if (!options->get)
    result.status("OK");
}

void setnx(machine& m, arguments args, reply result) {
  if (too_long(m, args[2].size(), result))
    return;
  auto absent = m.data().find(args[1]) == nullptr;
  if (absent)
    m.data().put(args[1], args[2], 0);
  result.integer(absent);
}

void set_with_expiry(machine& m, arguments args, std::string_view unit, reply result) {
  auto expires = parse_expiry(unit, args[2], m.data().now(), args[0], result);
  if (!expires || too_long(m, args[3].size(), result))
    return;
  m.data().put(args[1], args[3], *expires);
  result.status("OK");
}

void setex(machine& m, arguments args, reply result) {
  set_with_expiry(m, args, "ex", result);
}

void psetex(machine& m, arguments args, reply result) {
  set_with_expiry(m, args, "px", result);
}

void getset(machine& m, arguments args, reply result) {
  if (too_long(m, args[2].size(), result))
    return;
  write_value(m.data().find(args[1]), result);
  m.data().put(args[1], args[2], 0);
}

void getdel(machine& m, arguments args, reply result) {
  auto* stored = m.data().find(args[1]);
  write_value(stored, result);
  if (stored)
    m.data().erase(args[1]);
}

void getex(machine& m, arguments args, reply result) {
  auto options = parse_options(args.subspan(2), take_getex_option);
  if (!options)
    return result.error(errors::syntax);
  auto* stored = m.data().find(args[1]);
  if (!stored)
    return result.nil();
  auto expires = deadline(m, *options, args[0], result);
  if (!expires)
    return;
  result.bulk(stored->value());
  if (*expires != 0 && *expires <= m.data().now())
    m.data().erase(args[1]);
  else if (*expires != 0 || (options->persist && stored->expires() != 0)) // A no-op must keep the version, for WATCH.
    m.data().set_expiry(args[1], *expires);
}

// -- several keys -------------------------------------------------------------

bool check_pairs(machine& m, arguments args, reply result) {
  if (args.size() % 2 == 0) {
    result.error(wrong_arity_error(args[0]));
    return false;
  }
  for (size_t i = 2; i < args.size(); i += 2)
    if (too_long(m, args[i].size(), result))
      return false;
  return true;
}

void mset(machine& m, arguments args, reply result) {
  if (!check_pairs(m, args, result))
    return;
  for (size_t i = 1; i < args.size(); i += 2)
    m.data().put(args[i], args[i + 1], 0);
  result.status("OK");
}

void msetnx(machine& m, arguments args, reply result) {
  if (!check_pairs(m, args, result))
    return;
  for (size_t i = 1; i < args.size(); i += 2)
    if (m.data().find(args[i]))
      return result.integer(0);
  for (size_t i = 1; i < args.size(); i += 2)
    m.data().put(args[i], args[i + 1], 0);
  result.integer(1);
}

// -- changing in place --------------------------------------------------------

void append(machine& m, arguments args, reply result) {
  auto* stored = m.data().find(args[1]);
  auto before = stored ? stored->value().size() : 0;
  if (too_long(m, before + args[2].size(), result))
    return;
  if (stored) {
    std::copy(args[2].begin(), args[2].end(), m.data().grow(args[1], before + args[2].size()) + before);
  } else {
    m.data().put(args[1], args[2], 0);
  }
  result.integer(static_cast<int64_t>(before + args[2].size()));
}

void setrange(machine& m, arguments args, reply result) {
  auto offset = parse_integer(args[2]);
  if (!offset)
    return result.error(errors::not_an_integer);
  if (*offset < 0)
    return result.error("ERR offset is out of range");
  auto* stored = m.data().find(args[1]);
  if (args[3].empty())
    return result.integer(stored ? static_cast<int64_t>(stored->value().size()) : 0);
  if (static_cast<uint64_t>(*offset) > m.bounds().value_bytes)
    return result.error(errors::too_long);
  if (too_long(m, static_cast<size_t>(*offset) + args[3].size(), result))
    return;
  if (!stored)
    m.data().put(args[1], "", 0);
  auto begin = static_cast<size_t>(*offset);
  auto size = std::max(stored ? stored->value().size() : 0, begin + args[3].size());
  std::copy(args[3].begin(), args[3].end(), m.data().grow(args[1], size) + begin);
  result.integer(static_cast<int64_t>(size));
}

void add(machine& m, std::string_view key, int64_t difference, reply result) {
  auto* stored = m.data().find(key);
  auto number = stored ? parse_integer(stored->value()) : 0;
  if (!number)
    return result.error(errors::not_an_integer);
  int64_t sum = 0;
  if (__builtin_add_overflow(*number, difference, &sum))
    return result.error("ERR increment or decrement would overflow");
  m.data().put(key, std::to_string(sum), stored ? stored->expires() : 0);
  result.integer(sum);
}

void incr(machine& m, arguments args, reply result) {
  add(m, args[1], 1, result);
}

void decr(machine& m, arguments args, reply result) {
  add(m, args[1], -1, result);
}

void incrby(machine& m, arguments args, reply result) {
  auto number = parse_integer(args[2]);
  number ? add(m, args[1], *number, result) : result.error(errors::not_an_integer);
}

void decrby(machine& m, arguments args, reply result) {
  auto number = parse_integer(args[2]);
  if (!number)
    return result.error(errors::not_an_integer);
  if (*number == INT64_MIN)
    return result.error("ERR decrement would overflow");
  add(m, args[1], -*number, result);
}

void incrbyfloat(machine& m, arguments args, reply result) {
  auto* stored = m.data().find(args[1]);
  auto number = stored ? parse_float(stored->value()) : 0.0L;
  auto difference = parse_float(args[2]);
  if (!number || !difference)
    return result.error("ERR value is not a valid float");
  auto sum = *number + *difference;
  if (!std::isfinite(sum))
    return result.error("ERR increment would produce NaN or Infinity");
  auto text = format_float(sum);
  if (too_long(m, text.size(), result))
    return;
  m.data().put(args[1], text, stored ? stored->expires() : 0);
  result.bulk(text);
}

} // namespace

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

} // namespace synod::key_value
