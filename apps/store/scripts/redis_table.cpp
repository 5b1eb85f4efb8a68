// The table `redis`, through which a script performs commands.
#include "synod/apps/store/commands/parsing.hpp"
#include "synod/apps/store/commands/replies.hpp"
#include "synod/apps/store/scripts/lua.hpp"

#include <algorithm>
#include <cmath>

namespace synod::redis::scripts {

namespace {

// -- commands; this part never calls Lua --------------------------------------

constexpr const char* not_allowed = "ERR This Redis command is not allowed from script";
constexpr const char* not_permitted = "ERR The user executing the script can't run this command or subcommand";
constexpr const char* wrong_count = "ERR Wrong number of args calling Redis command from script";

/// Answers a command that a gateway answers outside of scripts. Returns false for any other command.
bool answer_gateway_command(machine& m, arguments args, reply result) {
  auto is_ping = is(args[0], "ping"), is_time = is(args[0], "time"), is_select = is(args[0], "select");
  if (!is_ping && !is_time && !is_select && !is(args[0], "echo"))
    return false;
  if (args.size() != (is_time ? 1 : 2) && !(is_ping && args.size() == 1)) {
    result.error(wrong_count);
  } else if (is_time) {
    array_writer out{result, 2};
    out.next().bulk(std::to_string(m.now() / 1000));
    out.next().bulk(std::to_string(m.now() % 1000 * 1000));
  } else if (!is_select) {
    if (args.size() == 1)
      result.status("PONG");
    else
      result.bulk(args[1]);
  } else if (auto problem = check_database_index(args[1], database_count)) {
    result.error(*problem);
  } else {
    m.select(static_cast<size_t>(*parse_integer(args[1])));
    result.status("OK");
  }
  return true;
}

/// Returns the command or subcommand, or null if the version in use has none with this name for clients.
const command* find_command(const machine& m, arguments args) {
  auto* found = all_commands().find(args[0]);
  if (!found || std::string_view{found->spec.name}.contains('|'))
    return nullptr;
  if (!found->apply && !found->query && args.size() > 1)
    found = all_commands().find(std::string{found->spec.name} + '|' + excerpt(args[1]));
  return found && found->spec.since <= m.version_in_use() ? found : nullptr;
}

bool is_permitted(const machine& m, const command& found) {
  auto& caller = m.caller();
  return (found.spec.access == command_spec::write ? caller.may_write() : caller.may_read()) && !caller.denies(found.spec.name);
}

bool is_for_clients_only(std::string_view name) {
  constexpr std::string_view names[] = {
    "acl",       "auth",         "client",       "cluster", "command", "config",  "discard",  "exec",    "hello",
    "multi",     "psubscribe",   "punsubscribe", "quit",    "reset",   "role",    "sentinel", "slowlog", "ssubscribe",
    "subscribe", "sunsubscribe", "unsubscribe",  "unwatch", "wait",    "waitaof", "watch"};
  return std::ranges::any_of(names, [&](auto known) { return is(name, known); });
}

/// Returns why the script may not perform this command, or `nullopt`.
std::optional<std::string> objection_to(const command* found, arguments args, const script_run& run) {
  if (!found)
    return is_for_clients_only(args[0]) ? not_allowed : "ERR Unknown Redis command called from script";
  if (!found->spec.accepts_count(args.size()))
    return wrong_count;
  std::string_view name = found->spec.name;
  if (found->is_scripting || (found->waits && !name.starts_with("xread")))
    return not_allowed;
  if (!is_permitted(*run.target, *found))
    return not_permitted;
  if (found->spec.access == command_spec::write && run.call->is_read_only)
    return "ERR Write commands are not allowed from read-only scripts.";
  try {
    if (found->waits && found->waits(args))
      return "ERR " + std::string{name} + " command is not allowed with BLOCK option from scripts";
  } catch (const refusal& error) {
    return error.text;
  }
  return std::nullopt;
}

/// Returns whether a full store refuses this write. As in Redis, a script may handle that error, but then it cannot write at all.
bool is_too_full_for(const command& write, script_run& run) {
  using growth = script_call::growth;
  auto may_grow = run.call->may_grow == growth::allowed || (run.call->may_grow == growth::after_first_write && run.has_written);
  auto is_refused = write.grows && !may_grow;
  (is_refused ? run.was_refused : run.has_written) = true;
  if (run.was_refused && (run.has_written || !run.target->transaction().is_single_script()))
    run.target->transaction().abort(errors::out_of_memory);
  return is_refused;
}

/// Sets `run.answer` to nil. Small replies share a message, because a new one costs as much as a simple command.
void clear_answer(script_run& run) {
  constexpr size_t shared_bytes = 512;
  if (!run.answer || run.answer_bytes > shared_bytes) {
    run.answer.emplace(shared_bytes);
    run.answer_bytes = 0;
  }
  (*run.answer)->setNil();
  (*run.answer)->setShape(shape::PLAIN);
}

/// Performs `run.words`, and leaves the reply in `run.answer`.
[[gnu::noinline]] void perform_words(script_run& run, reply_budget& reply_bytes) {
  arguments args = run.words;
  clear_answer(run);
  reply result{**run.answer, reply_bytes};
  auto* found = find_command(*run.target, args);
  if (!found && run.target->caller().denies(args[0]))
    return result.error(not_permitted);
  if (!found && answer_gateway_command(*run.target, args, result))
    return;
  if (auto objection = objection_to(found, args, run))
    return result.error(*objection);
  if (found->spec.access == command_spec::write && is_too_full_for(*found, run))
    return result.error(errors::out_of_memory);
  auto perform = [&] { run.target->perform_in_transaction(*found, args, result); };
  if (found->is_long)
    outside_of_lua(std::cref(perform));
  else
    perform();
}

// -- the functions ------------------------------------------------------------

int raise_error(lua_State* lua, const char* text) {
  push_wrapped(lua, "err", text);
  return lua_error(lua);
}

/// Pushes the result of `make`, which has at most 64 bytes. A string must not be alive while Lua runs.
void push_short_text(lua_State* lua, auto make) {
  char text[64];
  auto size = make().copy(text, sizeof text);
  push_text(lua, {text, size});
}

/// Replaces a number by a text with all its digits. Lua's own conversion keeps only 14.
void number_to_text(lua_State* lua, int index) {
  auto number = lua_tonumber(lua, index);
  auto is_short = std::abs(number) < 1e14 && number == std::trunc(number);
  if (is_short)
    return;
  charge(4 * price::float_text);
  push_short_text(lua, [&] { return std::isnan(number) ? "nan" : score_text(number); });
  lua_replace(lua, index);
}

/// Sets `script_run::words`. Returns the error, or null.
const char* read_words(lua_State* lua) {
  constexpr size_t max_bytes = 32u << 20, usual_words = 16;
  size_t bytes = 0;
  running->words.clear();
  running->words.reserve(usual_words);
  for (int i = 1, count = lua_gettop(lua); i <= count; ++i) {
    if (lua_type(lua, i) == LUA_TNUMBER)
      number_to_text(lua, i);
    auto word = text_at(lua, i);
    if (!word.data())
      return "ERR Lua redis lib command arguments must be strings or integers";
    running->words.push_back(word);
    bytes += word.size();
  }
  if (bytes > max_bytes)
    stop("ERR a command in a script may have at most 32 MiB");
  charge(price::command + bytes * price::argument_byte);
  return running->words.empty() ? "ERR Please specify at least one argument for this redis lib call" : nullptr;
}

template <bool RaisesErrors>
int call_command(lua_State* lua) {
  auto* error = read_words(lua);
  if (error) {
    push_wrapped(lua, "err", error);
  } else {
    // MGET can name a large value thousands of times.
    constexpr size_t max_bytes = work_budget::reply_discount * reply_limit_bytes;
    auto free_bytes = running->is_hardened ? running->heap.free_bytes() + running->reserved_answer_bytes : SIZE_MAX;
    reply_budget reply_bytes{std::min(free_bytes, max_bytes)};
    perform_words(*running, reply_bytes);
    running->answer_bytes += reply_bytes.taken();
    reserve_buffer(running->reserved_answer_bytes, std::min(reply_bytes.taken(), max_bytes));
    if (reply_bytes.exceeded() || running->target->transaction().is_aborted())
      stop(work_budget::exceeded_error); // An earlier error takes precedence.
    if ((*running->answer)->isError())
      charge(2 * price::error);
    push_reply(lua, (*running->answer)->asReader());
  }
  return RaisesErrors && (error || (*running->answer)->isError()) ? lua_error(lua) : 1;
}

int check_permission(lua_State* lua) {
  if (auto* error = read_words(lua))
    return raise_error(lua, error);
  auto* found = find_command(*running->target, running->words);
  if (!found)
    return raise_error(lua, "ERR Invalid command passed to redis.acl_check_cmd()");
  lua_pushboolean(lua, is_permitted(*running->target, *found));
  return 1;
}

int sha1_hex(lua_State* lua) {
  if (lua_gettop(lua) != 1)
    return raise_error(lua, "ERR wrong number of arguments");
  auto text = text_at(lua, 1);
  charge(3 * price::command + text.size() * price::instruction);
  push_short_text(lua, [&] { return sha1_of(text); });
  return 1;
}

bool has_one_string(lua_State* lua) {
  if (lua_gettop(lua) == 1 && lua_type(lua, 1) == LUA_TSTRING)
    return true;
  push_wrapped(lua, "err", "ERR wrong number or type of arguments");
  return false;
}

int status_reply(lua_State* lua) {
  if (has_one_string(lua))
    push_wrapped(lua, "ok", text_at(lua, 1));
  return 1;
}

/// A text of one word gets the code ERR.
int error_reply(lua_State* lua) {
  if (!has_one_string(lua))
    return 1;
  auto text = text_at(lua, 1);
  text.remove_prefix(text.starts_with('-'));
  charge(text.size() * price::byte);
  running->text.clear().append(text.find(' ') == text.npos ? "ERR " : "");
  running->text.append(text.substr(0, text.find_last_not_of("\r\n") + 1));
  push_wrapped(lua, "err", running->text.get());
  return 1;
}

int set_protocol(lua_State* lua) {
  if (lua_gettop(lua) != 1)
    return raise_error(lua, "ERR redis.setresp() requires one argument.");
  auto version = to_integer(lua_tonumber(lua, 1));
  if (version != 2 && version != 3)
    return raise_error(lua, "ERR RESP version must be 2 or 3.");
  running->protocol = static_cast<int>(version);
  return 0;
}

/// Writes nothing, because every replica would repeat the line, and again in each replay.
int log_nothing(lua_State* lua) {
  if (lua_gettop(lua) < 2)
    return raise_error(lua, "ERR redis.log() requires two arguments or more.");
  if (!lua_isnumber(lua, 1))
    return raise_error(lua, "ERR First argument must be a number (log level).");
  return static_cast<uint64_t>(to_integer(lua_tonumber(lua, 1))) > 3 ? raise_error(lua, "ERR Invalid debug level.") : 0;
}

/// Has no effect, because every replica runs the script.
int set_replication(lua_State* lua) {
  if (lua_gettop(lua) != 1 || static_cast<uint64_t>(to_integer(lua_tonumber(lua, 1))) > 3)
    return raise_error(lua, "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
  return 0;
}

template <bool Value>
int return_constant(lua_State* lua) {
  lua_pushboolean(lua, Value);
  return 1;
}

} // namespace

void add_redis_functions(lua_State* lua) {
  static constexpr luaL_Reg functions[] = {{"acl_check_cmd", check_permission},
                                           {"breakpoint", return_constant<false>},
                                           {"call", call_command<true>},
                                           {"debug", [](lua_State*) { return 0; }},
                                           {"error_reply", error_reply},
                                           {"log", log_nothing},
                                           {"pcall", call_command<false>},
                                           {"replicate_commands", return_constant<true>},
                                           {"set_repl", set_replication},
                                           {"setresp", set_protocol},
                                           {"sha1hex", sha1_hex},
                                           {"status_reply", status_reply},
                                           {nullptr, nullptr}};
  static constexpr std::pair<const char*, int> constants[] = {
    {"LOG_DEBUG", 0}, {"LOG_VERBOSE", 1}, {"LOG_NOTICE", 2},   {"LOG_WARNING", 3}, {"REPL_NONE", 0},
    {"REPL_AOF", 1},  {"REPL_SLAVE", 2},  {"REPL_REPLICA", 2}, {"REPL_ALL", 3},    {"REDIS_VERSION_NUM", 0x07000f}};
  luaL_register(lua, nullptr, functions);
  for (auto& constant : constants) {
    lua_pushinteger(lua, constant.second);
    lua_setfield(lua, -2, constant.first);
  }
  lua_pushliteral(lua, "7.0.15");
  lua_setfield(lua, -2, "REDIS_VERSION");
}

} // namespace synod::redis::scripts
