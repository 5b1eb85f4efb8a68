// Commands that work on keys regardless of their values, such as DEL, EXPIRE and SCAN.
#include "synod/actors/redis/protocol/redis_text.hpp"
#include "synod/actors/redis/store/machine.hpp"

namespace synod::key_value {

using namespace redis;

namespace {

// -- single keys --------------------------------------------------------------

void del(machine& m, arguments args, reply result) {
  int64_t count = 0;
  for (auto key : args.subspan(1))
    count += m.data().erase(key);
  result.integer(count);
}

void exists(const machine& m, arguments args, reply result) {
  int64_t count = 0;
  for (auto key : args.subspan(1))
    count += m.data().find(key) != nullptr;
  result.integer(count);
}

void type(const machine& m, arguments args, reply result) {
  result.status(m.data().find(args[1]) ? "string" : "none");
}

/// Writes an error and returns true if the store is full and the new name is longer, because that would grow the store.
bool refuses_longer_name(const machine& m, arguments args, reply result) {
  auto refuses = args[2].size() > args[1].size() && m.is_full();
  if (refuses)
    result.error(errors::out_of_memory);
  return refuses;
}

void rename_to(machine& m, arguments args, const entry& source) {
  std::string value{source.value()};
  auto expires = source.expires();
  m.data().erase(args[1]);
  m.data().put(args[2], value, expires);
}

void rename(machine& m, arguments args, reply result) {
  auto* stored = m.data().find(args[1]);
  if (!stored)
    return result.error(errors::no_such_key);
  if (refuses_longer_name(m, args, result))
    return;
  if (args[1] != args[2])
    rename_to(m, args, *stored);
  result.status("OK");
}

void renamenx(machine& m, arguments args, reply result) {
  auto* stored = m.data().find(args[1]);
  if (!stored)
    return result.error(errors::no_such_key);
  if (m.data().find(args[2]))
    return result.integer(0);
  if (refuses_longer_name(m, args, result))
    return;
  rename_to(m, args, *stored);
  result.integer(1);
}

void copy(machine& m, arguments args, reply result) {
  bool replace = false;
  for (size_t i = 3; i < args.size(); ++i) {
    if (equals_ignoring_case(args[i], "replace")) {
      replace = true;
    } else if (equals_ignoring_case(args[i], "db") && i + 1 < args.size()) {
      if (auto problem = check_database_index(args[++i]))
        return result.error(*problem);
    } else {
      return result.error(errors::syntax);
    }
  }
  if (args[1] == args[2])
    return result.error("ERR source and destination objects are the same");
  auto* stored = m.data().find(args[1]);
  if (!stored || (!replace && m.data().find(args[2])))
    return result.integer(0);
  std::string value{stored->value()};
  m.data().put(args[2], value, stored->expires());
  result.integer(1);
}

// -- all keys -----------------------------------------------------------------

void dbsize(const machine& m, arguments, reply result) {
  result.integer(static_cast<int64_t>(m.data().size()));
}

template <class Use>
void each_key(const store& data, Use use) {
  for (size_t i = 0; i < store::shard_count; ++i)
    for (auto* stored : store::sorted(data.at(i)))
      if (!data.expired(*stored))
        use(stored->key());
}

/// Matches keys against a pattern with a work budget, so that an expensive pattern cannot block the replica. The budget is some
/// tens of milliseconds, plus an amount proportional to the size of the keys.
class search {
public:
  explicit search(std::string_view pattern) : pattern_{pattern} {}

  bool finds(std::string_view key) {
    bytes_left_ += 64 + 4 * key.size();
    return matches(pattern_, key, bytes_left_);
  }
  bool given_up() const { return bytes_left_ == 0; }

