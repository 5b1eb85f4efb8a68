// Part of class tree: inserting, replacing and erasing.
#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/apps/library/trees/tree_nodes.hpp"

#include <algorithm>

namespace synod::trees {

namespace tree_nodes {

namespace {

/// The nodes that replace one node after a change.
struct replacement {
  std::array<child, 3> nodes;
  size_t count = 0;

  replacement& add(node* next) {
    nodes[count++] = child_of(next);
    return *this;
  }
  std::span<const child> all() const { return {nodes.data(), count}; }
};

leaf* copy_of(const leaf& from, size_t first, size_t last, size_t spare_bytes) {
  auto* made = leaf::make(from.space_of(first, last) + spare_bytes);
  made->append(from, first, last);
  return made;
}

// The functions below take over the caller's reference to their node. They return the nodes that take its place.

/// Returns a leaf that no other tree uses, and that has space for `more_bytes`.
leaf& own_leaf(node* at, size_t more_bytes, tree_garbage& garbage) {
  auto& old = as_leaf(at);
  if (old.references == 1 && old.used + more_bytes <= old.capacity)
    return old;
  mark_rare<"tree: copies a shared leaf">(old.references > 1);
  auto spare_bytes =
    std::min<size_t>(size_t{old.used} / 128 * 16, leaf::max_bytes - std::min<size_t>(leaf::max_bytes, old.used + more_bytes));
  auto* made = copy_of(old, 0, old.count, more_bytes + spare_bytes);
  garbage.add(at);
  return *made;
}

/// Returns a branch that no other tree uses.
branch& own_branch(node* at, tree_garbage& garbage) {
  if (at->references == 1)
    return as_branch(at);
  mark_rare<"tree: copies a shared branch">();
  auto* made = new branch{as_branch(at)};
  made->references = 1;
  for (auto& subtree : made->children())
    ++subtree.to->references;
  --at->references;
  garbage.count_shared(sizeof(branch));
  return *made;
}

/// Nodes are merged only up to three quarters of their limit, so that the next insertion does not split them again.
bool fit_together(const node* left, const node* right) {
  return left->is_leaf ? as_leaf(left).used + as_leaf(right).used <= leaf::max_bytes / 4 * 3
                       : size_t{left->count} + right->count <= branch::max_children / 4 * 3;
}

bool is_half_full(const node* any) {
  return any->is_leaf ? as_leaf(any).used >= leaf::max_bytes / 2 : any->count >= branch::max_children / 2;
}

node* merge(node* left, node* right, tree_garbage& garbage) {
  if (left->is_leaf) {
    mark_rare<"tree: merges leaves">();
    auto& merged = own_leaf(left, as_leaf(right).used, garbage);
    merged.append(as_leaf(right), 0, right->count);
    garbage.add(right);
    return &merged;
  }
  mark_rare<"tree: merges branches">();
  auto &merged = own_branch(left, garbage), &emptied = own_branch(right, garbage);
  merged.replace(merged.count, merged.count, emptied.children());
  delete &emptied;
  return &merged;
}

/// Merges the children in [first, last) with their neighbours where they are small.
void merge_small(branch& parent, size_t first, size_t last, tree_garbage& garbage) {
  for (auto right = std::min<size_t>(last + 1, parent.count); right-- > std::max<size_t>(first, 1);)
    if (auto *a = parent.slots[right - 1].to, *b = parent.slots[right].to; fit_together(a, b))
      parent.replace(right - 1, right + 1, replacement{}.add(merge(a, b, garbage)).all());
}

// -- inserting ----------------------------------------------------------------

leaf* with_item(leaf* to, size_t index, item added) {
  to->insert(index, added);
  return to;
}

/// Gives the item a leaf of its own, between the two parts of the old leaf.
replacement split_around(node* at, size_t index, item added, tree_garbage& garbage) {
  auto* alone = with_item(leaf::make(leaf::space_for(added)), 0, added);
  if (index == 0)
    return replacement{}.add(alone).add(at);
  if (index == at->count)
    return replacement{}.add(at).add(alone);
  mark_rare<"tree: splits a leaf around a large item">();
  auto parts = replacement{}.add(copy_of(as_leaf(at), 0, index, 0)).add(alone).add(copy_of(as_leaf(at), index, at->count, 0));
  garbage.add(at);
  return parts;
}

replacement split_in_half(node* at, size_t index, item added, tree_garbage& garbage) {
  auto& old = as_leaf(at);
  mark_rare<"tree: splits a leaf in half">();
  size_t cut = 1;
  while (cut + 1 < old.count && old.space_of(0, cut) < old.used / 2)
    ++cut;
  auto space = leaf::space_for(added);
  auto *left = copy_of(old, 0, cut, index <= cut ? space : 0), *right = copy_of(old, cut, old.count, index <= cut ? 0 : space);
  if (index <= cut)
    left->insert(index, added);
  else
    right->insert(index - cut, added);
  garbage.add(at);
  return replacement{}.add(left).add(right);
}

/// At either end of the tree, a full node stays full, because queues and streams insert only there.
replacement insert_into(node* at, size_t rank, item added, bool is_at_end, tree_garbage& garbage) {
  if (at->is_leaf) {
    auto space = leaf::space_for(added);
    if (as_leaf(at).used + space <= leaf::max_bytes)
      return replacement{}.add(with_item(&own_leaf(at, space, garbage), rank, added));
    auto stays_alone = is_at_end || space > leaf::max_bytes / 2 || at->count == 1;
    return stays_alone ? split_around(at, rank, added, garbage) : split_in_half(at, rank, added, garbage);
  }
  auto& parent = own_branch(at, garbage);
  auto index = parent.locate(rank);
  auto parts = insert_into(parent.slots[index].to, rank, added, is_at_end, garbage);
  parent.replace(index, index + 1, parts.all());
  if (parts.count > 1)
    merge_small(parent, index, index + parts.count, garbage);
  if (parent.count <= branch::max_children)
    return replacement{}.add(&parent);
  mark_rare<"tree: splits a branch">();
  size_t cut = !is_at_end ? parent.count / 2 : index == 0 ? 1 : parent.count - 1;
  auto* right = new branch;
  right->replace(0, 0, parent.children().subspan(cut));
  parent.replace(cut, parent.count, {});
  return replacement{}.add(&parent).add(right);
}

/// The usual case: no node is shared, the leaf has space, and its first key stays. Returns false if that does not hold.
bool insert_in_place(node* at, size_t rank, item added) {
  if (at->references > 1)
    return false;
  if (at->is_leaf) {
    auto& into = as_leaf(at);
    auto fits = into.used + leaf::space_for(added) <= std::min<size_t>(into.capacity, leaf::max_bytes);
    return fits && (rank > 0 || added.key == into.at(0).key) && with_item(&into, rank, added);
  }
  auto& parent = as_branch(at);
  auto& next = parent.slots[parent.locate(rank)];
  if (!insert_in_place(next.to, rank, added))
    return false;
  auto bytes = added.size() + tree::item_overhead_bytes;
  next = {next.to, next.items + 1, next.bytes + bytes, next.first};
  ++parent.items;
  parent.bytes += bytes;
  return true;
}

/// Requires that the old item has the same key and size.
node* overwrite(node* at, size_t rank, std::string_view value, tree_garbage& garbage) {
  if (at->is_leaf) {
    auto& owned = own_leaf(at, 0, garbage);
    std::copy(value.begin(), value.end(), const_cast<char*>(owned.at(rank).value.data()));
    return &owned;
  }
  auto& parent = own_branch(at, garbage);
  auto& next = parent.slots[parent.locate(rank)];
  next.to = overwrite(next.to, rank, value, garbage);
  return &parent;
}

// -- erasing ------------------------------------------------------------------

/// Returns null if no item remains.
node* erase_from(node* at, size_t first, size_t last, tree_garbage& garbage) {
  if (last - first == items_of(at)) {
    garbage.add(at);
    return nullptr;
  }
  if (at->is_leaf) {
    auto& owned = own_leaf(at, 0, garbage);
    owned.erase(first, last);
    if (owned.used + 32 >= owned.capacity / 2)
      return &owned;
    auto* smaller = copy_of(owned, 0, owned.count, 0);
    release(&owned);
    return smaller;
  }
  auto& parent = own_branch(at, garbage);
  auto left = last - first;
  auto begin = parent.locate(first), end = begin;
  replacement rest; // Only the first and the last child can keep items.
  for (; left > 0; ++end, first = 0) {
    auto count = std::min<size_t>(left, parent.slots[end].items - first);
    if (auto* kept = erase_from(parent.slots[end].to, first, first + count, garbage))
      rest.add(kept);
    left -= count;
  }
  parent.replace(begin, end, rest.all());
  if (rest.count != 1 || !is_half_full(rest.nodes[0].to)) // Reading the neighbours costs cache misses.
    merge_small(parent, begin, begin + rest.count, garbage);
  return &parent;
}

} // namespace

} // namespace tree_nodes

void tree::insert(size_t rank, item added, tree_garbage& garbage) {
  using namespace tree_nodes;
  check_invariant(rank <= size(), "tree", "an item is inserted after the end");
  if (!root_) {
    root_ = with_item(leaf::make(leaf::space_for(added)), 0, added);
    return;
  }
  if (insert_in_place(root_, rank, added))
    return;
  auto parts = insert_into(root_, rank, added, rank == 0 || rank == size(), garbage);
  root_ = parts.count == 1 ? parts.nodes[0].to : new branch;
  if (parts.count > 1)
    as_branch(root_).replace(0, 0, parts.all());
}

void tree::replace(size_t rank, item changed, tree_garbage& garbage) {
  check_invariant(rank < size(), "tree", "a missing item is replaced");
  if ((*this)[rank].size() == changed.size() && changed.size() < tree_nodes::leaf::max_bytes) {
    root_ = tree_nodes::overwrite(root_, rank, changed.value, garbage);
    return;
  }
  erase(rank, rank + 1, garbage);
  insert(rank, changed, garbage);
}

void tree::erase(size_t first, size_t last, tree_garbage& garbage) {
  check_invariant(first >= last || last <= size(), "tree", "missing items are erased");
  if (first < last)
    root_ = tree_nodes::erase_from(root_, first, last, garbage);
  while (root_ && !root_->is_leaf && root_->count == 1) {
    mark_rare<"tree: loses a level">();
    auto* only = tree_nodes::as_branch(root_).slots[0].to;
    ++only->references;
    tree_nodes::release(std::exchange(root_, only));
  }
}

bool tree::put(item added, tree_garbage& garbage) {
  auto found = find(added.key);
  if (found.value)
    replace(found.rank, added, garbage);
  else
    insert(found.rank, added, garbage);
  return !found.value;
}

} // namespace synod::trees
