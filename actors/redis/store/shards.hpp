// The hash tables that hold the entries of a database.
#pragma once

#include "synod/actors/redis/store/entry.hpp"

#include <absl/container/flat_hash_set.h>

#include <array>

namespace synod::redis {

/// A lookup key that equals no entry. Looking it up prefetches the entries that may have this hash.
struct prefetch_key {
  size_t hash;
};

struct key_hash {
  using is_transparent = void;
  size_t operator()(prefetch_key key) const { return key.hash; }
  size_t operator()(std::string_view key) const;
  size_t operator()(const entry_ptr& stored) const { return operator()(stored->key()); }
};

struct same_key {
  using is_transparent = void;
  bool operator()(const entry_ptr& a, const entry_ptr& b) const { return a->key() == b->key(); }
  bool operator()(const entry_ptr& a, std::string_view b) const { return a->key() == b; }
  bool operator()(const entry_ptr& stored, prefetch_key) const;
};

/// Shards are small, so rehashing one causes no long pause. The order of entries differs between hosts and between runs.
using shard = absl::flat_hash_set<entry_ptr, key_hash, same_key>;
constexpr size_t shard_count = 16384;
using shards = std::array<shard, shard_count>;

} // namespace synod::redis
