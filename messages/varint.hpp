// Unsigned numbers of variable size (LEB128): seven bits in each byte, the lowest first. All bytes but the last have bit 7 set.
#pragma once

#include <cstddef>
#include <cstdint>

namespace synod {

constexpr size_t max_varint_bytes = 10;

/// Returns how many bytes `write_varint` writes.
inline size_t varint_bytes(uint64_t number) {
  size_t bytes = 1;
  for (; number >= 0x80; number >>= 7)
    ++bytes;
  return bytes;
}

/// Writes a number through an output iterator, and returns the iterator after it.
template <class Output>
Output write_varint(Output to, uint64_t number) {
  for (; number >= 0x80; number >>= 7)
    *to++ = static_cast<char>(number | 0x80);
  *to++ = static_cast<char>(number);
  return to;
}

/// Reads a number, and advances `from`. Returns false if the number continues at `end`, or has more than 64 bits.
template <class Byte>
inline bool read_varint(const Byte*& from, const Byte* end, uint64_t& number) {
  if (from == end)
    return false;
  number = static_cast<uint8_t>(*from++);
  if (number < 0x80) [[likely]]
    return true;
  number &= 0x7f;
  for (unsigned shift = 7; from != end; shift += 7) {
    uint64_t byte = static_cast<uint8_t>(*from++);
    if (shift == 63 && byte > 1)
      return false;
    number |= (byte & 0x7f) << shift;
    if (byte < 0x80)
      return true;
  }
  return false;
}

} // namespace synod
