// The library struct: converts between Lua values and packed bytes. Redisson stores its entries in that form.
#include "synod/apps/store/scripts/lua.hpp"

#include <algorithm>
#include <bit>
#include <cctype>
#include <cstring>

namespace synod::redis::scripts {

namespace {

/// Reads the fields of a format such as ">I2c0", which is the function's first argument. Sizes are those of x86-64.
class record_format {
public:
  static constexpr size_t max_integer_bytes = 32;

  char kind = 0;    ///< the letter of the current field
  size_t bytes = 0; ///< of the current field; 0 if they depend on the value

  explicit record_format(lua_State* lua) : lua_{lua}, rest_{text_argument(lua, 1)} {}

  /// Moves to the next field. Returns false at the end, and raises Lua's error for a wrong format.
  bool next() {
    while (!rest_.empty() && rest_[0] != 0) {
      charge(price::call);
      kind = rest_[0];
      rest_.remove_prefix(1);
      if (read_size())
        return true;
      read_option();
    }
    return false;
  }

  bool is_integer() const { return !std::strchr("xcsfd", kind); }
  /// Returns the number of unused bytes that align the current field.
  size_t padding_at(size_t offset) const { return bytes == 0 || kind == 'c' ? 0 : -offset & (std::min(bytes, alignment_) - 1); }
  /// Returns the position in the current field of a number's byte. Byte 0 is the least significant one.
  size_t position_of(size_t byte) const { return is_big_endian_ ? bytes - 1 - byte : byte; }

private:
  size_t read_number(size_t fallback) {
    auto has_digit = [this] { return !rest_.empty() && std::isdigit(static_cast<unsigned char>(rest_[0])); };
    auto number = has_digit() ? 0 : fallback;
    for (; has_digit(); rest_.remove_prefix(1)) {
      charge(price::instruction);
      if ((number = number * 10 + static_cast<size_t>(rest_[0] - '0')) > INT32_MAX) // CVE-2015-8080
        luaL_error(lua_, "integral size overflow");
    }
    return number;
  }

  bool read_size() {
    constexpr std::string_view kinds = "sxbBhHfdlLT", sizes = "01112248888";
    if (auto index = kinds.find(kind); index != kinds.npos)
      bytes = static_cast<size_t>(sizes[index] - '0');
    else if (kind == 'c')
      bytes = read_number(1);
    else if (kind != 'i' && kind != 'I')
      return false;
    else if ((bytes = read_number(4)) > max_integer_bytes)
      luaL_error(lua_, "integral size %d is larger than limit of 32", static_cast<int>(bytes));
    return true;
  }

  void read_option() {
    if (kind == '<' || kind == '>')
      is_big_endian_ = kind == '>';
    else if (kind == '!' && !std::has_single_bit(alignment_ = read_number(8)))
      luaL_error(lua_, "alignment %d is not a power of 2", static_cast<int>(alignment_));
    else if (kind != '!' && kind != ' ')
      luaL_argerror(lua_, 1, lua_pushfstring(lua_, "invalid format option '%c'", kind));
  }

