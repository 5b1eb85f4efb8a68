// Packs numbers and texts into the keys and values of tree items.
#pragma once

#include "synod/messages/varint.hpp"

#include <bit>
#include <cstdint>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>

namespace synod::redis {

/// Appends to a string.
struct packer {
  std::string bytes{};

  /// Appends all bytes of an integer, the highest first. Unsigned numbers are then ordered like their bytes.
  template <class Integer>
  packer& number(Integer value) {
    char digits[sizeof value];
    auto bits = static_cast<std::make_unsigned_t<Integer>>(value);
    for (size_t i = 0; i < sizeof value; ++i)
      digits[i] = static_cast<char>(bits >> 8 * (sizeof value - 1 - i));
    return raw({digits, sizeof digits});
  }
  /// Appends 1 to 9 bytes, which are ordered like the numbers. The first four bits count the further bytes.
  packer& ordered(uint64_t value) {
    auto further = static_cast<unsigned>(std::bit_width(value) + 3) / 8;
    char digits[1 + sizeof value];
    for (auto i = further; i > 0; --i, value >>= 8)
      digits[i] = static_cast<char>(value);
    digits[0] = static_cast<char>(further << 4 | value);
    return raw({digits, 1 + further});
  }
  packer& varint(uint64_t value) {
    char digits[max_varint_bytes];
    return raw({digits, write_varint(digits, value)});
  }
  /// Appends the size and the bytes, so that no packed text is a prefix of another one.
  packer& text(std::string_view value) { return varint(value.size()).raw(value); }
  packer& raw(std::string_view value) {
    bytes += value;
    return *this;
  }
};

/// Reads what a `packer` has written. Throws `std::out_of_range` if bytes are missing.
struct unpacker {
  std::string_view rest;

  template <class Integer>
  Integer number() {
    uint64_t bits = 0;
    auto digits = raw(sizeof(Integer));
#pragma GCC unroll 8
    for (size_t i = 0; i < sizeof(Integer); ++i)
      bits = bits << 8 | static_cast<uint8_t>(digits[i]);
    return static_cast<Integer>(bits);
  }
  uint64_t ordered() {
    auto first = number<uint8_t>();
    uint64_t value = first & 15;
    for (auto digit : raw(first >> 4))
      value = value << 8 | static_cast<uint8_t>(digit);
    return value;
  }
  uint64_t varint() {
    uint64_t value = 0;
    const char *from = rest.data(), *end = from + rest.size();
    if (!read_varint(from, end, value))
      fail("a packed number is incomplete or too long");
    rest = {from, end};
    return value;
  }
  std::string_view text() { return raw(varint()); }
  std::string_view raw(size_t size) {
    if (size > rest.size())
      fail("packed bytes are missing");
    auto taken = rest.substr(0, size);
    rest.remove_prefix(size);
    return taken;
  }

private:
  [[noreturn, gnu::cold]] static void fail(const char* why) { throw std::out_of_range{why}; }
};

} // namespace synod::redis
