// Commands on the bits of strings.
#include "synod/apps/store/commands/replies.hpp"
#include "synod/apps/store/commands/strings.hpp"
#include "synod/apps/store/commands/table.hpp"

#include <algorithm>
#include <bit>
#include <cstring>

namespace synod::redis {

namespace {

using block [[gnu::vector_size(16)]] = uint64_t;

block block_at(const char* bytes) {
  block found{};
  std::memcpy(&found, bytes, sizeof found);
  return found;
}

void getbit(const machine& m, arguments args, reply result) {
  auto offset = bit_offset_in(m, args[2]);
  result.integer(bit_at(string_at(m, args[1]), offset));
}

void setbit(machine& m, arguments args, reply result) {
  constexpr const char* not_a_bit = "ERR bit is not an integer or out of range";
  auto offset = bit_offset_in(m, args[2]);
  auto value = count_in(args[3], 0, not_a_bit);
  if (value > 1)
    refuse(not_a_bit);
  auto before = string_at(m, args[1]);
  auto old = bit_at(before, offset);
  if (offset / 8 >= before.size() || old != (value == 1)) {
    set_bit(grow_string(m, args[1], offset / 8, offset / 8 + 1), offset, value == 1);
    m.notify(change_class::string, "setbit", args[1]);
  }
  result.integer(old);
}

/// Returns the offsets of the bits in a range of bytes or bits. Unlike in a list, an end before the start of the string counts as
/// its first unit.
rank_range bit_range(int64_t first, int64_t last, bool is_in_bits, size_t bytes) {
  size_t unit = is_in_bits ? 1 : 8;
  auto length = bytes * 8 / unit;
  auto units = index_range(first, std::max(last, -static_cast<int64_t>(length)), length);
  return {units.first * unit, units.last * unit};
}

/// Pays for reading these bits, which takes far less time than its price.
void pay_for_search(const machine& m, size_t bits) {
  constexpr size_t bytes_per_unit = 16;
  m.budget().prepay(bits / 8, cost::byte);
  m.budget().count(bits / 8 / bytes_per_unit);
}

/// Adds up the bits within each byte, which is faster than `std::popcount` unless the compiler may assume a recent CPU.
size_t count_ones(std::string_view bytes) {
  constexpr size_t blocks_per_sum = 31; // A byte then counts at most 248 bits.
  size_t count = 0;
  while (bytes.size() >= sizeof(block)) {
    block sums{};
    for (auto left = std::min(blocks_per_sum, bytes.size() / sizeof(block)); left > 0;
         --left, bytes.remove_prefix(sizeof(block))) {
      auto bits = block_at(bytes.data());
      bits -= bits >> 1 & 0x5555'5555'5555'5555;
      bits = (bits & 0x3333'3333'3333'3333) + (bits >> 2 & 0x3333'3333'3333'3333);
      sums += (bits + (bits >> 4)) & 0x0f0f'0f0f'0f0f'0f0f;
    }
    sums = (sums & 0x00ff'00ff'00ff'00ff) + (sums >> 8 & 0x00ff'00ff'00ff'00ff);
    count += (sums[0] + sums[1]) * 0x0001'0001'0001'0001 >> 48;
  }
  for (auto rest : bytes)
    count += std::popcount(static_cast<uint8_t>(rest));
  return count;
}

void bitcount(const machine& m, arguments args, reply result) {
  auto* stored = m.find(args[1], value_type::string);
  if (!stored)
    return result.integer(0);
  if (args.size() == 3 || args.size() > 5)
    refuse(errors::syntax);
  auto first = args.size() > 2 ? integer_in(args[2]) : 0, last = args.size() > 2 ? integer_in(args[3]) : -1;
  if (first < 0 && first > last)
    return result.integer(0);
  auto bytes = stored->value();
  auto [offset, end] = bit_range(first, last, args.size() == 5 && choice(args[4], "bit", "byte"), bytes.size());
  pay_for_search(m, end - offset);
  size_t count = 0;
  for (; offset < end && offset % 8 != 0; ++offset)
    count += bit_at(bytes, offset);
  for (; offset < end && end % 8 != 0; --end)
    count += bit_at(bytes, end - 1);
  write_count(count + (offset < end ? count_ones(bytes.substr(offset / 8, (end - offset) / 8)) : 0), result);
}

/// Returns how many bytes at the start equal `Byte`. Unlike `find_first_not_of`, this uses the vector instructions of `memcmp`.
template <char Byte>
size_t run_length(std::string_view bytes) {
  static constexpr auto run = [] {
    std::array<char, 4096> all{};
    all.fill(Byte);
    return all;
  }();
  size_t length = 0;
  auto skip_blocks = [&]<size_t Size> {
    while (bytes.size() - length >= Size && std::memcmp(bytes.data() + length, run.data(), Size) == 0)
      length += Size;
  };
  skip_blocks.template operator()<run.size()>();
  skip_blocks.template operator()<128>();
  skip_blocks.template operator()<8>();
  skip_blocks.template operator()<1>();
  return length;
}

void bitpos(const machine& m, arguments args, reply result) {
  auto wanted = integer_in(args[2]);
  if (wanted != 0 && wanted != 1)
    refuse("ERR The bit argument must be 1 or 0.");
  auto* stored = m.find(args[1], value_type::string);
  if (!stored)
    return result.integer(-wanted);
  if (args.size() > 6)
    refuse(errors::syntax);
  auto first = args.size() > 3 ? integer_in(args[3]) : 0;
  auto is_in_bits = args.size() == 6 && choice(args[5], "bit", "byte"), has_end = args.size() > 4;
  auto bytes = stored->value();
  auto [start, end] = bit_range(first, has_end ? integer_in(args[4]) : -1, is_in_bits, bytes.size());
  pay_for_search(m, end - start);
  for (auto offset = start; offset < end; ++offset) {
    if (offset % 8 == 0) {
      auto whole = bytes.substr(offset / 8, (end - offset) / 8);
      offset += 8 * (wanted == 1 ? run_length<'\0'>(whole) : run_length<'\xff'>(whole));
    }
    if (offset < end && bit_at(bytes, offset) == (wanted == 1))
      return write_count(offset, result);
  }
  if (wanted == 0 && !has_end && start < end) // Zeros follow the string.
    write_count(end, result);
  else
    result.integer(-1);
}

void combine(char* into, std::string_view operand, auto operation) {
  for (; operand.size() >= sizeof(block); operand.remove_prefix(sizeof(block)), into += sizeof(block)) {
    const block combined = operation(block_at(into), block_at(operand.data()));
    std::memcpy(into, &combined, sizeof combined);
  }
  std::transform(operand.begin(), operand.end(), into, into, operation);
}

void bitop(machine& m, arguments args, reply result) {
  auto is_and = is(args[1], "and"), is_or = is(args[1], "or"), is_not = is(args[1], "not");
  if (!is_and && !is_or && !is_not && !is(args[1], "xor"))
    refuse(errors::syntax);
  if (is_not && args.size() != 4)
    refuse("ERR BITOP NOT must be called with a single source key.");
  size_t size = 0;
  for (auto key : args.subspan(3))
    size = std::max(size, string_at(m, key).size());
  m.budget().spend((args.size() - 2) * size, cost::byte);
  auto made = entry::make(args[2], size, 0);
  const std::span combined{made->resize(size), size};
  auto first = is_not ? "" : string_at(m, args[3]);
  std::fill(std::ranges::copy(first, combined.begin()).out, combined.end(), is_not ? '\xff' : '\0');
  for (auto key : args.subspan(is_not ? 3 : 4)) {
    auto operand = string_at(m, key);
    if (is_and) {
      combine(combined.data(), operand, std::bit_and{});
      std::ranges::fill(combined.subspan(operand.size()), '\0');
    } else if (is_or) {
      combine(combined.data(), operand, std::bit_or{});
    } else {
      combine(combined.data(), operand, std::bit_xor{});
    }
  }
  if (size > 0) {
    m.data().put(std::move(made));
    m.notify(change_class::string, "set", args[2]);
  } else if (m.data().erase(args[2])) {
    m.notify(change_class::generic, "del", args[2]);
  }
  write_count(size, result);
}

} // namespace

size_t bit_offset_in(const machine& m, std::string_view argument, size_t field_bits) {
  constexpr const char* error = "ERR bit offset is not an integer or out of range";
  auto counts_fields = field_bits > 0 && argument.starts_with('#');
  auto offset = count_in(argument.substr(counts_fields), 0, error);
  if (__builtin_mul_overflow(offset, counts_fields ? field_bits : 1, &offset) || offset > UINT32_MAX) // as in Redis
    refuse(error);
  if (offset / 8 >= m.bounds().max_value_bytes())
    refuse_at_limit(error + std::string{" (proto-max-bulk-len)"});
  return offset;
}

std::span<const command> bit_commands() {
  using namespace row;
  static constexpr command table[] = {
    reads("getbit", 3, getbit),  adds("setbit", 4, setbit),         reads("bitcount", -2, bitcount),
    reads("bitpos", -3, bitpos), adds("bitop", -4, bitop, {2, -1}),
  };
  return table;
}

} // namespace synod::redis
