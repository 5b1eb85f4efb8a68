// The secret that keeps clients from choosing keys with equal hashes.
#pragma once

#include <cstdint>

namespace synod {

/// 128 random bits for a keyed hash function such as SipHash. They are part of the replicated state, and no client may see them.
struct hash_key {
  /// The first version of the rules under which a cluster can have a key.
  static constexpr uint16_t first_rules = 2;
  /// From these rules on, the key also makes the random numbers of a typed state machine unpredictable.
  static constexpr uint16_t first_rules_for_random = 3;

  uint64_t low = 0;
  uint64_t high = 0;

  bool is_set() const { return (low | high) != 0; }
  bool operator==(const hash_key&) const = default;

  /// \cond
  /// `random` returns 64 random bits.
  static hash_key draw(const auto& random) { return {random(), random()}; }
  /// Both functions take any schema with the fields `hashKeyLow` and `hashKeyHigh`.
  static hash_key of(auto reader) { return {reader.getHashKeyLow(), reader.getHashKeyHigh()}; }
  void write(auto builder) const {
    builder.setHashKeyLow(low);
    builder.setHashKeyHigh(high);
  }
  /// \endcond
};

} // namespace synod
