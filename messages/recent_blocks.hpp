// Blocks that a connection has carried recently.
#pragma once

#include "synod/messages/message.hpp"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

namespace synod {

/// Lets a connection carry each pvalue once. A host gets every pvalue twice: with the p2a for its acceptor, and with the decision
/// for its replica. The second time a number is sent in its place, and both roles share one block in memory. Without this class
/// SETs of 16 KiB need 1.7 times the bandwidth between hosts.
///
/// Both ends have an object for each direction, and keep the same blocks, because they add them in the order of the stream.
///
/// Bounds: the last `max_blocks` blocks, with `max_bytes` in total. A block above `max_block_bytes` is always sent in full.
class recent_blocks {
public:
  static constexpr size_t max_blocks = 256;
  static constexpr size_t max_bytes = 4u << 20;
  static constexpr size_t max_block_bytes = 2u << 20;

  void add(uint64_t number, block_ptr content);
  /// Returns the number of the block, compared by address, or `nullopt` if it is not kept.
  std::optional<uint64_t> number_of(const block& content) const;
  /// Returns the block, or null if it is not kept.
  block_ptr at(uint64_t number) const;
  uint64_t next_number() const { return blocks_.empty() ? 1 : blocks_.front().first + 1; }

private:
  std::deque<std::pair<uint64_t, block_ptr>> blocks_; // newest first
  size_t bytes_ = 0;
};

/// A scope guard that makes serialization on this thread use a connection's `recent_blocks`. When sending, only `pvalue` is
/// deduplicated; it may be null.
class block_transfer {
public:
  explicit block_transfer(recent_blocks& received) : blocks_{received} { current = this; }
  block_transfer(recent_blocks& sent, block_ptr pvalue);
  ~block_transfer() { current = nullptr; }
  block_transfer(const block_transfer&) = delete;
  block_transfer& operator=(const block_transfer&) = delete;

private:
  friend caf::error save_words(caf::serializer& sink, std::span<const uint64_t> words);
  friend caf::error load_words(caf::deserializer& source, const capnp::StructSchema& schema, block_ptr& content);

  static thread_local block_transfer* current;

  recent_blocks& blocks_;
  block_ptr pvalue_; // to be saved
};

} // namespace synod
