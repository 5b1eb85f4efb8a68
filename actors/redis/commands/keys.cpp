// Commands that work on keys regardless of their values, such as DEL, EXPIRE and SCAN.
#include "synod/actors/redis/protocol/redis_text.hpp"
#include "synod/actors/redis/store/machine.hpp"

namespace synod::key_value {

using namespace redis;

namespace {

// -- single keys --------------------------------------------------------------

void del(machine& m, arguments args, reply answer) {
  int64_t count = 0;
  for (auto key : args.subspan(1))
    count += m.data().erase(key);
  answer.integer(count);
}

void exists(const machine& m, arguments args, reply answer) {
  int64_t count = 0;
  for (auto key : args.subspan(1))
    count += m.data().find(key) != nullptr;
  answer.integer(count);
}

void type(const machine& m, arguments args, reply answer) {
  answer.status(m.data().find(args[1]) ? "string" : "none");
}

/// Writes an error and returns true if the store is full and the new name is longer, because that would grow the store.
bool refuses_longer_name(const machine& m, arguments args, reply answer) {
  auto refuses = args[2].size() > args[1].size() && m.data().bytes() > m.bounds().store_bytes;
  if (refuses)
    answer.error(errors::out_of_memory);
  return refuses;
}

void rename_to(machine& m, arguments args, const entry& x) {
  std::string value{x.value()};
  auto expires = x.expires();
  m.data().erase(args[1]);
  m.data().put(args[2], value, expires);
}

void rename(machine& m, arguments args, reply answer) {
  auto* x = m.data().find(args[1]);
  if (!x)
    return answer.error(errors::no_such_key);
  if (refuses_longer_name(m, args, answer))
    return;
  if (args[1] != args[2])
    rename_to(m, args, *x);
  answer.status("OK");
}

void renamenx(machine& m, arguments args, reply answer) {
  auto* x = m.data().find(args[1]);
  if (!x)
    return answer.error(errors::no_such_key);
  if (m.data().find(args[2]))
    return answer.integer(0);
  if (refuses_longer_name(m, args, answer))
    return;
  rename_to(m, args, *x);
  answer.integer(1);
}

void copy(machine& m, arguments args, reply answer) {
  bool replace = false;
  for (size_t i = 3; i < args.size(); ++i) {
    if (equals_ignoring_case(args[i], "replace")) {
      replace = true;
    } else if (equals_ignoring_case(args[i], "db") && i + 1 < args.size()) {
      if (auto problem = check_database_index(args[++i]))
        return answer.error(*problem);
    } else {
      return answer.error(errors::syntax);
    }
  }
  if (args[1] == args[2])
    return answer.error("ERR source and destination objects are the same");
  auto* x = m.data().find(args[1]);
  if (!x || (!replace && m.data().find(args[2])))
    return answer.integer(0);
  std::string value{x->value()};
  m.data().put(args[2], value, x->expires());
  answer.integer(1);
}

// -- all keys -----------------------------------------------------------------

void dbsize(const machine& m, arguments, reply answer) {
  answer.integer(static_cast<int64_t>(m.data().size()));
}

template <class Use>
void each_key(const store& data, Use use) {
  for (size_t i = 0; i < store::shard_count; ++i)
    for (auto* x : store::sorted(data.at(i)))
      if (!data.expired(*x))
        use(x->key());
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

void answer_keys(const std::vector<std::string_view>& found, reply answer) {
  answer.array(found.size());
  for (size_t i = 0; i < found.size(); ++i)
    answer.element(i).bulk(found[i]);
}

void keys(const machine& m, arguments args, reply answer) {
  std::vector<std::string_view> found;
  search matcher{args[1]};
  each_key(m.data(), [&](std::string_view key) {
    if (!matcher.given_up() && matcher.finds(key))
      found.push_back(key);
  });
  matcher.given_up() ? answer.error(search::takes_too_long) : answer_keys(found, answer);
}

/// The cursor is the index of the next shard, so it is valid on every replica. A reply always covers whole shards.
void scan(const machine& m, arguments args, reply answer) {
  auto begin = parse_cursor(args[1]);
  if (!begin)
    return answer.error("ERR invalid cursor");
  std::string_view pattern = "*";
  int64_t count = 10;
  bool strings = true;
  for (size_t i = 2; i < args.size(); i += 2) {
    if (i + 1 == args.size())
      return answer.error(errors::syntax);
    if (equals_ignoring_case(args[i], "match")) {
      pattern = args[i + 1];
    } else if (equals_ignoring_case(args[i], "count")) {
      auto number = parse_integer(args[i + 1]);
      if (!number)
        return answer.error(errors::not_an_integer);
      if (*number < 1)
        return answer.error(errors::syntax);
      count = *number;
    } else if (equals_ignoring_case(args[i], "type")) {
      strings = equals_ignoring_case(args[i + 1], "string");
    } else {
      return answer.error(errors::syntax);
    }
  }
  std::vector<std::string_view> found;
  int64_t visited = 0;
  search matcher{pattern};
  auto cursor = *begin;
  for (; cursor < store::shard_count && visited < count; ++cursor)
    for (auto* x : store::sorted(m.data().at(cursor))) {
      ++visited;
      if (strings && !m.data().expired(*x) && !matcher.given_up() && matcher.finds(x->key()))
        found.push_back(x->key());
    }
  if (matcher.given_up())
    return answer.error(search::takes_too_long);
  answer.array(2);
  answer.element(0).bulk(cursor >= store::shard_count ? "0" : std::to_string(cursor));
  answer_keys(found, answer.element(1));
}

/// Picks a key from the first non-empty shard after a random position. The choice is only roughly uniform.
void randomkey(const machine& m, arguments, reply answer) {
  auto begin = m.random() % store::shard_count;
  for (size_t i = 0; i < store::shard_count; ++i) {
    auto& shard = m.data().at((begin + i) % store::shard_count);
    std::vector<std::string_view> live;
    for (auto* x : store::sorted(shard))
      if (!m.data().expired(*x))
        live.push_back(x->key());
    if (!live.empty())
      return answer.bulk(live[m.random() % live.size()]);
  }
  answer.nil();
}

void flush(machine& m, arguments args, reply answer) {
  if (args.size() > 2 || (args.size() == 2 && !equals_ignoring_case(args[1], "async") && !equals_ignoring_case(args[1], "sync")))
    return answer.error(errors::syntax);
  m.data().clear();
  answer.status("OK");
}

// -- expiry -------------------------------------------------------------------

struct expire_conditions {
  bool nx = false, xx = false, gt = false, lt = false;
};

std::optional<expire_conditions> parse_conditions(arguments args, reply answer) {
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
      answer.error("ERR Unsupported option " + std::string{word});
      return std::nullopt;
    }
  }
  if (found.nx && (found.xx || found.gt || found.lt)) {
    answer.error("ERR NX and XX, GT or LT options at the same time are not compatible");
    return std::nullopt;
  }
  if (found.gt && found.lt) {
    answer.error("ERR GT and LT options at the same time are not compatible");
    return std::nullopt;
  }
  return found;
}

void expire_at(machine& m, arguments args, bool seconds, bool absolute, reply answer) {
  auto conditions = parse_conditions(args, answer);
  if (!conditions)
    return;
  auto number = parse_integer(args[2]);
  if (!number)
    return answer.error(errors::not_an_integer);
  auto expires = *number;
  if ((seconds && __builtin_mul_overflow(expires, int64_t{1000}, &expires))
      || (!absolute && __builtin_add_overflow(expires, m.data().now(), &expires)))
    return answer.error(errors::invalid_expire(args[0]));
  auto* x = m.data().find(args[1]);
  if (!x)
    return answer.integer(0);
  auto has_expiry = x->expires() != 0; // GT and LT treat no deadline as an infinite one.
  if ((conditions->nx && has_expiry) || (conditions->xx && !has_expiry)
      || (conditions->gt && (!has_expiry || expires <= x->expires()))
      || (conditions->lt && has_expiry && expires >= x->expires()))
    return answer.integer(0);
  if (expires <= m.data().now())
    m.data().erase(args[1]);
  else
    m.data().set_expiry(args[1], expires);
  answer.integer(1);
}

void expire(machine& m, arguments args, reply answer) {
  expire_at(m, args, true, false, answer);
}

void pexpire(machine& m, arguments args, reply answer) {
  expire_at(m, args, false, false, answer);
}

void expireat(machine& m, arguments args, reply answer) {
  expire_at(m, args, true, true, answer);
}

void pexpireat(machine& m, arguments args, reply answer) {
  expire_at(m, args, false, true, answer);
}

void persist(machine& m, arguments args, reply answer) {
  auto* x = m.data().find(args[1]);
  auto had_expiry = x && x->expires() != 0;
  if (had_expiry)
    m.data().set_expiry(args[1], 0);
  answer.integer(had_expiry);
}

constexpr int64_t no_key = -2, no_expiry = -1;

/// Replies with the converted deadline, or with `no_key` or `no_expiry`.
template <class Convert>
void answer_deadline(const machine& m, arguments args, reply answer, Convert convert) {
  auto* x = m.data().find(args[1]);
  answer.integer(!x ? no_key : x->expires() == 0 ? no_expiry : convert(x->expires()));
}

void ttl(const machine& m, arguments args, reply answer) {
  answer_deadline(m, args, answer, [&](int64_t expires) { return (expires - m.data().now() + 500) / 1000; });
}

void pttl(const machine& m, arguments args, reply answer) {
  answer_deadline(m, args, answer, [&](int64_t expires) { return expires - m.data().now(); });
}

void expiretime(const machine& m, arguments args, reply answer) {
  answer_deadline(m, args, answer, [](int64_t expires) { return expires / 1000 + (expires % 1000 >= 500); });
}

void pexpiretime(const machine& m, arguments args, reply answer) {
  answer_deadline(m, args, answer, [](int64_t expires) { return expires; });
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
