// The library cmsgpack: MessagePack without binary and extension types.
#include "synod/apps/store/scripts/lua.hpp"

#include <bit>
#include <cmath>
#include <limits>

namespace synod::redis::scripts {

namespace {

/// The first byte of a value. Types of the same kind follow each other, with twice the size each.
enum tag : uint8_t {
  short_map = 0x80,
  short_array = 0x90,
  short_string = 0xa0,
  nil_value = 0xc0,
  false_value = 0xc2,
  true_value = 0xc3,
  float_32 = 0xca,
  float_64 = 0xcb,
  unsigned_8 = 0xcc,
  signed_8 = 0xd0,
  string_8 = 0xd9,
  array_16 = 0xdc,
  map_16 = 0xde,
  small_negative = 0xe0,
};

// -- packing, into `script_run::text` -----------------------------------------

void put(uint64_t first_byte, uint64_t number = 0, int bytes = 0) {
  charge(price::call);
  char packed[1 + sizeof number] = {static_cast<char>(first_byte)};
  size_t size = 1;
  while (bytes-- > 0)
    packed[size++] = static_cast<char>(number >> 8 * bytes);
  running->text.append({packed, size});
}

/// Returns n such that 2^n bytes hold this many bits.
int size_class(uint64_t magnitude, int extra_bits = 0) {
  auto bits = static_cast<int>(std::bit_width(magnitude)) + extra_bits;
  return bits <= 8 ? 0 : bits <= 16 ? 1 : bits <= 32 ? 2 : 3;
}

void put_sized(uint64_t first_tag, uint64_t number, int size) {
  put(first_tag + static_cast<uint64_t>(size), number, 1 << size);
}

void put_number(double number) {
  auto integer = to_integer(number);
  auto bits = static_cast<uint64_t>(integer);
  if (std::isnan(number))
    put(float_64, std::bit_cast<uint64_t>(std::numeric_limits<double>::quiet_NaN()), 8);
  else if (static_cast<double>(integer) != number && static_cast<float>(number) == number)
    put(float_32, std::bit_cast<uint32_t>(static_cast<float>(number)), 4);
  else if (static_cast<double>(integer) != number)
    put(float_64, std::bit_cast<uint64_t>(number), 8);
  else if (integer >= -32 && integer < 128)
    put(bits);
  else if (integer > 0)
    put_sized(unsigned_8, bits, size_class(bits));
  else
    put_sized(signed_8, bits, size_class(~bits, 1));
}

void put_count(tag for_few, tag for_many, size_t count) {
  if (count < 16)
    put(for_few + count);
  else
    put_sized(for_many - 1u, count, std::max(1, size_class(count)));
}

void pack_top(lua_State* lua, int depth);

/// A table is an array if its keys are 1 to n.
void pack_table(lua_State* lua, int depth) {
  luaL_checkstack(lua, 3, "in cmsgpack.pack");
  size_t count = 0;
  double highest = 0;
  for (lua_pushnil(lua); lua_next(lua, -2); lua_pop(lua, 1), ++count) {
    auto key = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;
    highest = std::max(highest, key >= 1 && key == std::trunc(key) ? key : HUGE_VAL);
  }
  if (highest == static_cast<double>(count)) {
    put_count(short_array, array_16, count);
    for (size_t i = 1; i <= count; ++i) {
      lua_rawgeti(lua, -1, static_cast<int>(i));
      pack_top(lua, depth + 1);
    }
    return;
  }
  put_count(short_map, map_16, count);
  for (lua_pushnil(lua); lua_next(lua, -2);) {
    lua_pushvalue(lua, -2);
    pack_top(lua, depth + 1);
    pack_top(lua, depth + 1);
  }
}

/// Pops the value. As in Redis, functions and deep tables become nil.
void pack_top(lua_State* lua, int depth) {
  constexpr int max_depth = 16;
  auto type = lua_type(lua, -1);
  if (type == LUA_TSTRING) {
    auto text = text_at(lua, -1);
    if (text.size() < 32)
      put(short_string + text.size());
    else
      put_sized(string_8, text.size(), size_class(text.size()));
    charge(text.size() * price::instruction);
    running->text.append(text);
  } else if (type == LUA_TNUMBER) {
    put_number(lua_tonumber(lua, -1));
  } else if (type == LUA_TTABLE && depth < max_depth) {
    pack_table(lua, depth);
  } else {
    put(type != LUA_TBOOLEAN ? nil_value : lua_toboolean(lua, -1) ? true_value : false_value);
  }
  lua_pop(lua, 1);
}

int pack_values(lua_State* lua) {
  luaL_argcheck(lua, lua_gettop(lua) > 0, 0, "MessagePack pack needs input.");
  running->text.clear();
  for (int i = 1; i <= lua_gettop(lua); ++i) {
    lua_pushvalue(lua, i);
    pack_top(lua, 0);
  }
  push_text(lua, running->text.get());
  return 1;
}

// -- unpacking ----------------------------------------------------------------

struct value_reader {
  lua_State* lua;
  std::string_view rest;

