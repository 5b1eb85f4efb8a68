// A database of the key-value state machine.
#pragma once

#include "synod/apps/store/state/garbage.hpp"
#include "synod/apps/store/state/undo_log.hpp"
#include "synod/apps/store/state/work_budget.hpp"

#include <absl/container/flat_hash_map.h>
#include <absl/container/inlined_vector.h>

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

namespace synod::redis {

/// Keys and values with expiry in log time. A key counts as absent once its deadline has passed, even before it is removed.
///
/// Keys are assigned to shards by a hash that is the same on every replica. A SCAN can therefore continue on another replica and
/// still return every key that existed throughout.
///
/// `bytes` depends only on the keys and values, so it is the same on every replica. It excludes the unused capacity of entries,
/// which is at most a quarter of their size plus 64 bytes.
class store {
public:
  explicit store(hash_key secret = {}) : secret_{secret} {}
  store(const store&) = delete;
  store& operator=(const store&) = delete;

  /// Is notified before an entry is changed or removed. Snapshots use this for copy-on-write.
  class watcher {
  public:
    virtual void before_change(size_t shard_index, const entry& stored) = 0;

  protected:
    ~watcher() = default;
  };
  /// Sets the watcher, or removes it if null. The watcher must stay alive until it is removed.
  void watch(watcher* observer) { watcher_ = observer; }

  /// Is notified when a key starts or ceases to exist with its type, except by `clear`. It must not change the store.
  class listener {
  public:
    /// `is_new` is false if the key had a value of another kind before.
    virtual void on_added(const entry& stored, bool is_new) = 0;
    virtual void on_removed(const entry& stored, bool has_expired) = 0;

  protected:
    ~listener() = default;
  };
  /// Sets the listener, or removes it if null.
  void listen(listener* observer) { listener_ = observer; }

  // -- log time

  void set_time(int64_t now) { now_ = now; }
  int64_t now() const { return now_; }
  std::optional<int64_t> next_deadline() const;
  /// Removes the key that expired first, and returns the key's size. Returns `nullopt` if no key has expired.
  std::optional<size_t> remove_expired();

  // -- reading

  static constexpr size_t max_prefetched = 16;
  /// Loads the memory that lookups of the first `max_prefetched` keys will read into the CPU's cache.
  void prefetch(std::span<const std::string_view> keys) const;
  /// Returns the entry, or null if the key is absent or expired. The pointer is valid until the store changes.
  const entry* find(std::string_view key) const;

  /// Returns `compute()`, which must depend only on the entry's value. Remembers the latest results until their entries change.
  int64_t derived_number(const entry& stored, auto compute) const {
    constexpr size_t max_remembered = 16384;
    if (auto known = derived_numbers_.find(stored.version()); known != derived_numbers_.end())
      return known->second;
    auto computed = compute();
    if (derived_numbers_.size() >= max_remembered)
      derived_numbers_.clear();
    return derived_numbers_[stored.version()] = computed;
  }

  // -- changing. A deadline of 0 means none.

  void put(std::string_view key, std::string_view value, int64_t expires);
  /// Sets the key to a collection. An empty collection must be filled or erased before the command ends.
  entry& put(std::string_view key, value_type type, tree items, int64_t expires);
  /// Inserts an entry, or replaces the one with its key.
  void put(entry_ptr added);
  /// Pads an existing string with zeros to at least `last` bytes. Returns the value, whose bytes in [first, last) may be changed.
  std::span<char> grow(std::string_view key, size_t first, size_t last);
  /// Returns an existing collection for changing in place. Report the change of its size with `count_resized`.
  entry& change(const entry& stored);
  void count_resized(size_t bytes_before, size_t bytes_after) {
    bytes_ += bytes_after - bytes_before;
    undo_.count_tree_change();
  }
  bool erase(std::string_view key);
  void set_expiry(std::string_view key, int64_t expires);
  /// Removes all keys. If many keys have expired, some absent keys may get a new `version`.
  void clear();
  /// Returns whether the time of `clear` depends on the number of keys, instead of that of the shards.
  bool clears_in_place() const { return size_ == 0 || (size_ <= shard_count / 16 && !undo_.is_open() && !watcher_); }

  /// Returns the deleted data that is not freed.
  garbage& removed() { return garbage_; }

  // -- undoing. `commit` and `roll_back` count their work, and pause.