  static constexpr const char* takes_too_long = "ERR the pattern takes too long to match";

private:
  std::string_view pattern_;
  uint64_t bytes_left_ = 1u << 24;
};

void write_keys(const std::vector<std::string_view>& found, reply result) {
  result.array(found.size());
  for (size_t i = 0; i < found.size(); ++i)
    result.element(i).bulk(found[i]);
}

void keys(const machine& m, arguments args, reply result) {
  std::vector<std::string_view> found;
  search matcher{args[1]};
  each_key(m.data(), [&](std::string_view key) {
    if (!matcher.given_up() && matcher.finds(key))
      found.push_back(key);
  });
  matcher.given_up() ? result.error(search::takes_too_long) : write_keys(found, result);
}

/// The cursor is the index of the next shard, so it is valid on every replica. A reply always covers whole shards.
void scan(const machine& m, arguments args, reply result) {
  auto begin = parse_cursor(args[1]);
  if (!begin)
    return result.error("ERR invalid cursor");
  std::string_view pattern = "*";
  int64_t count = 10;
  bool strings = true;
  for (size_t i = 2; i < args.size(); i += 2) {
    if (i + 1 == args.size())
      return result.error(errors::syntax);
    if (equals_ignoring_case(args[i], "match")) {
      pattern = args[i + 1];
    } else if (equals_ignoring_case(args[i], "count")) {
      auto number = parse_integer(args[i + 1]);
      if (!number)
        return result.error(errors::not_an_integer);
      if (*number < 1)
        return result.error(errors::syntax);
      count = *number;
    } else if (equals_ignoring_case(args[i], "type")) {
      strings = equals_ignoring_case(args[i + 1], "string");
    } else {
      return result.error(errors::syntax);
    }
  }
  std::vector<std::string_view> found;
  int64_t visited = 0;
  search matcher{pattern};
  auto cursor = *begin;
  for (; cursor < store::shard_count && visited < count; ++cursor)
    for (auto* stored : store::sorted(m.data().at(cursor))) {
      ++visited;
      if (strings && !m.data().expired(*stored) && !matcher.given_up() && matcher.finds(stored->key()))
        found.push_back(stored->key());
    }
  if (matcher.given_up())
    return result.error(search::takes_too_long);
  result.array(2);
  result.element(0).bulk(cursor >= store::shard_count ? "0" : std::to_string(cursor));
  write_keys(found, result.element(1));
}

/// Picks a key from the first non-empty shard after a random position. The choice is only roughly uniform.
void randomkey(const machine& m, arguments, reply result) {
  auto begin = m.random() % store::shard_count;
  for (size_t i = 0; i < store::shard_count; ++i) {
    auto& shard = m.data().at((begin + i) % store::shard_count);
    std::vector<std::string_view> live;
    for (auto* stored : store::sorted(shard))
      if (!m.data().expired(*stored))
        live.push_back(stored->key());
    if (!live.empty())
      return result.bulk(live[m.random() % live.size()]);
  }
  result.nil();
}

void flush(machine& m, arguments args, reply result) {
  if (args.size() > 2 || (args.size() == 2 && !equals_ignoring_case(args[1], "async") && !equals_ignoring_case(args[1], "sync")))
    return result.error(errors::syntax);
  m.data().clear();
  result.status("OK");
}

// -- expiry -------------------------------------------------------------------

struct expire_conditions {
  bool nx = false, xx = false, gt = false, lt = false;
};

std::optional<expire_conditions> parse_conditions(arguments args, reply result) {
  expire_conditions found;
  for (auto word : args.subspan(3)) {
    if (equals_ignoring_case(word, "nx"))
      found.nx = true;
    else if (equals_ignoring_case(word, "xx"))
      found.xx = true;
    else if (equals_ignoring_case(word, "gt"))
      found.gt = true;
    else if (equals_ignoring_case(word, "lt"))
      found.lt = true;
    else {
      result.error("ERR Unsupported option " + std::string{word});
      return std::nullopt;
    }
  }
  if (found.nx && (found.xx || found.gt || found.lt)) {
    result.error("ERR NX and XX, GT or LT options at the same time are not compatible");
    return std::nullopt;
  }
  if (found.gt && found.lt) {
    result.error("ERR GT and LT options at the same time are not compatible");
    return std::nullopt;
  }
  return found;
}

void expire_at(machine& m, arguments args, bool seconds, bool absolute, reply result) {
  auto conditions = parse_conditions(args, result);
  if (!conditions)
    return;
  auto number = parse_integer(args[2]);
  if (!number)
    return result.error(errors::not_an_integer);
  auto expires = *number;
  if ((seconds && __builtin_mul_overflow(expires, int64_t{1000}, &expires))
      || (!absolute && __builtin_add_overflow(expires, m.data().now(), &expires)))
    return result.error(errors::invalid_expire(args[0]));
  auto* stored = m.data().find(args[1]);
  if (!stored)
    return result.integer(0);
  auto has_expiry = stored->expires() != 0; // GT and LT treat no deadline as an infinite one.
  if ((conditions->nx && has_expiry) || (conditions->xx && !has_expiry)
      || (conditions->gt && (!has_expiry || expires <= stored->expires()))
      || (conditions->lt && has_expiry && expires >= stored->expires()))
    return result.integer(0);
  if (expires <= m.data().now())
    m.data().erase(args[1]);
  else
    m.data().set_expiry(args[1], expires);
  result.integer(1);
}

void expire(machine& m, arguments args, reply result) {
  expire_at(m, args, true, false, result);
}

void pexpire(machine& m, arguments args, reply result) {
  expire_at(m, args, false, false, result);
}

void expireat(machine& m, arguments args, reply result) {
  expire_at(m, args, true, true, result);
}

void pexpireat(machine& m, arguments args, reply result) {
  expire_at(m, args, false, true, result);
}

void persist(machine& m, arguments args, reply result) {
  auto* stored = m.data().find(args[1]);
  auto had_expiry = stored && stored->expires() != 0;
  if (had_expiry)
    m.data().set_expiry(args[1], 0);
  result.integer(had_expiry);
}

constexpr int64_t no_key = -2, no_expiry = -1;

/// Replies with the converted deadline, or with `no_key` or `no_expiry`.
template <class Convert>
void write_deadline(const machine& m, arguments args, reply result, Convert convert) {
  auto* stored = m.data().find(args[1]);
  result.integer(!stored ? no_key : stored->expires() == 0 ? no_expiry : convert(stored->expires()));
}

void ttl(const machine& m, arguments args, reply result) {
  write_deadline(m, args, result, [&](int64_t expires) { return (expires - m.data().now() + 500) / 1000; });
}

void pttl(const machine& m, arguments args, reply result) {
  write_deadline(m, args, result, [&](int64_t expires) { return expires - m.data().now(); });
}

void expiretime(const machine& m, arguments args, reply result) {
  write_deadline(m, args, result, [](int64_t expires) { return expires / 1000 + (expires % 1000 >= 500); });
}

void pexpiretime(const machine& m, arguments args, reply result) {
  write_deadline(m, args, result, [](int64_t expires) { return expires; });
}

} // namespace

std::span<const command> key_commands() {
  constexpr auto r = command_spec::read;
  constexpr auto w = command_spec::write;
  constexpr auto t = command_spec::timed;

  static constexpr command table[] = {
    {{"del", -2, w, 1, -1, 1}, del},
    {{"unlink", -2, w, 1, -1, 1}, del},
    {{"exists", -2, r, 1, -1, 1}, nullptr, exists},
    {{"touch", -2, r, 1, -1, 1}, nullptr, exists},
    {{"type", 2, r, 1, 1, 1}, nullptr, type},
    {{"rename", 3, w, 1, 2, 1}, rename},
    {{"renamenx", 3, w, 1, 2, 1}, renamenx},
    {{"copy", -3, w, 1, 2, 1}, copy, nullptr, true},
    {{"keys", 2, r}, nullptr, keys},
    {{"scan", -2, r}, nullptr, scan},
    {{"randomkey", 1, r}, nullptr, randomkey},
    {{"dbsize", 1, r}, nullptr, dbsize},
    {{"flushdb", -1, w}, flush},
    {{"flushall", -1, w}, flush},
    {{"expire", -3, w, 1, 1, 1}, expire},
    {{"pexpire", -3, w, 1, 1, 1}, pexpire},
    {{"expireat", -3, w, 1, 1, 1}, expireat},
    {{"pexpireat", -3, w, 1, 1, 1}, pexpireat},
    {{"persist", 2, w, 1, 1, 1}, persist},
    {{"ttl", 2, t, 1, 1, 1}, nullptr, ttl},
    {{"pttl", 2, t, 1, 1, 1}, nullptr, pttl},
    {{"expiretime", 2, r, 1, 1, 1}, nullptr, expiretime},
    {{"pexpiretime", 2, r, 1, 1, 1}, nullptr, pexpiretime},
  };
  return table;
}

} // namespace synod::key_value