  void push_next(int depth = 0) {
    constexpr int max_depth = 1000;
    if (depth > max_depth)
      stop("ERR Too many nested values in the input of cmsgpack");
    luaL_checkstack(lua, 3, "in cmsgpack.unpack");
    auto first = number(1);
    auto is_from = [&](tag lowest, uint64_t count) { return first - lowest < count; };
    if (first < short_map || first >= small_negative)
      lua_pushinteger(lua, static_cast<int8_t>(first));
    else if (is_from(short_map, 16) || is_from(map_16, 2))
      push_table(first < map_16 ? first - short_map : number(2u << (first - map_16)), true, depth);
    else if (is_from(short_array, 16) || is_from(array_16, 2))
      push_table(first < array_16 ? first - short_array : number(2u << (first - array_16)), false, depth);
    else if (is_from(short_string, 32) || is_from(string_8, 3))
      push_text(lua, take(first < string_8 ? first - short_string : number(1u << (first - string_8))));
    else if (first == nil_value)
      lua_pushnil(lua);
    else if (is_from(false_value, 2))
      lua_pushboolean(lua, first == true_value);
    else if (is_from(float_32, 10))
      lua_pushnumber(lua, read_number(first));
    else
      luaL_error(lua, "Bad data format in input.");
  }

  void push_table(uint64_t count, bool has_keys, int depth) {
    lua_newtable(lua);
    for (uint64_t i = 1; i <= count; ++i) {
      if (has_keys)
        push_next(depth + 1);
      else
        lua_pushnumber(lua, static_cast<double>(i));
      push_next(depth + 1);
      lua_rawset(lua, -3);
    }
  }

  double read_number(uint64_t first) {
    if (first >= signed_8) {
      auto bytes = 1u << (first - signed_8), unused_bits = 64 - 8 * bytes;
      return static_cast<double>(static_cast<int64_t>(number(bytes) << unused_bits) >> unused_bits);
    }
    if (first >= unsigned_8)
      return static_cast<double>(number(1u << (first - unsigned_8)));
    auto value = first == float_32 ? std::bit_cast<float>(static_cast<uint32_t>(number(4))) : std::bit_cast<double>(number(8));
    return with_plain_nan(value);
  }

  uint64_t number(size_t bytes) {
    uint64_t value = 0;
    for (auto digit : take(bytes))
      value = value << 8 | static_cast<uint8_t>(digit);
    return value;
  }

  std::string_view take(size_t bytes) {
    if (bytes > rest.size())
      luaL_error(lua, "Missing bytes in input.");
    return std::exchange(rest, rest.substr(bytes)).substr(0, bytes);
  }
};

/// Returns all values if `limit` and `offset` are 0. Otherwise returns the next offset, or -1 at the end, and then the values.
int unpack_values(lua_State* lua, lua_Integer limit, lua_Integer offset) {
  auto packed = text_argument(lua, 1);
  if (limit < 0 || offset < 0 || static_cast<size_t>(offset) > packed.size())
    return luaL_error(lua, "Invalid request to unpack: the offset or the limit is out of range.");
  auto takes_all = limit == 0 && offset == 0;
  lua_settop(lua, 1);
  value_reader from{lua, packed.substr(static_cast<size_t>(offset))};
  while (!from.rest.empty() && (takes_all || lua_gettop(lua) <= limit))
    from.push_next();
  if (takes_all)
    return lua_gettop(lua) - 1;
  lua_pushinteger(lua, from.rest.empty() ? -1 : static_cast<lua_Integer>(packed.size() - from.rest.size()));
  lua_replace(lua, 1);
  return lua_gettop(lua);
}

} // namespace

void add_message_pack(lua_State* lua) {
  static constexpr luaL_Reg functions[] = {
    {"pack", pack_values},
    {"unpack", [](lua_State* state) { return unpack_values(state, 0, 0); }},
    {"unpack_one", [](lua_State* state) { return unpack_values(state, 1, luaL_optinteger(state, 2, 0)); }},
    {"unpack_limit",
     [](lua_State* state) {
       auto limit = luaL_checkinteger(state, 2);
       return unpack_values(state, limit, luaL_optinteger(state, 3, 0));
     }},
    {nullptr, nullptr}};
  luaL_register(lua, nullptr, functions);
}

} // namespace synod::redis::scripts