  /// Keeps the following changes in an `undo_log`, until `commit` or `roll_back`.
  void begin_transaction() { undo_.open(version_); }
  size_t undo_bytes() const { return undo_.bytes(); }
  void count_renamed(const entry& original) { undo_.count_renamed(original); }
  void commit(work_budget& budget);
  /// Restores all keys, values and deadlines. The entries get new versions, or a snapshot in progress would write them twice.
  void roll_back(work_budget& budget);

  // -- figures

  // Statistics since this object was created. They differ between replicas, so no reply may depend on them.
  struct lookup_counts {
    uint64_t hits = 0;
    uint64_t misses = 0;
  };
  lookup_counts lookups() const { return lookups_; }
  uint64_t expired_keys() const { return expired_keys_; }

  size_t size() const { return size_; }
  /// Returns the size of all keys and values with their overhead, without `deadline_bytes`.
  size_t bytes() const { return bytes_; }
  /// Returns the size of the index of deadlines, including the deadlines in the entries.
  size_t deadline_bytes() const { return deadlines_.size() * deadline_index::record_bytes; }
  /// Returns the share of an entry in `bytes` and `deadline_bytes`.
  static size_t bytes_of(const entry& stored);
  size_t expiring() const { return deadlines_.size(); }
  /// Returns the mean time to live of a sample of the keys with a deadline, in milliseconds.
  int64_t mean_time_left() const;

  /// Visits all entries, and compares them with the counts and the index of deadlines. Call it between two commands.
  void check_invariants() const;

  // -- versions and snapshots

  /// Returns a number that changes whenever the key may have changed, even if it was created and deleted again. Used by WATCH.
  uint64_t version(std::string_view key) const;
  /// Returns the version of the absent keys of each shard.
  const std::array<uint64_t, shard_count>& removals() const { return removals_; }
  /// Returns 0 if the store has never changed.
  uint64_t last_version() const { return version_; }

  bool expired(const entry& stored) const { return stored.may_expire() && stored.expires() <= now_; }
  const shard& at(size_t index) const { return shards_->tables[index]; }
  /// Returns the index of the first shard from `index` on that has an entry, or `shard_count`.
  size_t next_occupied(size_t index) const { return shards_->occupied.next(index); }
  /// Returns the present shards, which then survive `clear`.
  std::shared_ptr<const shards> share() const { return shards_; }
  using entry_list = absl::InlinedVector<const entry*, 16>;
  /// Returns a shard's entries sorted by key, so the order is the same on every host. Valid until the store changes.
  static entry_list sorted(const shard& unsorted);

  void restore_removal(size_t shard_index, uint64_t version) { removals_[shard_index] = version; }
  void restore_last_version(uint64_t version) { version_ = version; }

private:
  friend class store_loader;

  /// The result of a lookup. `position` is the end of the shard if the key is not stored.
  struct location {
    size_t shard_index;
    shard::const_iterator position;

    /// The caller must keep the key.
    entry_ptr& stored() const { return const_cast<entry_ptr&>(*position); }
  };
  std::shared_ptr<shards> make_shards() const;
  size_t hash_of(std::string_view key) const { return key_hash{&secret_}(key); }
  static size_t shard_of(size_t hash) { return hash >> key_hash::bits_in_shard; }
  /// Returns the share of an entry in `bytes`.
  static size_t footprint(const entry& stored);
  location look_up(std::string_view key) const;
  bool is_stored(const location& where) const { return where.position != at(where.shard_index).end(); }
  void remove(const location& where);
  void clear_in_place();
  void before_change(const location& where) {
    if (watcher_)
      watcher_->before_change(where.shard_index, **where.position);
  }
  void save_string(const entry& stored, size_t first, size_t last);
  size_t undo(undo_log::change& made);
  entry& place(location where, entry_ptr added);
  entry& fit(const location& where, size_t value_bytes, size_t capacity, int64_t expires, bool keeps_value = true);
  void move_expiry(const location& where, int64_t expires);
  void move_deadline(std::string_view key, int64_t from, int64_t to);

  const hash_key secret_;
  std::shared_ptr<shards> shards_ = make_shards();
  std::array<uint64_t, shard_count> removals_{}; // never equal to the version of a live key
  deadline_index deadlines_;
  garbage garbage_;
  undo_log undo_;
  int64_t now_ = 0;
  uint64_t version_ = 0;
  size_t size_ = 0;
  size_t bytes_ = 0;
  watcher* watcher_ = nullptr;
  listener* listener_ = nullptr;
  mutable lookup_counts lookups_;
  mutable absl::flat_hash_map<uint64_t, int64_t> derived_numbers_; // by version, which no two entries share
  uint64_t expired_keys_ = 0;
};

} // namespace synod::redis
