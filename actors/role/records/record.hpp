// The on-disk record format of acceptor logs and snapshots.
#pragma once

#include "synod/actors/role/disk.hpp"
#include "synod/messages/ballot.hpp"
#include "synod/messages/message.hpp"

#include <cstdint>
#include <optional>
#include <span>

namespace synod {

enum class record_kind : uint32_t {
  segment_start = 1, ///< schema::SegmentStart, written and read by the log itself
  pvalue = 2,        ///< schema::Pvalue, accepted
  promise = 3,       ///< schema::Promise
  truncation = 4,    ///< schema::Truncation; records a log truncation
  // The records of a snapshot, in this order:
  snapshot_head = 5,          ///< schema::SnapshotHead
  snapshot_sessions = 6,      ///< schema::SnapshotSessions, any number of them
  snapshot_chunk = 7,         ///< schema::SnapshotState, any number of them
  snapshot_end = 8,           ///< schema::SnapshotEnd
  snapshot_notifications = 9, ///< schema::SnapshotNotifications, any number of them, before the chunks
};

/// Returns the schema of the record's content, or null if `kind` is unknown.
const capnp::StructSchema* schema_of(record_kind kind);

/// The number of a record in its log or snapshot, from 1, no gaps.
using record_number = uint64_t;

/// Summarizes an acceptor's log up to some record. No field ever decreases.
struct log_state {
  ballot promised;
  slot_number highest = 0;    ///< the highest accepted or truncated slot
  slot_number first_kept = 1; ///< lower slots were truncated

  /// Includes the next record.
  void apply(record_kind kind, const block_ptr& content);
  bool operator==(const log_state&) const = default;
};

/// A record on disk, little-endian, at an offset that is a multiple of 8:
///
/// | bytes | content |
/// |---|---|
/// | 8 | XXH3 (64 bits) over the content, seeded with the XXH3 of the rest of this header, xor the log's or snapshot's token |
/// | 8 | sequence: the record's number in the log, from 1, no gaps |
/// | 8 | durable: every record up to this sequence was durable when this one was written; 0 in a snapshot |
/// | 4 | size of the content in words of 8 bytes |
/// | 4 | kind (`record_kind`) |
/// | 32 | the `log_state` of all earlier records, which therefore survives their release or damage; unused in a snapshot |
/// | 8 n | content: one Cap'n Proto message, single segment, with its header word |
struct record_header {
  uint64_t checksum;
  record_number sequence;
  record_number durable;
  uint32_t words;
  record_kind kind;
  log_state before{};
};

constexpr size_t record_header_bytes = 64;
static_assert(sizeof(record_header) == record_header_bytes);

/// The maximum size of a record's content.
constexpr size_t record_limit_bytes = message_limit_bytes;

/// The position of a record in a log.
struct record_position {
  uint64_t segment = 0; ///< segment number
  uint64_t offset = 0;
  uint64_t bytes = 0; ///< of header and content

  bool operator==(const record_position&) const = default;
};

inline size_t record_bytes(const block_ptr& content) {
  return record_header_bytes + content->size_bytes();
}

/// A random number for each log or snapshot, mixed into its checksums. Clients do not know it, so bytes in a client's value
/// cannot pass as a record. The record that stores the token is checksummed without it, and is valid only at the start of a file.
using log_token = uint64_t;

/// Returns the header for a record with this content, including the checksum.
record_header header_of(record_number sequence, record_number durable, record_kind kind, const block_ptr& content,
                        log_token token, const log_state& before = {});

/// A record with a valid checksum. `content` points into the buffer that was parsed.
struct record_view {
  record_number sequence;
  record_number durable;
  record_kind kind;
  std::span<const uint64_t> content;
  log_state before;

  size_t bytes() const { return record_header_bytes + content.size_bytes(); }
};

/// Returns the record at the start of `bytes`, or `nullopt` if it is incomplete or damaged. `bytes` must be aligned to 8.
std::optional<record_view> record_in(std::span<const std::byte> bytes, log_token token);

/// Returns a record's content, or an error if it is unreadable or damaged. Blocks.
caf::expected<block_ptr> read_record(const disk::file& from, const std::filesystem::path& path, const record_position& where,
                                     log_token token);

} // namespace synod
