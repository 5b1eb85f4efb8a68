#include "synod/apps/sqlite/page_checksum.hpp"

#include <xxhash.h>

#include <bit>
#include <cstddef>
#include <cstring>

namespace synod::sqlite {

namespace {

static_assert(std::endian::native == std::endian::little, "the byte order of a trailer, and of the WAL's checksums");

struct trailer {
  uint64_t number;
  uint64_t hash;
  std::array<uint32_t, 2> padding;
};
static_assert(sizeof(trailer) == trailer_bytes);

constexpr size_t trailer_offset = page_bytes - trailer_bytes, hashed_bytes = trailer_offset + offsetof(trailer, hash);

trailer trailer_of(const uint8_t* content) {
  trailer found{};
  std::memcpy(&found, content + trailer_offset, sizeof found);
  return found;
}

/// Returns what a trailer adds to the checksum of its WAL frame, which is linear in the 32-bit words of the frame.
std::array<uint32_t, 2> wal_sum(const trailer& of) {
  auto words = std::bit_cast<std::array<uint32_t, trailer_bytes / 4>>(of);
  uint32_t first = 0, second = 0;
  for (size_t i = 0; i < words.size(); i += 2) {
    first += words[i] + second;
    second += words[i + 1] + first;
  }
  return {first, second};
}

} // namespace

bool announces_checksums(const uint8_t* header) {
  constexpr int reserved_bytes_field = 20;
  return header[reserved_bytes_field] != 0;
}

page_seal seal(page& content, uint32_t number) {
  auto wanted = wal_sum(trailer_of(content.data()));
  trailer made{number, 0, {}};
  std::memcpy(&content[trailer_offset], &made.number, sizeof made.number);
  made.hash = XXH3_64bits(content.data(), hashed_bytes);
  auto unpadded = wal_sum(made);
  made.padding[0] = wanted[0] - unpadded[0];
  made.padding[1] = wanted[1] - unpadded[1] - made.padding[0];
  std::memcpy(&content[trailer_offset], &made, sizeof made);
  return {number, made.hash};
}

std::optional<page_seal> seal_of(std::span<const uint8_t, page_bytes> content) {
  auto found = trailer_of(content.data());
  if (found.hash != XXH3_64bits(content.data(), hashed_bytes))
    return std::nullopt;
  return page_seal{static_cast<uint32_t>(found.number), found.hash};
}

uint32_t wal_layout::field(const uint8_t* header, int index) {
  uint32_t value = 0;
  std::memcpy(&value, header + sizeof value * index, sizeof value);
  return std::byteswap(value);
}

} // namespace synod::sqlite
