#include "synod/apps/store/state/store.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/actors/role/diagnostics/simulator_hooks.hpp"

#include <highwayhash/sip_hash.h>
#include <xxhash.h>

#include <algorithm>
#include <utility>

namespace synod::redis {

namespace {

constexpr auto absent_bit = uint64_t{1} << 63; // set in the versions of absent keys
constexpr size_t overhead_bytes = 96;          // upper bound for an entry's header and its share of the hash table
constexpr size_t freed_bytes_per_unit = 16;    // of work

constexpr size_t line_bytes = 64;
constexpr size_t prefetched_entry_bytes = 2 * line_bytes; // prefetched from the start of an entry

/// Prefetches memory into the CPU's cache. The `asm` keeps the compiler from removing code that only computes the address.
void prefetch_memory(const void* what, size_t bytes) {
  auto* from = static_cast<const char*>(what);
  asm volatile("" : : "r"(from));
  for (size_t i = 0; i < bytes; i += line_bytes)
    __builtin_prefetch(from + i);
}

/// A table that grows reads all its keys, and would wait for each cache miss in turn. Abseil fills seven eighths of a table.
void prefetch_if_full(const shard& table) {
  if (table.size() == table.capacity() - table.capacity() / 8)
    for (auto& stored : table)
      prefetch_memory(stored.get(), prefetched_entry_bytes);
}

/// Returns the largest allocation that an entry of this size may keep. An allocator may round a size up by a quarter.
size_t max_held(size_t size) {
  return size + size / 4 + 64;
}

} // namespace

[[gnu::flatten]] size_t key_hash::operator()(std::string_view key) const {
  const highwayhash::SipHash13State::Key words{secret->low, secret->high};
  auto hash = secret->is_set() ? highwayhash::SipHash13(words, key.data(), key.size()) : XXH3_64bits(key.data(), key.size());
  return hash >> (64 - 8 * bytes);
}

bool same_key::operator()(const entry_ptr& stored, prefetch_key) const {
  prefetch_memory(stored.get(), prefetched_entry_bytes);
  return false;
}

bool same_key::operator()(const entry_ptr& stored, const expiring_key& wanted) const {
  auto matches = stored->expires() == wanted.deadline_ms && key_hash{&wanted.secret}(stored) == wanted.hash;
  if (matches && (!wanted.lowest || stored->key() < wanted.lowest->key())) // The order of the table differs between replicas.
    wanted.lowest = stored.get();
  return false;
}

std::shared_ptr<shards> store::make_shards() const {
  auto made = std::make_shared<shards>();
  for (auto& table : made->tables)
    table = shard{0, key_hash{&secret_}};
  return made;
}

store::location store::look_up(std::string_view key) const {
  auto hash = hash_of(key);
  auto index = shard_of(hash);
  return {index, at(index).find(hashed_key{hash, key})};
}

/// A lookup has three dependent memory accesses: the table, the bucket and the entry. Doing each step for all keys before the
/// next step lets their cache misses overlap. Without `flatten`, GCC drops the call of Abseil's `prefetch`, which has no result.
[[gnu::flatten]] void store::prefetch(std::span<const std::string_view> keys) const {
  std::array<size_t, max_prefetched> hashes;
  keys = keys.first(std::min(keys.size(), hashes.size()));
  for (size_t i = 0; i < keys.size(); ++i) {
    hashes[i] = hash_of(keys[i]);
    prefetch_memory(&at(shard_of(hashes[i])), sizeof(shard));
  }
  for (size_t i = 0; i < keys.size(); ++i)
    at(shard_of(hashes[i])).prefetch(prefetch_key{hashes[i]});
  for (size_t i = 0; i < keys.size(); ++i)
    static_cast<void>(at(shard_of(hashes[i])).find(prefetch_key{hashes[i]}));
}

store::entry_list store::sorted(const shard& unsorted) {
  entry_list all;
  all.reserve(unsorted.size());
  for (auto& stored : unsorted)
    all.push_back(stored.get());
  std::sort(all.begin(), all.end(), [](auto* a, auto* b) { return a->key() < b->key(); });
  return all;
}

std::optional<size_t> store::remove_expired() {
  if (deadlines_.empty() || *next_deadline() > now_)
    return std::nullopt;
  auto [deadline_ms, hash] = deadlines_[0];
  const entry* first = nullptr;
  static_cast<void>(at(shard_of(hash)).find(expiring_key{hash, deadline_ms, secret_, first}));
  check_invariant(first != nullptr, "deadlines", "the index has a key that is not stored");
  auto key = first->key();
  remove({shard_of(hash), at(shard_of(hash)).find(hashed_key{hash, key})});
  ++expired_keys_;
  return key.size();
}

std::optional<int64_t> store::next_deadline() const {
  return deadlines_.empty() ? std::nullopt : std::optional{deadlines_[0].deadline_ms};
}

size_t store::footprint(const entry& stored) {
  constexpr size_t root_bytes = 48;
  return stored.key().size() + overhead_bytes
         + (stored.is_string() ? stored.value().size() : root_bytes + stored.items().bytes());
}

size_t store::bytes_of(const entry& stored) {
  return footprint(stored) + (stored.may_expire() ? deadline_index::record_bytes : 0);
}

int64_t store::mean_time_left() const {
  constexpr size_t max_samples = 100;
  auto first = deadlines_.count_until(now_), count = deadlines_.size() - first;
  auto samples = std::min(count, max_samples);
  double sum = 0;
  for (size_t i = 0; i < samples; ++i) {
    auto rank = first + (2 * i + 1) * count / (2 * samples);
    sum += static_cast<double>(deadlines_[rank].deadline_ms - now_);
  }
  return samples == 0 ? 0 : static_cast<int64_t>(std::min(sum / static_cast<double>(samples), 9e18));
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

void store::move_deadline(std::string_view key, int64_t from, int64_t to) {
  if (from == to)
    return;
  auto hash = hash_of(key);
  if (from != 0)
    deadlines_.remove({from, hash}, garbage_.trees);
  if (to != 0)
    deadlines_.add({to, hash}, garbage_.trees);
}

/// Prepares a string for a change to `value_bytes`, and sets its deadline. If the entry must be reallocated, it gets space for a
/// value of `capacity` bytes, and optionally as much of the old value as fits.
entry& store::fit(const location& where, size_t value_bytes, size_t capacity, int64_t expires, bool keeps_value) {
  auto& stored = where.stored();
  move_deadline(stored->key(), stored->expires(), expires);
  auto space = stored->value_capacity();
  if (value_bytes <= space && stored->size_with(space) <= max_held(stored->size_with(value_bytes))
      && stored->has_fields_for(expires) && !stored->shares_value()) {
    stored->expires(expires);
    return *stored;
  }
  mark_rare<"store: changes a string that a copy shares">(stored->shares_value());
  auto made = entry::make(stored->key(), capacity, expires);
  auto kept = stored->value().substr(0, keeps_value ? capacity : 0);
  kept.copy(made->resize(kept.size()), kept.size());
  made->version(stored->version());
  return *(stored = std::move(made));
}

void store::move_expiry(const location& where, int64_t expires) {
  auto& stored = where.stored();
  move_deadline(stored->key(), stored->expires(), expires);
  if (stored->has_fields_for(expires))
    stored->expires(expires);
  else
    stored = stored->copy(stored->key(), expires);
}

std::span<char> store::grow(std::string_view key, size_t first, size_t last) {
  auto where = look_up(key);
  check_invariant(is_stored(where) && where.stored()->is_string(), "store", "only an existing string can grow");
  before_change(where);
  save_string(*where.stored(), first, last);
  auto before = where.stored()->value().size(), size = std::max(before, last);
  auto& stored = fit(where, size, size + size / 8, (*where.position)->expires()); // Spare capacity for further appends.
  stored.version(++version_);
  bytes_ += size - before;
  auto* value = stored.resize(size);
  std::fill(value + before, value + size, '\0');
  return {value, size};
}

entry& store::change(const entry& stored) {
  if (watcher_)
    watcher_->before_change(shard_of(hash_of(stored.key())), stored);
  if (undo_.lacks(stored))
    undo_.add(undo_log::collection_changed{stored.copy()}, stored.key().size());
  auto& changed = const_cast<entry&>(stored);
  changed.version(++version_);
  return changed;
}

void store::put(std::string_view key, std::string_view value, int64_t expires) {
  auto where = look_up(key);
  if (!is_stored(where) || !where.stored()->is_string() || expired(*where.stored()) || undo_.is_open()) {
    auto added = entry::make(key, value.size(), expires);
    value.copy(added->resize(value.size()), value.size());
    place(where, std::move(added));
    return;
  }
  before_change(where);
  bytes_ += value.size() - where.stored()->value().size();
  auto& stored = fit(where, value.size(), value.size(), expires, false);
  value.copy(stored.resize(value.size()), value.size());
  stored.version(++version_);
}

entry& store::put(std::string_view key, value_type type, tree items, int64_t expires) {
  auto added = entry::make(key, type, expires);
  added->items() = std::move(items);
  return place(look_up(key), std::move(added));
}

void store::put(entry_ptr added) {
  auto where = look_up(added->key());
  place(where, std::move(added));
}

/// Inserts a new entry, or replaces the entry with the same key. The entry gets a new version.
entry& store::place(location where, entry_ptr added) {
  auto& placed = *added;
  placed.version(++version_);
  bytes_ += footprint(placed);
  auto is_new = !is_stored(where) || expired(*where.stored());
  move_deadline(placed.key(), is_stored(where) ? where.stored()->expires() : 0, placed.expires());
  if (is_stored(where)) {
    before_change(where);
    bytes_ -= footprint(*where.stored());
    if (listener_)
      listener_->on_removed(*where.stored(), is_new);
    auto replaced = std::exchange(where.stored(), std::move(added));
    if (undo_.is_open()) {
      // A collection may replace a large one by RENAME, which needs no memory.
      auto bytes = placed.is_string() || !undo_.lacks(*replaced) ? std::min(footprint(placed), footprint(*replaced)) : 0;
      undo_.add(undo_log::entry_removed{std::move(replaced)}, bytes);
    } else {
      garbage_.add(std::move(replaced));
    }
  } else {
    if (undo_.is_open())
      undo_.add(undo_log::key_added{std::string{placed.key()}}, placed.key().size());
    prefetch_if_full(at(where.shard_index));
    shards_->tables[where.shard_index].insert(std::move(added));
    shards_->update(where.shard_index);
    ++size_;
  }
  if (listener_)
    listener_->on_added(placed, is_new);
  return placed;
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
  if (where.stored()->is_string()) {
    before_change(where);
    save_string(*where.stored(), 0, 0);
  } else {
    change(*where.stored());
  }
  move_expiry(where, expires);
  where.stored()->version(++version_);
}

/// Only the removal of a live key counts as a change. To find out whether a shard has one, this function visits its expired keys.
void store::clear() {
  constexpr size_t max_visited = 1000;
  auto version = ++version_;
  if (size_ == 0)
    return;
  auto expired_count = deadlines_.count_until(now_);
  auto visits = expired_count > 0 && expired_count <= max_visited;
  for (auto i = next_occupied(0); i < shard_count; i = next_occupied(i + 1))
    for (auto& stored : at(i)) {
      auto is_live = !visits || !expired(*stored);
      removals_[i] = std::max(removals_[i], (is_live ? version : stored->version()) | absent_bit);
      if (is_live)
        break;
    }
  mark_rare<"store: is flushed during a snapshot">(watcher_ != nullptr);
  if (clears_in_place())
    return clear_in_place();
  undo_log::cleared all{std::exchange(shards_, make_shards()), std::exchange(deadlines_, {}), std::exchange(size_, 0),
                        std::exchange(bytes_, 0)};
  constexpr size_t empty_shard_bytes = 40;
  if (undo_.is_open())
    undo_.add(std::move(all), shard_count * empty_shard_bytes);
  else
    garbage_.add(std::move(all));
}

/// With few keys, new tables would take far longer than freeing the keys.
void store::clear_in_place() {
  std::deque<entry_ptr> removed;
  for (auto i = next_occupied(0); i < shard_count; i = next_occupied(i + 1)) {
    for (auto& stored : std::exchange(shards_->tables[i], shard{0, key_hash{&secret_}}))
      removed.push_back(
        std::move(const_cast<entry_ptr&>(stored))); // Safe, because the table is destroyed without another lookup.
    shards_->update(i);
  }
  garbage_.add(std::move(removed));
  deadlines_.clear(garbage_.trees);
  deadlines_ = {};
  size_ = bytes_ = 0;
}

void store::remove(const location& where) {
  before_change(where);
  auto removed = std::move(shards_->tables[where.shard_index].extract(where.position).value());
  shards_->update(where.shard_index);
  auto version = expired(*removed) ? removed->version() : ++version_;
  auto& removal = removals_[where.shard_index];
  removal = std::max(removal, version | absent_bit);
  move_deadline(removed->key(), removed->expires(), 0);
  check_invariant(size_ > 0 && bytes_ >= footprint(*removed), "store", "a removed key was not counted");
  --size_;
  bytes_ -= footprint(*removed);
  if (listener_)
    listener_->on_removed(*removed, expired(*removed));
  if (undo_.is_open())
    undo_.add(undo_log::entry_removed{std::move(removed)}, 0);
  else
    garbage_.add(std::move(removed));
}

// -- undoing ------------------------------------------------------------------

/// Saves the size, the deadline and the bytes in [first, last) of a string. A whole copy would make SETBIT slow.
void store::save_string(const entry& stored, size_t first, size_t last) {
  if (!undo_.is_open())
    return;
  auto size = stored.value().size(), offset = std::min(first, size);
  auto overwritten = stored.value().substr(offset, last - first);
  undo_.add(undo_log::string_changed{std::string{stored.key()}, size, stored.expires(), offset, std::string{overwritten}},
            stored.key().size() + overwritten.size());
}

void store::commit(work_budget& budget) {
  for (undo_.close(); !undo_.empty(); budget.pause_if_due()) {
    budget.count(cost::argument);
    if (auto* changed = std::get_if<undo_log::collection_changed>(&undo_.last())) {
      garbage_.copies.add(std::move(changed->copy->items()));
    } else if (auto* one = std::get_if<undo_log::entry_removed>(&undo_.last())) {
      budget.count(one->removed->value().size() / freed_bytes_per_unit);
      garbage_.add(std::move(one->removed));
    } else if (auto* all = std::get_if<undo_log::cleared>(&undo_.last())) {
      garbage_.add(std::move(*all));
    }
    undo_.drop_last();
  }
}

void store::roll_back(work_budget& budget) {
  mark_rare<"store: undoes changes during a snapshot">(watcher_ && !undo_.empty());
  derived_numbers_.clear(); // A changed string keeps its new version.
  auto* silenced = std::exchange(listener_, nullptr);
  for (undo_.close(); !undo_.empty(); budget.pause_if_due()) {
    budget.count(2 * cost::search + undo(undo_.last()));
    undo_.drop_last();
  }
  listener_ = silenced;
}

/// Reverses the latest change. Returns the work for large keys and strings.
size_t store::undo(undo_log::change& made) {
  if (auto* added = std::get_if<undo_log::key_added>(&made)) {
    auto where = look_up(added->key);
    auto bytes = added->key.size() + where.stored()->value().size();
    remove(where);
    return bytes / freed_bytes_per_unit;
  }
  if (auto* text = std::get_if<undo_log::string_changed>(&made)) {
    auto where = look_up(text->key);
    auto is_copied = where.stored()->may_expire() != (text->expires != 0);
    bytes_ -= where.stored()->value().size() - text->size;
    auto* value = fit(where, text->size, text->size, text->expires).resize(text->size);
    std::copy(text->overwritten.begin(), text->overwritten.end(), value + text->offset);
    return (is_copied ? text->size : text->overwritten.size()) * cost::byte;
  }
  if (auto* all = std::get_if<undo_log::cleared>(&made)) { // The later changes are undone, so the present shards are empty.
    mark_rare<"store: undoes a flush">();
    garbage_.add({std::exchange(shards_, std::move(all->entries)), std::exchange(deadlines_, std::move(all->deadlines)),
                  std::exchange(size_, all->size), std::exchange(bytes_, all->bytes)});
    return 0;
  }
  auto* changed = std::get_if<undo_log::collection_changed>(&made);
  auto& saved = changed ? changed->copy : std::get<undo_log::entry_removed>(made).removed;
  auto where = look_up(saved->key());
  return place(where, std::move(saved)).value().size() / freed_bytes_per_unit;
}

// -- checking -----------------------------------------------------------------

void store::check_invariants() const {
  size_t keys = 0, expiring_keys = 0, sum = 0;
  for (size_t i = 0; i < shard_count; ++i) {
    if (at(i).empty())
      continue;
    check_invariant(next_occupied(i) == i, "store", "a scan would skip shard {}", i);
    for (auto& stored : at(i)) {
      ++keys;
      expiring_keys += stored->may_expire();
      sum += footprint(*stored);
      check_invariant(stored->version() <= version_, "store", "an entry has a future version, so a snapshot would omit it");
      check_invariant(!stored->may_expire() || deadlines_.contains({stored->expires(), hash_of(stored->key())}), "deadlines",
                      "the index lacks the deadline {}", stored->expires());
      check_invariant(stored->is_string() || !stored->items().empty(), "store", "a key has an empty collection");
      if (!stored->is_string())
        stored->items().check_invariants();
    }
  }
  check_invariant(keys == size_ && sum == bytes_, "store", "{} keys of {} bytes are counted as {} of {}", keys, sum, size_,
                  bytes_);
  check_invariant(expiring_keys == deadlines_.size(), "deadlines", "the index has keys that are not stored");
  deadlines_.check_invariants();
}

} // namespace synod::redis
