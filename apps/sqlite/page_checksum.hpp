// The checksum at the end of each page of a database.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>

namespace synod::sqlite {

/// Release 1.1 would change pages without their checksums, so files have them from these rules on.
constexpr uint16_t first_rules_with_checksums = 3;

constexpr int page_bytes = 4096;
/// The *trailer* is the space that SQLite reserves in each page and never uses, so any program can read the file. It has the
/// page's number, the XXH3 hash of all earlier bytes, and 8 bytes of padding. A file without checksums reserves 0 bytes, and no
/// single flipped bit turns 24 into that.
constexpr int trailer_bytes = 24;

using page = std::array<uint8_t, page_bytes>;

/// Returns whether a database that starts with these 100 bytes has checksums.
bool announces_checksums(const uint8_t* header);

/// The contents of a trailer.
struct page_seal {
  uint32_t number = 0; ///< from 1
  uint64_t hash = 0;

  bool operator==(const page_seal&) const = default;
};

/// Writes the trailer. SQLite has already computed the checksum of a WAL frame when it passes the page to the VFS. The padding
/// therefore gets the value that keeps that checksum valid.
page_seal seal(page& content, uint32_t number);
/// Returns the trailer, or `nullopt` if it does not match the page.
std::optional<page_seal> seal_of(std::span<const uint8_t, page_bytes> content);

/// The parts of a WAL, as SQLite documents them.
namespace wal_layout {

constexpr int header_bytes = 32, frame_header_bytes = 24, frame_bytes = frame_header_bytes + page_bytes;

/// Returns a big-endian field of a header. The first one of a frame is the number of its page.
uint32_t field(const uint8_t* header, int index);

} // namespace wal_layout

} // namespace synod::sqlite
