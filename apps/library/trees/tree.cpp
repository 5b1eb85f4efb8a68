// Part of class tree: searching, iterating and freeing.
#include "synod/apps/library/trees/tree.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/apps/library/trees/tree_nodes.hpp"

#include <algorithm>

namespace synod::trees {

namespace {

using tree_nodes::as_branch, tree_nodes::as_leaf;

std::string_view first_key_of(const tree_nodes::node* at) {
  while (!at->is_leaf)
    at = as_branch(at).slots[0].to;
  return as_leaf(at).at(0).key;
}

} // namespace

tree::tree(const tree& other) : root_{other.root_} {
  if (root_)
    ++root_->references;
}

size_t tree::size() const {
  return root_ ? tree_nodes::items_of(root_) : 0;
}

size_t tree::bytes() const {
  return root_ ? tree_nodes::bytes_of(root_) : 0;
}

size_t tree::bytes_before(size_t rank) const {
  if (rank == 0 || rank >= size())
    return rank == 0 ? 0 : bytes();
  size_t sum = 0;
  const auto* at = root_;
  while (!at->is_leaf) {
    auto index = as_branch(at).locate(rank);
    for (auto& earlier : as_branch(at).children().first(index))
      sum += earlier.bytes;
    at = as_branch(at).slots[index].to;
  }
  for (size_t i = 0; i < rank; ++i)
    sum += as_leaf(at).at(i).size() + item_overhead_bytes;
  return sum;
}

size_t tree::rank_after(size_t wanted) const {
  if (wanted >= bytes())
    return size();
  size_t rank = 0;
  const auto* at = root_;
  while (!at->is_leaf) {
    const auto* next = as_branch(at).slots.data();
    for (; wanted >= next->bytes; ++next) {
      wanted -= next->bytes;
      rank += next->items;
    }
    at = next->to;
  }
  for (size_t i = 0; wanted > 0; ++i, ++rank)
    wanted -= std::min(wanted, as_leaf(at).at(i).size() + item_overhead_bytes);
  return rank;
}

tree::search_result tree::find(std::string_view key) const {
  if (!root_)
    return {0, std::nullopt};
  size_t rank = 0;
  const auto* at = root_;
  for (auto start = at->is_leaf ? tree_nodes::prefix{} : tree_nodes::prefix_of(key); !at->is_leaf;) {
    auto children = as_branch(at).children();
    const auto* next = children.data();
    for (auto& later : children.subspan(1)) { // A binary search would still have to add up the earlier children.
      if (later.first != start ? later.first > start : first_key_of(later.to) > key)
        break;
      rank += std::exchange(next, &later)->items;
    }
    at = next->to;
    for (size_t offset = 0; offset < tree_nodes::leaf::usual_max_bytes; offset += 64) // The cache misses of a node then overlap.
      __builtin_prefetch(reinterpret_cast<const char*>(at) + offset);
  }
  size_t low = 0;
  for (size_t high = at->count; low < high;) {
    auto middle = (low + high) / 2;
    auto candidate = as_leaf(at).at(middle);
    auto order = candidate.key.compare(key);
    if (order == 0)
      return {rank + middle, candidate.value};
    if (order < 0)
      low = middle + 1;
    else
      high = middle;
  }
  return {rank + low, std::nullopt};
}

// -- iterating ----------------------------------------------------------------

tree::iterator::iterator(const tree& of, size_t rank, size_t count, bool is_reversed)
  : root_{of.root_}, rank_{rank}, left_{count}, is_reversed_{is_reversed} {
  if (left_ > 0)
    seek();
}

void tree::iterator::seek() {
  index_ = rank_;
  for (leaf_ = root_; !leaf_->is_leaf;)
    leaf_ = as_branch(leaf_).slots[as_branch(leaf_).locate(index_)].to;
}

item tree::iterator::operator*() const {
  return as_leaf(leaf_).at(index_);
}

tree::iterator& tree::iterator::operator++() {
  auto step = is_reversed_ ? SIZE_MAX : 1; // Adding SIZE_MAX subtracts 1.
  rank_ += step;
  index_ += step;
  if (--left_ > 0 && index_ >= leaf_->count)
    seek();
  return *this;
}

// -- freeing ------------------------------------------------------------------

void tree_garbage::add(tree_nodes::node* removed) {
  if (!removed)
    return;
  tree owner;
  owner.root_ = removed;
  if (removed->references > 1)
    shared_bytes_ += tree_nodes::bytes_of(removed);
  else if (removed->is_leaf)
    freed_bytes_ += tree_nodes::bytes_of(removed);
  else
    trees_.push_back(std::move(owner));
}

size_t tree_garbage::free_some(size_t nodes) {
  while (nodes > 0 && !trees_.empty()) {
    auto last = std::move(trees_.back());
    trees_.pop_back();
    auto& parent = as_branch(last.root_);
    for (auto& subtree : parent.children())
      add(subtree.to);
    nodes -= std::min<size_t>(nodes, parent.count + 1);
    freed_bytes_ += sizeof parent;
    parent.count = 0;
  }
  return nodes;
}

namespace {

void check_totals(const tree_nodes::node* visited) {
  using namespace tree_nodes;
  check_invariant(visited->count > 0 && visited->references > 0, "tree", "a node is empty or freed");
  if (visited->is_leaf)
    return;
  uint64_t items = 0, bytes = 0;
  for (auto& stored : as_branch(visited).children()) {
    check_totals(stored.to);
    check_invariant(stored == child_of(stored.to), "tree", "a branch has outdated figures of a child");
    items += stored.items;
    bytes += stored.bytes;
  }
  check_invariant(items == items_of(visited) && bytes == bytes_of(visited), "tree", "a branch has wrong totals");
}

} // namespace

void tree::check_invariants(bool allows_equal_keys) const {
  if (root_)
    check_totals(root_);
  std::string_view previous; // The items of a list have empty keys.
  for (auto next : all()) {
    check_invariant(previous.empty() || previous < next.key || (allows_equal_keys && previous == next.key), "tree",
                    "the keys do not ascend");
    previous = next.key;
  }
}

} // namespace synod::trees
