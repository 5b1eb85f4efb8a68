// Commands that work on keys regardless of their values, such as DEL, EXPIRE and SCAN.
#include "synod/apps/store/commands/keys.hpp"

#include "synod/apps/store/commands/scanning.hpp"
#include "synod/apps/store/commands/table.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod::redis {

namespace {

// -- single keys --------------------------------------------------------------

void del(machine& m, arguments args, reply result) {
  int64_t count = 0;
  for (auto key : args.subspan(1))
    count += delete_key(m, key);
  result.integer(count);
}

void exists(const machine& m, arguments args, reply result) {
  int64_t count = 0;
  for (auto key : args.subspan(1))
    count += m.data().find(key) != nullptr;
  result.integer(count);
}

void type(const machine& m, arguments args, reply result) {
  auto* stored = m.data().find(args[1]);
  result.status(stored ? name_of(stored->type()) : "none");
}

/// Writes an error and returns true if the store is full and the new name is longer, because that would grow the store.
bool refuses_longer_name(const machine& m, arguments args, reply result) {
  auto refuses = args[2].size() > args[1].size() && m.refuses_growth();
  if (refuses)
    result.error(errors::out_of_memory);
  return refuses;
}

/// Gives a key of a database the value and the deadline of an entry, and reports the changes. An empty `removal_action` keeps
/// that entry. Both entries share a tree or a large string.
void transfer(machine& m, const entry& source, size_t database, std::string_view key, std::string_view removal_action,
              std::string_view action) {
  m.budget().prepay(2 * source.value().size(), cost::byte);
  m.budget().count(source.copied_bytes() * cost::byte);
  auto copied = source.copy(key, source.expires());
  if (!removal_action.empty()) {
    const std::string old_key{source.key()};
    m.data().count_renamed(source);
    m.data().erase(old_key);
    m.notify(change_class::generic, removal_action, old_key);
  }
  m.select(database);
  m.data().put(std::move(copied));
  m.notify(change_class::generic, action, key);
}

void rename_to(machine& m, arguments args, const entry& source) {
  transfer(m, source, m.selected(), args[2], "rename_from", "rename_to");
}

size_t database_in(std::string_view argument) {
  if (auto problem = check_database_index(argument, database_count))
    refuse(*problem);
  return count_in(argument);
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

constexpr const char* same_objects = "ERR source and destination objects are the same";

void copy(machine& m, arguments args, reply result) {
  bool replace = false;
  auto database = m.selected();
  for (size_t i = 3; i < args.size(); ++i) {
    if (is(args[i], "replace"))
      replace = true;
    else if (is(args[i], "db") && i + 1 < args.size())
      database = database_in(args[++i]);
    else
      return result.error(errors::syntax);
  }
  if (args[1] == args[2] && database == m.selected())
    return result.error(same_objects);
  auto* stored = m.data().find(args[1]);
  if (!stored || (!replace && m.database(database).find(args[2])))
    return result.integer(0);
  transfer(m, *stored, database, args[2], "", "copy_to");
  result.integer(1);
}

void move_key(machine& m, arguments args, reply result) {
  auto database = database_in(args[2]);
  if (database == m.selected())
    return result.error(same_objects);
  auto* stored = m.data().find(args[1]);
  if (!stored || m.database(database).find(args[1]))
    return result.integer(0);
  transfer(m, *stored, database, args[1], "move_from", "move_to");
  result.integer(1);
}

// -- all keys -----------------------------------------------------------------

void dbsize(const machine& m, arguments, reply result) {
  write_count(m.data().size(), result);
}

/// Returns the first shard in [first, last) that has an entry, or `last`. Pays as if each shard before it was visited.
size_t skip_empty_shards(const machine& m, size_t first, size_t last) {
  auto found = std::min(m.data().next_occupied(first), last);
  auto affordable = std::min<uint64_t>(found - first, m.budget().left() / cost::empty_shard);
  m.budget().prepay(affordable, cost::empty_shard);
  m.budget().prepay(found - first - affordable, cost::empty_shard);
  return found;
}

/// Returns the live entries of a shard, in the order of their keys.
store::entry_list live_entries(const machine& m, const shard& all) {
  m.budget().spend(cost::empty_shard + all.size() * cost::argument, 1);
  auto live = store::sorted(all);
  live.erase(std::remove_if(live.begin(), live.end(), [&](auto* stored) { return m.data().expired(*stored); }), live.end());
  return live;
}

/// Collects the matching keys of whole shards from `cursor` on. Returns the index of the next shard.
size_t find_keys(const machine& m, size_t cursor, const scan_options& options, std::vector<std::string_view>& found) {
  pattern_search search{m, options.pattern};
  auto& data = m.data();
  for (size_t visited = 0; cursor < shard_count && visited < options.count; visited += data.at(cursor++).size()) {
    if (cursor = skip_empty_shards(m, cursor, shard_count); cursor == shard_count)
      break;
    for (auto* stored : live_entries(m, data.at(cursor)))
      if ((!options.type || is(*options.type, name_of(stored->type()))) && search.finds(stored->key())) {
        m.budget().hold(cost::listed_element_bytes);
        found.push_back(stored->key());
      }
  }
  return cursor;
}

void keys(const machine& m, arguments args, reply result) {
  if (m.data().size() > m.budget().left() / cost::argument)
    refuse_at_limit(std::string{"ERR the database has too many keys for KEYS (work limit); use SCAN"}
                    + (m.budget().is_long_command() ? ", or raise synod-script-limit" : ""));
  scan_options all{{}, false};
  all.pattern = args[1];
  all.count = SIZE_MAX;
  std::vector<std::string_view> found;
  find_keys(m, 0, all, found);
  write_texts(m, found, result);
}

/// The cursor is the index of the next shard, so it is valid on every replica. A reply always covers whole shards.
void scan(const machine& m, arguments args, reply result) {
  auto cursor = scan_cursor_in(args[1]);
  std::vector<std::string_view> found;
  cursor = find_keys(m, cursor, {args.subspan(2), true}, found);
  write_texts(m, found, array_writer{result, 2}.field(cursor >= shard_count ? "0" : std::to_string(cursor)));
}

/// Picks a key from the first non-empty shard after a random position. The choice is only roughly uniform.
void randomkey(const machine& m, arguments, reply result) {
  auto& data = m.data();
  auto begin = m.random_below(shard_count);
  for (auto [first, last] : {std::pair{begin, shard_count}, std::pair{size_t{0}, begin}})
    for (auto i = skip_empty_shards(m, first, last); i < last; i = skip_empty_shards(m, i + 1, last))
      if (auto live = live_entries(m, data.at(i)); !live.empty())
        return result.bulk(live[m.random_below(live.size())]->key());
  result.nil();
}

/// The keys are freed later, in steps.
template <bool IsForAll>
void flush(machine& m, arguments args, reply result) {
  if (args.size() > 2 || (args.size() == 2 && !is(args[1], "async") && !is(args[1], "sync")))
    return result.error(errors::syntax);
  auto indexes = IsForAll ? m.used_databases() : std::vector{m.selected()};
  for (auto index : indexes) {
    m.budget().prepay(m.database(index).size() > 0 ? shard_count : 0, cost::step);
    m.budget().count(m.database(index).clears_in_place() ? m.database(index).size() * cost::argument : shard_count * cost::step);
  }
  m.budget().spend(indexes.size() * m.receipts().size(), 4 * cost::step);
  size_t keys = 0;
  for (auto index : indexes) {
    keys += m.database(index).size();
    m.database(index).clear();
    m.receipts().erase_database(index, m.data().removed().trees);
  }
  m.changes().flushed(IsForAll ? std::nullopt : std::optional{m.selected()});
  m.warn(fmt::format(
    "{}; the runbook shows how to undo a flush soon afterwards; keys={}",
    IsForAll ? "FLUSHALL has emptied all databases" : fmt::format("FLUSHDB has emptied database {}", m.selected()), keys));
  result.status("OK");
}

// -- expiry -------------------------------------------------------------------

struct expire_conditions {
  bool nx = false, xx = false, gt = false, lt = false;
};

std::optional<expire_conditions> parse_conditions(arguments args, reply result) {
  expire_conditions found;
  for (auto word : args.subspan(3)) {
    if (is(word, "nx"))
      found.nx = true;
    else if (is(word, "xx"))
      found.xx = true;
    else if (is(word, "gt"))
      found.gt = true;
    else if (is(word, "lt"))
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
      || (!absolute && __builtin_add_overflow(expires, m.now(), &expires)))
    return result.error(errors::invalid_expire(args[0]));
  auto* stored = m.data().find(args[1]);
  if (!stored)
    return result.integer(0);
  auto has_expiry = stored->expires() != 0; // GT and LT treat no deadline as an infinite one.
  if ((conditions->nx && has_expiry) || (conditions->xx && !has_expiry)
      || (conditions->gt && (!has_expiry || expires <= stored->expires()))
      || (conditions->lt && has_expiry && expires >= stored->expires()))
    return result.integer(0);
  if (expires <= m.now())
    delete_key(m, args[1]);
  else
    change_expiry(m, *stored, expires);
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
    change_expiry(m, *stored, 0);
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
  write_deadline(m, args, result, [&](int64_t expires) { return (expires - m.now() + 500) / 1000; });
}

void pttl(const machine& m, arguments args, reply result) {
  write_deadline(m, args, result, [&](int64_t expires) { return expires - m.now(); });
}

void expiretime(const machine& m, arguments args, reply result) {
  write_deadline(m, args, result, [](int64_t expires) { return expires / 1000 + (expires % 1000 >= 500); });
}

void pexpiretime(const machine& m, arguments args, reply result) {
  write_deadline(m, args, result, [](int64_t expires) { return expires; });
}

} // namespace

bool delete_key(machine& m, std::string_view key) {
  auto existed = m.data().erase(key);
  if (existed)
    m.notify(change_class::generic, "del", key);
  return existed;
}

void change_expiry(machine& m, const entry& stored, int64_t expires) {
  if (stored.may_expire() != (expires != 0)) { // A narrow entry changes its layout.
    m.budget().prepay(stored.value().size(), cost::byte);
    m.budget().count(stored.copied_bytes() * cost::byte);
  }
  std::string key{stored.key()};
  m.data().set_expiry(key, expires);
  m.notify(change_class::generic, expires != 0 ? "expire" : "persist", key);
}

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
    row::writes("move", 3, move_key),
    row::pausing({{"keys", 2, r}, nullptr, keys}),
    row::pausing({{"scan", -2, r}, nullptr, scan}),
    {{"randomkey", 1, r}, nullptr, randomkey},
    {{"dbsize", 1, r}, nullptr, dbsize},
    {.spec = {"flushdb", -1, w}, .apply = flush<false>, .logs_caller = true},
    {.spec = {"flushall", -1, w}, .apply = flush<true>, .logs_caller = true},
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

} // namespace synod::redis
