// The hash tables that hold the entries of a database.
#pragma once

#include "synod/apps/store/collections/index_set.hpp"
#include "synod/apps/store/state/entry.hpp"
#include "synod/messages/hash_key.hpp"

#include <absl/container/flat_hash_set.h>

#include <array>

namespace synod::redis {

/// A lookup key that equals no entry. Looking it up prefetches the entries that may have this hash.
struct prefetch_key {
  size_t hash;
};

/// A lookup key that equals no entry. Looking it up sets `lowest` to the entry with this hash and deadline whose key is lowest.
struct expiring_key {
  size_t hash;
  int64_t deadline_ms;
  const hash_key& secret;
  const entry*& lowest;
};

/// A lookup key whose hash is known.
struct hashed_key {
  size_t hash;
  std::string_view key;
};

/// A hash has 40 bits, which keeps the `deadline_index` small. The upper 14 select the shard.
///
/// The function is SipHash-1-3 with the cluster's key. A cluster without a key uses XXH3, as release 1.0 does. Anyone can compute
/// keys with equal XXH3, even without knowing a seed.
struct key_hash {
  static constexpr size_t bytes = 5;
  static constexpr size_t bits_in_shard = 26;
  static constexpr hash_key no_key{};

  const hash_key* secret = &no_key; ///< a copy would make each of the many tables larger

  using is_transparent = void;
  size_t operator()(const expiring_key& key) const { return key.hash; }
  size_t operator()(const hashed_key& key) const { return key.hash; }
  size_t operator()(prefetch_key key) const { return key.hash; }
  size_t operator()(std::string_view key) const;
  size_t operator()(const entry_ptr& stored) const { return operator()(stored->key()); }
};

struct same_key {
  using is_transparent = void;
  bool operator()(const entry_ptr& a, const entry_ptr& b) const { return a->key() == b->key(); }
  bool operator()(const entry_ptr& a, std::string_view b) const { return a->key() == b; }
  bool operator()(const entry_ptr& a, const hashed_key& b) const { return a->key() == b.key; }
  bool operator()(const entry_ptr& stored, prefetch_key) const;
  bool operator()(const entry_ptr& stored, const expiring_key& wanted) const;
};

/// Shards are small, so rehashing one causes no long pause. The order of entries differs between hosts and between runs.
using shard = absl::flat_hash_set<entry_ptr, key_hash, same_key>;
constexpr size_t shard_count = 16384;

/// The tables of a database, with an index that lets a command skip the empty ones.
struct shards {
  /// Call it after inserting into a table, or removing from it.
  void update(size_t index) { occupied.set(index, !tables[index].empty()); }

  std::array<shard, shard_count> tables;
  index_set<shard_count> occupied;
};

} // namespace synod::redis
