// An ordered map for large states.
#pragma once

#include "synod/apps/library/byte_map.hpp"
#include "synod/apps/library/encoding.hpp"
#include "synod/apps/library/ordered_keys.hpp"

namespace synod {

/// An ordered map that is copied in constant time, so that writes continue during a snapshot. All other operations take
/// logarithmic time, except for the destruction. Snapshots are the same as for a `std::map` with the same order of keys.
/// Only then can a release change between both; an `unordered_map` or your own comparison has another order.
///
/// The map stores encoded values, and returns copies. Each access decodes one whole value, so prefer many small values.
///
/// A `Key` consists of integers, enums, strings, `chrono` types, arrays, vectors, tuples and structs. Keys are ordered field by
/// field, as by a defaulted `<=>`; the type's own operators are ignored. A map and its copies must be used by one thread at a
/// time.
template <class Key, class Value>
class map {
public:
  using key_type = Key;
  using mapped_type = Value;
  using value_type = std::pair<Key, Value>;

  /// Refers to the n-th entry of a map. After the insertion or removal of a lower key, that is another entry.
  class iterator {
  public:
    using value_type = std::pair<Key, Value>;
    using difference_type = std::ptrdiff_t;
    using iterator_category = std::bidirectional_iterator_tag;
    using reference = const value_type;
    /// Owns the copy that `->` refers to.
    struct pointer {
      value_type entry;
      const value_type* operator->() const { return &entry; }
    };

    iterator() = default;
    /// Returns a copy of the entry. Throws `std::out_of_range` if there is none.
    reference operator*() const { return operator->().entry; }
    pointer operator->() const {
      if (!of_ || rank_ >= of_->size())
        throw std::out_of_range{"an iterator is outside of its synod::map"};
      return {entry_of(of_->bytes_.items()[rank_])};
    }
    iterator& operator++() { return *this = {of_, rank_ + 1}; }
    iterator& operator--() { return *this = {of_, rank_ - 1}; }
    iterator operator++(int) { return {of_, rank_++}; }
    iterator operator--(int) { return {of_, rank_--}; }
    bool operator==(const iterator&) const = default;

  private:
    friend map;
    iterator(const map* of, size_t rank) : of_{of}, rank_{rank} {}

    const map* of_ = nullptr;
    size_t rank_ = 0;
  };

  size_t size() const { return bytes_.items().size(); }
  bool empty() const { return bytes_.items().empty(); }
  bool contains(const Key& key) const { return search(key).value.has_value(); }
  /// Returns a copy of the value, or `nullopt` if the key is missing. Use `put` to store a changed value.
  std::optional<Value> get(const Key& key) const {
    auto stored = search(key).value;
    return stored ? std::optional<Value>{std::in_place, encoding::decode<Value>(*stored)} : std::nullopt;
  }

  iterator begin() const { return {this, 0}; }
  iterator end() const { return {this, size()}; }
  /// Returns the first entry whose key is not lower, or `end()`.
  iterator lower_bound(const Key& key) const { return {this, search(key).rank}; }
  /// Returns the first entry whose key is higher, or `end()`.
  iterator upper_bound(const Key& key) const {
    auto [rank, stored] = search(key);
    return {this, rank + stored.has_value()};
  }

  /// Adds or replaces an entry. Returns whether the key is new.
  bool put(const Key& key, const Value& value) { return bytes_.put(bytes_of(key), encoding::encode(value)); }
  /// Returns whether the key existed.
  bool erase(const Key& key) {
    auto [rank, stored] = search(key);
    bytes_.erase(rank, rank + stored.has_value());
    return stored.has_value();
  }
  /// Removes the entries in [first, last), and returns the entry after them. Later changes free the memory in steps.
  iterator erase(iterator first, iterator last) {
    bytes_.erase(first.rank_, last.rank_);
    return first;
  }
  void clear() { erase(begin(), end()); }

  /// \cond
  // For the encoding.
  void insert(iterator, const value_type& entry) { put(entry.first, entry.second); }
  /// Requires an empty map. Values are encoded again, because another release may have written other bytes for them.
  void read_entries(encoding::reader& from, size_t count) {
    std::string key;
    encoding::writer value;
    bytes_.fill(count, [&] {
      value_type entry{};
      encoding::read(from, entry);
      key.clear();
      value.bytes.clear();
      encoding::internal::write_key(key, entry.first);
      encoding::write(value, entry.second);
      return trees::item{key, value.bytes};
    });
  }
  /// Returns null for a small map, which is not worth a chunk of its own.
  std::unique_ptr<snapshot_sink::part> copy_for_snapshot() const {
    if (bytes_.items().bytes() < snapshot_sink::chunk_bytes / 16)
      return nullptr;
    return bytes_.copy_for_snapshot([](trees::tree::iterator items) {
      encoding::writer to;
      for (auto stored : items) {
        encoding::write(to, encoding::internal::read_key<Key>(stored.key));
        to.bytes += stored.value;
      }
      return std::move(to.bytes);
    });
  }
  /// \endcond

private:
  static std::string bytes_of(const Key& key) {
    std::string bytes;
    encoding::internal::write_key(bytes, key);
    return bytes;
  }
  static value_type entry_of(trees::item stored) {
    return {encoding::internal::read_key<Key>(stored.key), encoding::decode<Value>(stored.value)};
  }
  trees::tree::search_result search(const Key& key) const { return bytes_.items().find(bytes_of(key)); }

  internal::byte_map bytes_;
};

} // namespace synod
