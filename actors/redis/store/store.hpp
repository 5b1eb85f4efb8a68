// The data of the key-value state machine.
#pragma once

#include "synod/actors/redis/store/entry.hpp"

#include <absl/container/flat_hash_set.h>

#include <array>
#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

namespace synod::key_value {

/// Keys and values with expiry in log time. A key counts as absent once its deadline has passed, even before it is removed.
///
/// Keys are assigned to shards by a hash that is the same on every host. A SCAN can therefore continue on another replica and
/// still return every key that existed throughout.
///
/// `bytes` depends only on the keys and values, so it is the same on every replica. It excludes the unused capacity of entries,
/// which is at most a quarter of their size plus 64 bytes.
class store {
public:
  static constexpr size_t shard_count = 16384;
  static constexpr size_t expiries_per_batch = 10000;

  /// A lookup key that equals no entry. Looking it up prefetches the entries that may have this hash.
  struct prefetch_key {
    size_t hash;
  };
  struct hash {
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
  using shard = absl::flat_hash_set<entry_ptr, hash, same_key>;
  using shards = std::array<shard, shard_count>;

  /// Is notified before an entry is changed or removed. Snapshots use this for copy-on-write.
  class watcher {
  public:
    virtual void before_change(size_t shard_index, const entry& stored) = 0;
    /// Called before all entries are removed. The watcher may move them out of `all`.
    virtual void before_clear(shards& all) = 0;

  protected:
    ~watcher() = default;
  };
  /// Sets the watcher, or removes it if null. The watcher must stay alive until it is removed.
  void watch(watcher* observer) { watcher_ = observer; }

  /// Advances log time and removes up to `expiries_per_batch` expired keys.
  void advance(int64_t now);
  int64_t now() const { return now_; }
  std::optional<int64_t> next_deadline() const;

  static constexpr size_t max_prefetched = 16;
  /// Loads the memory that lookups of the first `max_prefetched` keys will read into the processor's cache.
  void prefetch(std::span<const std::string_view> keys) const;
  /// Returns the entry, or null if the key is absent or expired. The pointer is valid until the store changes.
  const entry* find(std::string_view key) const;
  /// Pads the value of an existing key with zeros to `size`, which must not be less than its current size. Returns the value for
  /// changing in place.
  char* grow(std::string_view key, size_t size);

  void put(std::string_view key, std::string_view value, int64_t expires);
  bool erase(std::string_view key);
  void set_expiry(std::string_view key, int64_t expires);
  void clear();

  // Statistics since this object was created. They differ between replicas, so no reply may depend on them.
  struct lookup_counts {
    uint64_t hits = 0;
    uint64_t misses = 0;
  };
  lookup_counts lookups() const { return lookups_; }
  uint64_t expired_keys() const { return expired_keys_; }

  size_t size() const { return size_; }
  size_t bytes() const { return bytes_; }
  size_t expiring() const { return deadlines_.size(); }
  /// Returns the mean time to live of a sample of the keys with a deadline, in milliseconds.
  int64_t mean_time_left() const;

  /// Returns a number that changes whenever the key may have changed, even if it was created and deleted again. Used by WATCH.
  uint64_t version(std::string_view key) const;
  /// Returns the version of the absent keys of each shard.
  const std::array<uint64_t, shard_count>& removals() const { return removals_; }

  bool expired(const entry& stored) const { return stored.may_expire() && stored.expires() <= now_; }
  const shard& at(size_t index) const { return shards_[index]; }
  /// Returns a shard's entries sorted by key, so the order is the same on every host. Valid until the store changes.
  static std::vector<const entry*> sorted(const shard& unsorted);
  uint64_t last_version() const { return version_; }

  /// Like `put`, but with the version from a snapshot.
  void restore(std::string_view key, std::string_view value, int64_t expires, uint64_t version);
  void restore_removal(size_t shard_index, uint64_t version) { removals_[shard_index] = version; }
  void restore_clock(int64_t now, uint64_t version);

private:
  /// The result of a lookup. `position` is the end of the shard if the key is not stored.
  struct location {
    size_t shard_index;
    shard::const_iterator position;
  };
  static size_t shard_of(size_t hash) { return hash >> 50; } // the upper 14 bits
  location look_up(std::string_view key) const;
  bool is_stored(const location& where) const { return where.position != shards_[where.shard_index].end(); }
  void remove(const location& where);
  void before_change(const location& where) {
    if (watcher_)
      watcher_->before_change(where.shard_index, **where.position);
  }
  entry& fit(const location& where, size_t value_bytes, size_t capacity, int64_t expires);

  shards shards_;
  std::array<uint64_t, shard_count> removals_{};             // never equal to the version of a live key
  std::set<std::pair<int64_t, std::string_view>> deadlines_; // views of the keys in the entries
  int64_t now_ = 0;
  uint64_t version_ = 0;
  size_t size_ = 0;
  size_t bytes_ = 0;
  watcher* watcher_ = nullptr;
  mutable lookup_counts lookups_;
  uint64_t expired_keys_ = 0;
};

} // namespace synod::key_value
