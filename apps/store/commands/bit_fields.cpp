// BITFIELD, which treats a string as integers of any width.
#include "synod/apps/store/commands/replies.hpp"
#include "synod/apps/store/commands/strings.hpp"
#include "synod/apps/store/commands/table.hpp"

#include <algorithm>

namespace synod::redis {

namespace {

__extension__ using wide_integer = __int128; // holds the sum of two 64-bit integers

struct bit_field {
  enum class action { get, set, increment };
  enum class overflow { wrap, saturate, fail };

  action what;
  overflow on_overflow;
  bool is_signed = false;
  size_t bits = 0;
  size_t offset = 0;
  int64_t operand = 0;

  /// Returns the value of the lowest bits of `number`.
  int64_t wrap(wide_integer number) const {
    auto high = static_cast<uint64_t>(number) << (64 - bits);
    return is_signed ? static_cast<int64_t>(high) >> (64 - bits) : static_cast<int64_t>(high >> (64 - bits));
  }

  int64_t read(std::string_view bytes) const {
    uint64_t number = 0;
    for (size_t i = 0; i < bits; ++i)
      number = number << 1 | uint64_t{bit_at(bytes, offset + i)};
    return wrap(number);
  }

  /// Returns the value to store, or `nullopt` if the operation fails.
  std::optional<int64_t> next_value(int64_t old) const {
    wide_integer exact = what == action::increment ? wide_integer{old} + operand
                         : is_signed               ? wide_integer{operand}
                                                   : wide_integer{static_cast<uint64_t>(operand)};
    if (wrap(exact) == exact || on_overflow == overflow::wrap)
      return wrap(exact);
    auto max = static_cast<int64_t>((uint64_t{1} << (bits - is_signed)) - 1);
    return on_overflow == overflow::fail ? std::nullopt : std::optional{exact > 0 ? max : is_signed ? -max - 1 : 0};
  }
};

bit_field::overflow overflow_in(std::string_view word) {
  using enum bit_field::overflow;
  if (!is(word, "wrap") && !is(word, "sat") && !is(word, "fail"))
    refuse("ERR Invalid OVERFLOW type specified");
  return is(word, "wrap") ? wrap : is(word, "sat") ? saturate : fail;
}

std::vector<bit_field> parse_bit_fields(const machine& m, arguments rest) {
  using enum bit_field::action;
  constexpr const char* bad_type =
    "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.";
  std::vector<bit_field> fields;
  for (auto on_overflow = bit_field::overflow::wrap; !rest.empty();) {
    size_t words = is(rest[0], "overflow") ? 2 : is(rest[0], "get") ? 3 : 4;
    if (rest.size() < words)
      refuse(errors::syntax);
    if (words == 2) {
      on_overflow = overflow_in(rest[1]);
    } else {
      bit_field field{words == 3                         ? get
                      : choice(rest[0], "set", "incrby") ? set
                                                         : increment,
                      on_overflow, rest[1].starts_with('i')};
      field.bits = field.is_signed || rest[1].starts_with('u') ? count_in(rest[1].substr(1), 1, bad_type) : SIZE_MAX;
      if (field.bits > size_t{63} + field.is_signed)
        refuse(bad_type);
      field.offset = bit_offset_in(m, rest[2], field.bits);
      field.operand = words == 4 ? integer_in(rest[3]) : 0;
      fields.push_back(field);
    }
    rest = rest.subspan(words);
  }
  return fields;
}

/// Returns the size that the string needs for the writes, or 0 if there are none.
size_t written_bytes(const std::vector<bit_field>& fields) {
  size_t size = 0;
  for (auto& field : fields)
    size = std::max(size, field.what == bit_field::action::get ? 0 : (field.offset + field.bits + 7) / 8);
  return size;
}

void bitfield_ro(const machine& m, arguments args, reply result) {
  auto fields = parse_bit_fields(m, args.subspan(2));
  if (written_bytes(fields) > 0)
    refuse("ERR BITFIELD_RO only supports the GET subcommand");
  auto bytes = string_at(m, args[1]);
  array_writer out{result, fields.size()};
  for (auto& field : fields)
    out.next().integer(field.read(bytes));
}

void bitfield(machine& m, arguments args, reply result) {
  auto fields = parse_bit_fields(m, args.subspan(2));
  if (written_bytes(fields) == 0)
    return bitfield_ro(m, args, result);
  auto has_changed = written_bytes(fields) > string_at(m, args[1]).size();
  auto bytes = grow_string(m, args[1], written_bytes(fields), written_bytes(fields));
  array_writer out{result, fields.size()};
  for (auto& field : fields) {
    auto old = field.read({bytes.data(), bytes.size()});
    auto next = field.what == bit_field::action::get ? old : field.next_value(old);
    if (next)
      out.next().integer(field.what == bit_field::action::increment ? *next : old);
    else
      out.next().nil();
    if (!next || next == old)
      continue;
    bytes = m.data().grow(args[1], field.offset / 8, (field.offset + field.bits + 7) / 8);
    for (size_t i = 0; i < field.bits; ++i)
      set_bit(bytes, field.offset + i, (static_cast<uint64_t>(*next) >> (field.bits - 1 - i) & 1) != 0);
    has_changed = true;
  }
  if (has_changed)
    m.notify(change_class::string, "setbit", args[1]);
}

} // namespace

std::span<const command> bit_field_commands() {
  using namespace row;
  static constexpr command table[] = {
    adds("bitfield", -2, bitfield),
    reads("bitfield_ro", -2, bitfield_ro),
  };
  return table;
}

} // namespace synod::redis