  lua_State* lua_;
  std::string_view rest_;
  size_t alignment_ = 1;
  bool is_big_endian_ = false;
};

uint64_t bits_of(double number, char kind) {
  number = with_plain_nan(number);
  if (kind == 'f')
    return std::bit_cast<uint32_t>(static_cast<float>(number));
  if (kind == 'd')
    return std::bit_cast<uint64_t>(number);
  return number >= 0x1p63 && number < 0x1p64 ? static_cast<uint64_t>(number) : static_cast<uint64_t>(to_integer(number));
}

double number_in(std::string_view field, const record_format& format) {
  auto used = std::min(field.size(), sizeof(uint64_t));
  uint64_t bits = 0;
  for (size_t byte = 0; byte < used; ++byte)
    bits |= uint64_t{static_cast<uint8_t>(field[format.position_of(byte)])} << 8 * byte;
  if (!format.is_integer())
    return with_plain_nan(format.kind == 'f' ? std::bit_cast<float>(static_cast<uint32_t>(bits)) : std::bit_cast<double>(bits));
  if (used == 0 || std::isupper(format.kind))
    return static_cast<double>(bits);
  auto unused_bits = 64 - 8 * used;
  return static_cast<double>(static_cast<int64_t>(bits << unused_bits) >> unused_bits);
}

int pack_record(lua_State* lua) {
  static constexpr char zeros[record_format::max_integer_bytes]{};
  auto& packed = running->text.clear();
  int argument = 2;
  for (record_format format{lua}; format.next();) {
    packed.append({zeros, format.padding_at(packed.get().size())});
    if (format.kind == 'c' || format.kind == 's') {
      auto text = text_argument(lua, argument++);
      luaL_argcheck(lua, text.size() >= format.bytes, argument, "string too short");
      text = text.substr(0, format.bytes > 0 ? format.bytes : text.size());
      charge(2 * text.size() * price::byte);
      packed.append(text);
      packed.append({zeros, format.kind == 's'});
      continue;
    }
    auto bits = format.kind == 'x' ? 0 : bits_of(luaL_checknumber(lua, argument++), format.kind);
    charge(format.bytes * price::instruction);
    auto field = packed.append({zeros, format.bytes});
    for (size_t byte = 0; byte < format.bytes; ++byte, bits >>= 8)
      field[format.position_of(byte)] = static_cast<char>(bits);
  }
  push_text(lua, packed.get());
  return 1;
}

/// Pops the previous result, which is the size of a field "c0".
size_t pop_field_size(lua_State* lua, int results) {
  if (results == 0 || !lua_isnumber(lua, -1))
    luaL_error(lua, "format 'c0' needs a previous size");
  auto size = to_integer(lua_tonumber(lua, -1));
  lua_pop(lua, 1);
  return static_cast<size_t>(size);
}

/// Returns the values, and the position of the first unread byte.
int unpack_record(lua_State* lua) {
  record_format format{lua};
  auto packed = text_argument(lua, 2);
  auto offset = static_cast<size_t>(luaL_optinteger(lua, 3, 1));
  luaL_argcheck(lua, offset-- > 0, 3, "offset must be 1 or greater");
  auto given = lua_gettop(lua);
  auto require = [&](size_t bytes) { // CVE-2018-11219
    luaL_argcheck(lua, bytes <= packed.size() && offset <= packed.size() - bytes, 2, "data string too short");
  };
  while (format.next()) {
    offset += format.padding_at(offset);
    auto bytes = format.bytes;
    require(bytes);
    luaL_checkstack(lua, 2, "too many results");
    if (format.kind == 'c' && bytes == 0)
      require(bytes = pop_field_size(lua, lua_gettop(lua) - given));
    if (format.kind == 's') {
      bytes = std::min(packed.find('\0', offset), packed.size()) - offset;
      charge(bytes * price::byte);
      if (offset + bytes == packed.size())
        luaL_error(lua, "unfinished string in data");
    }
    if (format.kind == 'c' || format.kind == 's')
      push_text(lua, packed.substr(offset, bytes));
    else if (format.kind != 'x')
      lua_pushnumber(lua, number_in(packed.substr(offset, bytes), format));
    offset += bytes + (format.kind == 's');
  }
  lua_pushinteger(lua, static_cast<lua_Integer>(offset + 1));
  return lua_gettop(lua) - given;
}

int record_size(lua_State* lua) {
  size_t size = 0;
  for (record_format format{lua}; format.next(); size += format.padding_at(size) + format.bytes)
    if (format.bytes == 0 && !format.is_integer())
      luaL_argerror(lua, 1, format.kind == 's' ? "option 's' has no fixed size" : "option 'c0' has no fixed size");
  lua_pushinteger(lua, static_cast<lua_Integer>(size));
  return 1;
}

} // namespace

void add_structs(lua_State* lua) {
  static constexpr luaL_Reg functions[] = {
    {"pack", pack_record}, {"size", record_size}, {"unpack", unpack_record}, {nullptr, nullptr}};
  luaL_register(lua, nullptr, functions);
}

} // namespace synod::redis::scripts
