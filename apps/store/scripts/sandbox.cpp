// The globals of a script: Lua's libraries, without the functions that are unsafe or unbounded.
#include "synod/apps/store/scripts/lua.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/apps/store/state/machine.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>

extern "C" {
int luaopen_bit(lua_State* lua);
int luaopen_cjson(lua_State* lua);
}

namespace synod::redis::scripts {

namespace {

// -- read-only tables ---------------------------------------------------------

int refuse_change(lua_State* lua) {
  return luaL_error(lua, "Attempt to modify a readonly table");
}

int refuse_unknown_global(lua_State* lua) {
  return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'", luaL_checkstring(lua, 2));
}

/// Replaces the table on top by an empty one that reads from it. This only reports mistakes: no change outlives its script.
void make_read_only(lua_State* lua, bool hides_metatable = true) {
  lua_newtable(lua);
  lua_newtable(lua);
  lua_pushvalue(lua, -3);
  lua_setfield(lua, -2, "__index");
  lua_pushcfunction(lua, refuse_change);
  lua_setfield(lua, -2, "__newindex");
  if (hides_metatable) {
    lua_newtable(lua);
    make_read_only(lua, false);
    lua_setfield(lua, -2, "__metatable");
  }
  lua_setmetatable(lua, -2);
  lua_remove(lua, -2);
}

// -- checks that run before a library function --------------------------------

using check_function = void (*)(lua_State*);

/// Makes `Check` run before a function of the table on top. That function may have one upvalue.
template <check_function Check>
void guard(lua_State* lua, const char* name) {
  lua_getfield(lua, -1, name);
  if (!lua_getupvalue(lua, -1, 1))
    lua_pushnil(lua);
  lua_insert(lua, -2);
  lua_pushcclosure(lua, [](lua_State* state) { return Check(state), lua_tocfunction(state, lua_upvalueindex(2))(state); }, 2);
  lua_setfield(lua, -2, name);
}

void replace_argument(lua_State* lua, int index, double number) {
  lua_pushnumber(lua, number);
  lua_replace(lua, index);
}

void check_setmetatable(lua_State* lua) {
  if (luaL_getmetafield(lua, 1, "__newindex") && lua_tocfunction(lua, -1) == refuse_change)
    refuse_change(lua);
  running->heap.before_change(lua_topointer(lua, 1));
  lua_settop(lua, 2);
}

void check_tonumber(lua_State* lua) {
  if (lua_gettop(lua) > 1 && lua_type(lua, 1) == LUA_TSTRING)
    charge(lua_objlen(lua, 1) * price::instruction);
}

/// An error in the handler calls the handler again, without a call that is metered.
void check_xpcall(lua_State* lua) {
  luaL_checkany(lua, 2);
  lua_settop(lua, 2);
  lua_pushcclosure(
    lua,
    [](lua_State* state) {
      charge_error();
      lua_pushvalue(state, lua_upvalueindex(1));
      lua_insert(state, 1);
      lua_call(state, lua_gettop(state) - 1, 1);
      return 1;
    },
    1);
}

/// The number of results would overflow (CVE-2025-46817).
void check_unpack(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  int64_t first = luaL_optint(lua, 2, 1);
  int64_t last = lua_isnoneornil(lua, 3) ? static_cast<int>(lua_objlen(lua, 1)) : luaL_checkint(lua, 3);
  if (last - first >= LUAI_MAXCSTACK)
    luaL_error(lua, "too many results to unpack");
}

/// The lowest width cannot be negated (CVE-2024-31449).
void check_tohex(lua_State* lua) {
  if (lua_isnumber(lua, 2) && static_cast<int32_t>(std::bit_cast<uint64_t>(lua_tonumber(lua, 2) + 0x1.8p52)) == INT32_MIN)
    replace_argument(lua, 2, -8);
}

/// Formats the integers in advance, because Lua converts a number outside their range differently on each CPU.
void check_format(lua_State* lua) {
  auto format = text_argument(lua, 1);
  charge(format.size() * price::instruction);
  auto& changed = running->text.clear();
  size_t copied = 0;
  int argument = 1;
  for (size_t start = 0, end = 0; (start = format.find('%', end)) != format.npos;) {
    end = std::min(format.find_first_not_of("-+ #.0123456789", start + 1), format.size() - 1) + 1;
    auto conversion = format[end - 1];
    argument += conversion != '%';
    if (conversion == 's' && lua_type(lua, argument) == LUA_TSTRING) // Lua copies a long string without a call that is metered.
      charge(lua_objlen(lua, argument) * price::byte);
    if (conversion == 0 || !std::strchr("cdiouxX", conversion))
      continue;
    auto number = luaL_checknumber(lua, argument);
    if (conversion == 'c' || conversion == 'd' || conversion == 'i') {
      replace_argument(lua, argument, static_cast<double>(conversion == 'c' ? to_integer(number) & 0xff : to_integer(number)));
    } else if (!(number >= 0 && number < 0x1p64)) {
      constexpr size_t max_form_bytes = 6; // such as "%#016x"; longer forms lose their width, which could be huge
      char form[max_form_bytes + 2] = {}, text[128];
      auto size = format.copy(form, end - start > max_form_bytes ? 1 : end - start - 1, start);
      form[size] = 'l';
      form[size + 1] = conversion;
      charge(8 * price::float_text + (changed.get().size() + format.size() - copied) * price::byte);
      std::snprintf(text, sizeof text, form, to_integer(number));
      lua_pushstring(lua, text);
      lua_replace(lua, argument);
      changed.append(format.substr(copied, start - copied));
      changed.append("%s");
      copied = end;
    }
  }
  changed.append(format.substr(copied));
  push_text(lua, changed.get());
  lua_replace(lua, 1);
}

/// Deeper values could overflow the CPU's stack.
void check_json_depth(lua_State* lua) {
  constexpr double max_depth = 1000;
  if (lua_tonumber(lua, 1) > max_depth)
    replace_argument(lua, 1, max_depth);
}

/// A kept buffer could be filled again and again without a charge.
void check_json_buffer(lua_State* lua) {
  lua_settop(lua, 0);
  lua_pushboolean(lua, false);
}

// -- replacements -------------------------------------------------------------

/// Returns the text of an error from `redis.call`, as Redis does.
int protected_call(lua_State* lua) {
  luaL_checkany(lua, 1);
  auto has_succeeded = lua_pcall(lua, lua_gettop(lua) - 1, LUA_MULTRET, 0) == 0;
  if (!has_succeeded && lua_istable(lua, 1)) {
    lua_pushliteral(lua, "err");
    lua_rawget(lua, 1);
    lua_remove(lua, lua_isstring(lua, 2) ? 1 : 2);
  }
  lua_pushboolean(lua, has_succeeded);
  lua_insert(lua, 1);
  return lua_gettop(lua);
}

int load_source(lua_State* lua) {
  constexpr size_t max_name_bytes = 256; // Lua scans the name for each error.
  auto source = text_argument(lua, 1);
  auto* name = luaL_optstring(lua, 2, source.data());
  lua_pushlstring(lua, name, strnlen(name, max_name_bytes));
  if (compile(lua, source, lua_tostring(lua, -1)))
    return 1;
  lua_pushnil(lua);
  lua_insert(lua, -2);
  return 2;
}

/// The collector never runs, which also keeps it from freeing the name of a chunk that is being compiled (CVE-2025-49844).
int collect_nothing(lua_State* lua) {
  auto counts = std::strcmp(luaL_optstring(lua, 1, ""), "count") == 0;
  lua_pushnumber(lua, counts ? static_cast<double>(running->heap.image().size()) / 1024 : 0);
  return 1;
}

int repeat_text(lua_State* lua) {
  auto text = text_argument(lua, 1);
  auto count = static_cast<size_t>(std::clamp<lua_Integer>(luaL_checkinteger(lua, 2), 0, lua_heap::max_block_bytes + 1));
  auto size = count * text.size();
  auto* bytes = static_cast<char*>(reallocate(nullptr, nullptr, 0, size));
  for (auto filled = text.copy(bytes, size); filled < size; filled *= 2)
    std::memcpy(bytes + filled, bytes, std::min(filled, size - filled));
  push_text(lua, {bytes, size});
  return 1;
}

int random_number(lua_State* lua) {
  auto fraction = static_cast<double>(next_mixed(running->random) >> 11) * 0x1p-53;
  auto count = lua_gettop(lua);
  if (count > 2)
    return luaL_error(lua, "wrong number of arguments");
  if (count == 0) {
    lua_pushnumber(lua, fraction);
    return 1;
  }
  int64_t low = count == 2 ? luaL_checkint(lua, 1) : 1, high = luaL_checkint(lua, count);
  luaL_argcheck(lua, low <= high, count, "interval is empty");
  lua_pushinteger(lua, low + static_cast<int64_t>(fraction * static_cast<double>(high - low + 1)));
  return 1;
}

int seed_random(lua_State* lua) {
  running->random = static_cast<uint64_t>(luaL_checkinteger(lua, 1));
  return 0;
}

// -- the libraries ------------------------------------------------------------

/// Sets a function in the table on top. Null removes the field.
void set_function(lua_State* lua, const char* name, lua_CFunction function) {
  if (function)
    lua_pushcfunction(lua, function);
  else
    lua_pushnil(lua);
  lua_setfield(lua, -2, name);
}

void push_library(lua_State* lua, lua_CFunction open) {
  lua_pushcfunction(lua, open);
  lua_call(lua, 0, 1);
}

void pop_library(lua_State* lua, const char* name) {
  make_read_only(lua);
  lua_setglobal(lua, name);
}

void add_base_library(lua_State* lua) {
  push_library(lua, luaopen_base);
  for (auto* name : {"coroutine", "dofile", "getfenv", "load", "loadfile", "newproxy", "print", "setfenv"})
    set_function(lua, name, nullptr);
  set_function(lua, "collectgarbage", collect_nothing);
  set_function(lua, "loadstring", load_source);
  set_function(lua, "pcall", protected_call);
  guard<check_setmetatable>(lua, "setmetatable");
  guard<check_tonumber>(lua, "tonumber");
  guard<check_unpack>(lua, "unpack");
  guard<check_xpcall>(lua, "xpcall");
  lua_pop(lua, 1);
}

void add_standard_libraries(lua_State* lua) {
  push_library(lua, luaopen_table);
  pop_library(lua, "table");

  push_library(lua, luaopen_string);
  add_patterns(lua);
  set_function(lua, "rep", repeat_text);
  guard<check_format>(lua, "format");
  pop_library(lua, "string");

  push_library(lua, luaopen_math);
  fix_argument_order(lua);
  set_function(lua, "random", random_number);
  set_function(lua, "randomseed", seed_random);
  pop_library(lua, "math");
}

void add_redis_libraries(lua_State* lua) {
  push_library(lua, luaopen_bit);
  guard<check_tohex>(lua, "tohex");
  pop_library(lua, "bit");

  lua_newtable(lua);
  add_message_pack(lua);
  pop_library(lua, "cmsgpack");

  lua_newtable(lua);
  add_structs(lua);
  pop_library(lua, "struct");

  lua_newtable(lua);
  add_redis_functions(lua);
  pop_library(lua, "redis");
}

void add_json_library(lua_State* lua) {
  push_library(lua, luaopen_cjson);
  set_function(lua, "new", nullptr);
  guard<check_json_depth>(lua, "decode_max_depth");
  guard<check_json_depth>(lua, "encode_max_depth");
  guard<check_json_buffer>(lua, "encode_keep_buffer");
  lua_getfield(lua, -1, "encode_keep_buffer");
  lua_call(lua, 0, 0);
  pop_library(lua, "cjson");
}

void protect_globals(lua_State* lua) {
  lua_pushvalue(lua, LUA_GLOBALSINDEX);
  lua_newtable(lua);
  set_function(lua, "__index", refuse_unknown_global);
  lua_setmetatable(lua, -2);
  make_read_only(lua);
  lua_pushvalue(lua, -1);
  lua_setglobal(lua, "_G");
  lua_replace(lua, LUA_GLOBALSINDEX);
}

} // namespace

lua_State* make_sandbox() {
  auto* lua = lua_newstate(reallocate, nullptr);
  lua_gc(lua, LUA_GCSTOP, 0);
  // These libraries consist of tables and immutable functions, and few scripts change their tables. All other state must be
  // allocated before or after them: Lua's stacks, its table of strings, and the settings of cjson.
  auto libraries_start = running->heap.image().size();
  auto* stack = layout_of(lua).base;
  add_base_library(lua);
  add_standard_libraries(lua);
  add_redis_libraries(lua);
  check_invariant(layout_of(lua).base == stack, "scripts", "Lua has moved its stack between the libraries");
  running->heap.skip_in_resets(libraries_start);
  add_json_library(lua);
  // Lua needs the environment of a running function for `lua_replace`.
  push_library(lua, [](lua_State* state) { return protect_globals(state), 0; });
  lua_settop(lua, 0);
  return lua;
}

} // namespace synod::redis::scripts
