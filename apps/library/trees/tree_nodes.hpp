// The nodes of a `tree`. Only the classes of this directory use them.
#pragma once

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/apps/library/trees/tree.hpp"
#include "synod/messages/varint.hpp"

#include <algorithm>
#include <array>
#include <span>

namespace synod::trees::tree_nodes {

/// No node is empty.
struct node {
  uint32_t references = 1;
  uint16_t count = 0; ///< of a leaf's items, or of a branch's children
  bool is_leaf = false;
};

/// The header is followed by the offset of each item (2 bytes) and by the items. An item is the size of its key (a varint), the
/// key and the value. An item that is larger than `max_bytes` has a leaf of its own.
struct leaf : node {
  static constexpr size_t usual_max_bytes = 992;
  /// For offsets and items. A split may leave a little more.
  static constexpr auto& max_bytes = shrinkable<"tree: bytes of a leaf", usual_max_bytes, 32>();

  uint32_t used = 0;     ///< bytes after the header
  uint32_t capacity = 0; ///< likewise
  uint32_t content = 0;  ///< bytes of keys and values

  /// Returns a leaf without items. Throws `std::bad_alloc`.
  static leaf* make(size_t capacity);
  /// Returns a full leaf with these offsets and packed items.
  static leaf* make(std::span<const uint16_t> offsets, std::string_view items, size_t content);
  /// Returns how much `used` grows with this item.
  static size_t space_for(item added) { return sizeof(uint16_t) + varint_bytes(added.key.size()) + added.size(); }
  /// Packs an item, and returns its end.
  static char* pack(item added, char* to) {
    to = std::copy(added.key.begin(), added.key.end(), write_varint(to, added.key.size()));
    return std::copy(added.value.begin(), added.value.end(), to);
  }

  item at(size_t index) const;
  /// Returns the share of the items in [first, last) in `used`.
  size_t space_of(size_t first, size_t last) const { return offset(last) - offset(first) + 2 * (last - first); }

  // These functions require enough capacity.
  void insert(size_t index, item added);
  void append(const leaf& from, size_t first, size_t last);
  void erase(size_t first, size_t last);

private:
  uint16_t* offsets() { return reinterpret_cast<uint16_t*>(this + 1); }
  const uint16_t* offsets() const { return reinterpret_cast<const uint16_t*>(this + 1); }
  char* items() { return reinterpret_cast<char*>(offsets() + count); }
  const char* items() const { return reinterpret_cast<const char*>(offsets() + count); }
  size_t offset(size_t index) const { return index == count ? used - 2 * size_t{count} : offsets()[index]; }
  size_t content_of(size_t first, size_t last) const;
};

inline item leaf::at(size_t index) const {
  const char *from = items() + offset(index), *end = items() + offset(index + 1);
  uint64_t key_bytes = 0;
  read_varint(from, end, key_bytes);
  return {{from, key_bytes}, {from + key_bytes, end}};
}

/// The first 16 bytes of a key, padded with zeros. Unequal prefixes are ordered like their keys.
using prefix = std::pair<uint64_t, uint64_t>;
prefix prefix_of(std::string_view key);

/// A reference to a node, with the figures that a search needs.
struct child {
  node* to = nullptr;
  uint64_t items = 0;
  uint64_t bytes = 0; ///< as in `tree::bytes`
  prefix first{};     ///< of the first item

  bool operator==(const child&) const = default;
};
child child_of(node* to);

struct branch : node {
  static constexpr size_t usual_max_children = 22;
  static constexpr auto& max_children = shrinkable<"tree: children of a branch", usual_max_children, 4>();

  uint64_t items = 0;
  uint64_t bytes = 0;
  std::array<child, usual_max_children + 2> slots; ///< An insertion adds up to two children before the branch is split.

  std::span<child> children() { return {slots.data(), count}; }
  std::span<const child> children() const { return {slots.data(), count}; }
  /// Returns the index of the child that has the item at `rank`, and makes `rank` relative to that child. A rank after the last
  /// item belongs to the last child.
  size_t locate(size_t& rank) const;
  /// Replaces the children in [first, last), and updates the totals. Changes no reference counts.
  void replace(size_t first, size_t last, std::span<const child> added);
};

inline leaf& as_leaf(node* any) {
  return *static_cast<leaf*>(any);
}
inline const leaf& as_leaf(const node* any) {
  return *static_cast<const leaf*>(any);
}
inline branch& as_branch(node* any) {
  return *static_cast<branch*>(any);
}
inline const branch& as_branch(const node* any) {
  return *static_cast<const branch*>(any);
}

size_t items_of(const node* any);
size_t bytes_of(const node* any);

} // namespace synod::trees::tree_nodes
