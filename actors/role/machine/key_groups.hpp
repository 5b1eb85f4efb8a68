// The map from keys to groups.
#pragma once

#include <string_view>

namespace synod {

inline constexpr unsigned hash_slot_count = 16384;

/// Returns the hash slot of Redis Cluster: the CRC16 of the key, modulo 16,384. If the first `{` of the key is followed by some
/// bytes and then `}`, only those bytes count. The keys "{anna}.orders" and "anna" therefore have the same hash slot.
unsigned hash_slot(std::string_view key);

/// Returns the group of a key among `count` groups, from 0: `hash_slot(key) * count / 16384`. The result never changes between
/// releases, so a state machine may call this function.
unsigned group_of_key(std::string_view key, unsigned count);

/// One group of a cluster file. A cluster without groups is group 0 of 1.
struct key_group {
  unsigned number = 0;
  unsigned count = 1;

  /// Returns whether the key belongs to this group. After a split, the state also has keys that do not.
  bool owns(std::string_view key) const { return group_of_key(key, count) == number; }
};

} // namespace synod
