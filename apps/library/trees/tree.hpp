// The container behind the library's map and the store's collections.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

namespace synod::trees {

namespace tree_nodes {
struct node;
/// Drops one reference, and frees the nodes that have none left.
void release(node* any);
} // namespace tree_nodes
class tree_garbage;

/// An element of a tree. The views are valid until that tree changes.
struct item {
  std::string_view key;
  std::string_view value;

  size_t size() const { return key.size() + value.size(); }
};

/// A sequence of items, which are found by *rank* (the index, from 0) or by key. Functions that take a key require that the keys
/// are unique and in ascending byte order. A list uses only ranks.
///
/// This is a B+tree with counts, packed leaves and shared nodes. A copy takes constant time, because a change copies only the
/// shared nodes on its path. Every change takes logarithmic time, even the removal of a large range. A hash table or a skip list
/// would need a pause to grow, or to be copied for a snapshot.
///
/// The shape of the tree depends on its history, but no result does. Trees that share nodes must be used by one thread.
class tree {
public:
  /// Added to the size of each item in `bytes`. Covers the item's share of the nodes.
  static constexpr size_t item_overhead_bytes = 16;

  tree() = default;
  tree(const tree& other);
  tree(tree&& other) noexcept : root_{std::exchange(other.root_, nullptr)} {}
  tree& operator=(tree other) noexcept {
    std::swap(root_, other.root_);
    return *this;
  }
  /// Frees all nodes at once. Pass a tree that may be large to a `tree_garbage` instead.
  ~tree() {
    if (root_)
      tree_nodes::release(root_);
  }

  bool empty() const { return root_ == nullptr; }
  size_t size() const;
  size_t bytes() const;
  /// Returns the share in `bytes` of the items in [first, last).
  size_t bytes(size_t first, size_t last) const { return bytes_before(last) - bytes_before(first); }
  /// Returns the lowest rank such that the items before it have at least this many `bytes`, or `size()`.
  size_t rank_after(size_t bytes) const;
  /// Requires `rank < size()`.
  item operator[](size_t rank) const { return *iterator{*this, rank, 1, false}; }

  struct search_result {
    size_t rank;                           ///< of the first item whose key is not lower
    std::optional<std::string_view> value; ///< set if that item has the key
  };
  /// Also accepts a tree with equal keys, and then finds any of them.
  search_result find(std::string_view key) const;

  /// Visits the items of a range, as in `for (auto visited : items.range(0, 10))`. The tree must not change meanwhile.
  class iterator {
  public:
    struct sentinel {};

    iterator(const tree& of, size_t rank, size_t count, bool is_reversed);
    item operator*() const;
    iterator& operator++();
    bool operator==(sentinel) const { return left_ == 0; }
    iterator begin() const { return *this; }
    sentinel end() const { return {}; }
    size_t size() const { return left_; }

  private:
    void seek();

    const tree_nodes::node* root_;
    const tree_nodes::node* leaf_ = nullptr;
    size_t index_ = 0; // in the leaf
    size_t rank_;
    size_t left_;
    bool is_reversed_;
  };
  /// Returns the items in [first, last), with the last one first if `is_reversed`. Requires `first <= last <= size()`.
  iterator range(size_t first, size_t last, bool is_reversed = false) const {
    return {*this, is_reversed ? last - 1 : first, last - first, is_reversed};
  }
  iterator all() const { return range(0, size()); }

  // A new item must not refer to the memory of this tree. All changes may throw `std::bad_alloc`.

  void insert(size_t rank, item added, tree_garbage& garbage);
  void push_back(item added, tree_garbage& garbage) { insert(size(), added, garbage); }
  /// Replaces the item at `rank` by one with the same key.
  void replace(size_t rank, item changed, tree_garbage& garbage);
  /// Removes the items in [first, last).
  void erase(size_t first, size_t last, tree_garbage& garbage);
  /// Inserts or replaces the item with this key. Returns whether the key is new.
  bool put(item added, tree_garbage& garbage);

  /// Visits all nodes: none is empty, and the totals of each branch match its children. In a tree with keys, the keys ascend.
  void check_invariants(bool allows_equal_keys = false) const;

private:
  friend class tree_builder;
  friend class tree_garbage;

  size_t bytes_before(size_t rank) const;

  tree_nodes::node* root_ = nullptr;
};

/// Frees removed parts of trees in steps.
class tree_garbage {
public:
  void add(tree removed) { add(std::exchange(removed.root_, nullptr)); }
  /// Takes over one reference to `removed`, which may be null.
  void add(tree_nodes::node* removed);
  /// Frees about this many nodes. Returns how many of them remain for other garbage.
  size_t free_some(size_t nodes);
  bool empty() const { return trees_.empty(); }

  /// Returns the total size of the removed or replaced nodes that another tree still used. A snapshot retains at most the growth
  /// of this number.
  uint64_t shared_bytes() const { return shared_bytes_; }
  void count_shared(size_t bytes) { shared_bytes_ += bytes; }
  /// Returns the total size of the freed nodes, counted likewise.
  uint64_t freed_bytes() const { return freed_bytes_; }

private:
  std::vector<tree> trees_;
  uint64_t shared_bytes_ = 0;
  uint64_t freed_bytes_ = 0;
};

} // namespace synod::trees
