// Converts between replies and Lua's values, by Redis's rules.
#include "synod/apps/store/commands/replies.hpp"
#include "synod/apps/store/scripts/lua.hpp"

#include <algorithm>
#include <cmath>

namespace synod::redis::scripts {

namespace {

// -- from replies -------------------------------------------------------------

using reply_list = capnp::List<schema::Reply>::Reader;

void push_list(lua_State* lua, reply_list all, unsigned first, unsigned count) {
  lua_createtable(lua, static_cast<int>(count), 0);
  for (unsigned i = 0; i < count; ++i) {
    push_reply(lua, all[first + i]);
    lua_rawseti(lua, -2, static_cast<int>(i + 1));
  }
}

/// Replaces the value on top by a table that has it as its only field.
void wrap_top(lua_State* lua, const char* field) {
  lua_createtable(lua, 0, 1);
  lua_insert(lua, -2);
  lua_setfield(lua, -2, field);
}

void push_elements(lua_State* lua, reply_list all, shape meaning) {
  luaL_checkstack(lua, 4, "in a reply");
  if (meaning == shape::PLAIN)
    return push_list(lua, all, 0, all.size());
  lua_newtable(lua);
  for (unsigned i = 0; i < all.size(); i += meaning == shape::MAP || meaning == shape::PAIRS ? 2 : 1) {
    if (meaning == shape::PAIRS) {
      lua_pushinteger(lua, i / 2 + 1);
      push_list(lua, all, i, 2);
    } else if (meaning == shape::NESTED_MAP) {
      push_reply(lua, all[i].getArray()[0]);
      push_reply(lua, all[i].getArray()[1]);
    } else {
      push_reply(lua, all[i]);
      if (meaning == shape::SET)
        lua_pushboolean(lua, true);
      else
        push_reply(lua, all[i + 1]);
    }
    lua_rawset(lua, -3);
  }
  if (meaning != shape::PAIRS)
    wrap_top(lua, meaning == shape::SET ? "set" : "map");
}

// -- to replies ---------------------------------------------------------------

/// Messages allow 32 levels, and each array takes two.
constexpr int max_reply_depth = 10;

/// Pushes a field of the table on top if it has this type. Ignores metatables.
bool push_field(lua_State* lua, const char* name, int type) {
  lua_pushstring(lua, name);
  lua_rawget(lua, -2);
  if (lua_type(lua, -1) == type)
    return true;
  lua_pop(lua, 1);
  return false;
}

std::string_view paid_text(lua_State* lua, int index) {
  auto text = text_at(lua, index);
  charge(text.size() * cost::reply_byte);
  return text;
}

/// Returns the string on top as one line. The result is valid until `script_run::text` changes.
const std::string& top_as_line(lua_State* lua) {
  auto line = running->text.clear().append(paid_text(lua, -1));
  std::replace_if(line.begin(), line.end(), [](char letter) { return letter == '\r' || letter == '\n'; }, ' ');
  return running->text.get();
}

void write_text(std::string_view text, shape meaning, reply result) {
  result.bulk(text);
  result.shape(meaning);
}

/// Writes the table on top as a map or a set.
void write_entries(lua_State* lua, shape meaning, reply result, int depth) {
  size_t count = 0;
  for (lua_pushnil(lua); lua_next(lua, -2); lua_pop(lua, 1))
    count += meaning == shape::MAP ? 2 : 1;
  charge(count * cost::reply_element);
  array_writer out{result, count, meaning};
  for (lua_pushnil(lua); lua_next(lua, -2);) {
    lua_pushvalue(lua, -2);
    write_result(lua, out.next(), depth + 1);
    if (meaning == shape::MAP)
      write_result(lua, out.next(), depth + 1);
    else
      lua_pop(lua, 1);
  }
}

/// Writes the elements before the first nil.
void write_list(lua_State* lua, reply result, int depth) {
  int count = 0;
  for (; lua_rawgeti(lua, -1, count + 1), !lua_isnil(lua, -1); lua_pop(lua, 1))
    ++count;
  lua_pop(lua, 1);
  charge(static_cast<size_t>(count) * cost::reply_element);
  array_writer out{result, static_cast<size_t>(count)};
  for (int i = 1; i <= count; ++i) {
    lua_rawgeti(lua, -1, i);
    write_result(lua, out.next(), depth + 1);
  }
}

/// Writes {verbatim_string = {format = …, string = …}}, or returns false if the table on top is something else.
bool write_verbatim(lua_State* lua, reply result) {
  auto table = lua_gettop(lua);
  if (push_field(lua, "verbatim_string", LUA_TTABLE) && push_field(lua, "format", LUA_TSTRING)) {
    text_at(lua, -1).copy(running->text.clear().append("   :").data(), 3);
    lua_pop(lua, 1);
    if (push_field(lua, "string", LUA_TSTRING)) {
      running->text.append(paid_text(lua, -1));
      write_text(running->text.get(), shape::VERBATIM, result);
      return true;
    }
  }
  lua_settop(lua, table);
  return false;
}

void write_table(lua_State* lua, reply result, int depth) {
  charge(price::command); // for the lookups of the fields below
  if (push_field(lua, "err", LUA_TSTRING))
    return result.error(top_as_line(lua));
  if (push_field(lua, "ok", LUA_TSTRING))
    return result.status(top_as_line(lua).c_str());
  if (push_field(lua, "double", LUA_TNUMBER)) {
    charge(price::float_text);
    auto number = lua_tonumber(lua, -1);
    return std::isnan(number) ? write_text("nan", shape::DECIMAL, result) : write_score(number, result);
  }
  if (push_field(lua, "big_number", LUA_TSTRING))
    return write_text(top_as_line(lua), shape::BIG_NUMBER, result);
  if (write_verbatim(lua, result))
    return;
  if (depth == max_reply_depth)
    return result.error("ERR reached lua stack limit");
  if (push_field(lua, "map", LUA_TTABLE))
    return write_entries(lua, shape::MAP, result, depth);
  if (push_field(lua, "set", LUA_TTABLE))
    write_entries(lua, shape::SET, result, depth);
  else
    write_list(lua, result, depth);
}

} // namespace

void push_wrapped(lua_State* lua, const char* field, std::string_view text) {
  push_text(lua, text);
  wrap_top(lua, field);
}

void push_reply(lua_State* lua, schema::Reply::Reader reply) {
  auto meaning = running->protocol == 3 ? reply.getShape() : shape::PLAIN;
  if (reply.isStatus() || reply.isError()) {
    push_wrapped(lua, reply.isError() ? "err" : "ok", (reply.isError() ? reply.getError() : reply.getStatus()).cStr());
  } else if (reply.isInteger()) {
    lua_pushnumber(lua, static_cast<double>(reply.getInteger()));
  } else if (reply.isBulk()) {
    push_text(lua, view(reply.getBulk()));
    if (meaning == shape::DECIMAL) {
      lua_pushnumber(lua, lua_tonumber(lua, -1));
      lua_remove(lua, -2);
      wrap_top(lua, "double");
    }
  } else if (reply.isArray()) {
    push_elements(lua, reply.getArray(), meaning);
  } else {
    if (running->protocol == 3)
      lua_pushnil(lua);
    else
      lua_pushboolean(lua, false);
  }
}

/// Pays for the reply on every replica, also where no client waits for it.
void write_result(lua_State* lua, reply result, int depth) {
  auto below = lua_gettop(lua) - 1;
  auto type = lua_type(lua, -1);
  if (type == LUA_TSTRING) {
    result.bulk(paid_text(lua, -1));
  } else if (type == LUA_TNUMBER) {
    result.integer(to_integer(lua_tonumber(lua, -1)));
  } else if (type == LUA_TBOOLEAN && (running->protocol == 3 || lua_toboolean(lua, -1))) {
    result.integer(lua_toboolean(lua, -1));
    result.shape(running->protocol == 3 ? shape::BOOLEAN : shape::PLAIN);
  } else if (type == LUA_TTABLE) {
    lua_checkstack(lua, 8);
    write_table(lua, result, depth);
  }
  lua_settop(lua, below);
}

} // namespace synod::redis::scripts
