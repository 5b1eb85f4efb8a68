#include "synod/actors/redis/store/store.hpp"

#include <xxhash.h>

#include <algorithm>
#include <utility>

namespace synod::key_value {

namespace {

constexpr auto absent_bit = uint64_t{1} << 63; // set in the versions of absent keys
constexpr size_t overhead_bytes = 96;          // upper bound for an entry's header and its share of the hash table

size_t footprint(size_t key, size_t value) {
  return key + value + overhead_bytes;
}

constexpr size_t line_bytes = 64;
constexpr size_t prefetched_entry_bytes = 2 * line_bytes; // prefetched from the start of an entry

/// Prefetches memory into the processor's cache. The `asm` keeps the compiler from removing code that only computes the address.
void prefetch_memory(const void* what, size_t bytes) {
  auto* from = static_cast<const char*>(what);
  asm volatile("" : : "r"(from));
  for (size_t i = 0; i < bytes; i += line_bytes)
    __builtin_prefetch(from + i);
}

/// Returns the largest allocation that an entry of this size may keep. An allocator may round a size up by a quarter.
size_t max_held(size_t size) {
  return size + size / 4 + 64;
}

} // namespace

size_t store::hash::operator()(std::string_view key) const {
  return XXH3_64bits(key.data(), key.size());
}

bool store::same_key::operator()(const entry_ptr& stored, prefetch_key) const {
  prefetch_memory(stored.get(), prefetched_entry_bytes);
  return false;
}

store::location store::look_up(std::string_view key) const {
  auto hash = store::hash{}(key);
  auto index = shard_of(hash);
  return {index, shards_[index].find(key, hash)};
}

/// A lookup has three dependent memory accesses: the table, the bucket and the entry. Doing each step for all keys before the
/// next step lets their cache misses overlap.
void store::prefetch(std::span<const std::string_view> keys) const {
  std::array<size_t, max_prefetched> hashes;
  keys = keys.first(std::min(keys.size(), hashes.size()));
  for (size_t i = 0; i < keys.size(); ++i) {
    hashes[i] = hash{}(keys[i]);
    prefetch_memory(&shards_[shard_of(hashes[i])], sizeof(shard));
  }
  for (size_t i = 0; i < keys.size(); ++i)
    shards_[shard_of(hashes[i])].prefetch(prefetch_key{hashes[i]});
  for (size_t i = 0; i < keys.size(); ++i)
    static_cast<void>(shards_[shard_of(hashes[i])].find(prefetch_key{hashes[i]}, hashes[i]));
}

std::vector<const entry*> store::sorted(const shard& unsorted) {
  std::vector<const entry*> all;
  all.reserve(unsorted.size());
  for (auto& stored : unsorted)
    all.push_back(stored.get());
  std::sort(all.begin(), all.end(), [](auto* a, auto* b) { return a->key() < b->key(); });
  return all;
}

void store::advance(int64_t now) {
  now_ = now;
  for (size_t i = 0; i < expiries_per_batch && !deadlines_.empty() && deadlines_.begin()->first <= now_; ++i) {
    remove(look_up(deadlines_.begin()->second));
    ++expired_keys_;
  }
}

std::optional<int64_t> store::next_deadline() const {
  if (deadlines_.empty())
    return std::nullopt;
  return deadlines_.begin()->first;
}

int64_t store::mean_time_left() const {
  // Keys are distributed by hash, so the first shards are a random sample.
  constexpr size_t max_visited = 1000;
  size_t visited = 0, count = 0;
  double sum = 0;
  for (size_t i = 0; i < shard_count && visited < max_visited; ++i)
    for (auto* stored : sorted(shards_[i])) {
      ++visited;
      if (stored->expires() != 0 && !expired(*stored)) {
        ++count;
        sum += static_cast<double>(stored->expires() - now_);
      }
    }
  return count == 0 ? 0 : static_cast<int64_t>(std::min(sum / static_cast<double>(count), 9e18));
}

const entry* store::find(std::string_view key) const {
  auto where = look_up(key);
  auto is_found = is_stored(where) && !expired(**where.position);
  ++(is_found ? lookups_.hits : lookups_.misses);
  return is_found ? where.position->get() : nullptr;
}

/// An absent key has the version of the last removal in its shard, so creating and deleting a key changes its version. An expired
/// key already has the version that its removal will produce, so the version changes at expiry and not again at removal.
uint64_t store::version(std::string_view key) const {
  auto where = look_up(key);
  if (!is_stored(where))
    return removals_[where.shard_index];
  auto& stored = **where.position;
  return expired(stored) ? std::max(removals_[where.shard_index], stored.version() | absent_bit) : stored.version();
}

/// Prepares an entry for a value of `value_bytes` and sets its deadline. Keeps as much of the old value as fits. If the entry
/// must be reallocated, it gets space for a value of `capacity` bytes.
entry& store::fit(const location& where, size_t value_bytes, size_t capacity, int64_t expires) {
  auto& stored = const_cast<entry_ptr&>(*where.position); // Safe, because the key and its hash do not change.
  auto size = stored->size_with(value_bytes);
  auto reallocates =
    size > stored->held_bytes() || stored->held_bytes() > max_held(size) || stored->may_expire() != (expires != 0);
  auto reindex = reallocates || stored->expires() != expires;
  if (reindex && stored->expires() != 0)
    deadlines_.erase({stored->expires(), stored->key()});
  if (reallocates) {
    auto moved = entry::make(stored->key(), capacity, expires != 0);
    auto kept = stored->value().substr(0, value_bytes);
    std::copy(kept.begin(), kept.end(), moved->resize(kept.size()));
    moved->version(stored->version());
    stored = std::move(moved);
  }
  if (reindex && expires != 0) {
    stored->expires(expires);
    deadlines_.insert({expires, stored->key()});
  }
  return *stored;
}

char* store::grow(std::string_view key, size_t size) {
  auto where = look_up(key);
  before_change(where);
  auto before = (*where.position)->value().size();
  auto& stored = fit(where, size, size + size / 8, (*where.position)->expires()); // Spare capacity for further appends.
  stored.version(++version_);
  bytes_ += size - before;
  auto* value = stored.resize(size);
  std::fill(value + before, value + size, '\0');
  return value;
}

void store::put(std::string_view key, std::string_view value, int64_t expires) {
  restore(key, value, expires, ++version_);
}

void store::restore(std::string_view key, std::string_view value, int64_t expires, uint64_t version) {
  auto where = look_up(key);
  if (is_stored(where)) {
    before_change(where);
    bytes_ -= (*where.position)->value().size();
  } else {
    where.position = shards_[where.shard_index].insert(entry::make(key, value.size(), expires != 0)).first;
    ++size_;
    bytes_ += footprint(key.size(), 0);
  }
  bytes_ += value.size();
  auto& stored = fit(where, value.size(), value.size(), expires);
  std::copy(value.begin(), value.end(), stored.resize(value.size()));
  stored.version(version);
}

void store::restore_clock(int64_t now, uint64_t version) {
  now_ = now;
  version_ = version;
}

bool store::erase(std::string_view key) {
  auto where = look_up(key);
  if (!is_stored(where))
    return false;
  auto was_there = !expired(**where.position);
  remove(where);
  return was_there;
}

void store::set_expiry(std::string_view key, int64_t expires) {
  auto where = look_up(key);
  if (!is_stored(where))
    return;
  before_change(where);
  auto bytes = (*where.position)->value().size();
  fit(where, bytes, bytes, expires).version(++version_);
}

void store::clear() {
  deadlines_.clear();
  auto version = ++version_;
  for (size_t i = 0; i < shard_count; ++i)
    for (auto& shard : shards_[i]) // Only the removal of a live key counts as a change.
      removals_[i] = std::max(removals_[i], (expired(*shard) ? shard->version() : version) | absent_bit);
  if (watcher_)
    watcher_->before_clear(shards_);
  for (auto& part : shards_)
    shard{}.swap(part);
  size_ = bytes_ = 0;
}

void store::remove(const location& where) {
  before_change(where);
  auto& stored = **where.position;
  auto version = expired(stored) ? stored.version() : ++version_;
  auto& removal = removals_[where.shard_index];
  removal = std::max(removal, version | absent_bit);
  if (stored.expires() != 0)
    deadlines_.erase({stored.expires(), stored.key()});
  --size_;
  bytes_ -= footprint(stored.key().size(), stored.value().size());
  shards_[where.shard_index].erase(where.position);
}

} // namespace synod::key_value
