#include "synod/apps/library/trees/tree_builder.hpp"

namespace synod::trees {

namespace tree_nodes {

namespace {

node* with_last_child(branch* parent, node* last) {
  parent->replace(parent->count, parent->count, std::array{child_of(last)});
  return parent;
}

/// Adds a leaf after the last one below `at`, and returns null. If `at` is full, returns its new right neighbour instead.
node* append_leaf(node* at, node* last) {
  if (at->is_leaf)
    return last;
  auto& parent = as_branch(at);
  auto* below = parent.children().back().to;
  auto* neighbour = append_leaf(below, last);
  if (neighbour && parent.count >= branch::max_children)
    return with_last_child(new branch, neighbour);
  if (neighbour)
    with_last_child(&parent, neighbour);
  else
    parent.replace(parent.count - 1, parent.count, std::array{child_of(below)});
  return nullptr;
}

} // namespace

} // namespace tree_nodes

void tree_builder::push_back(item added) {
  using tree_nodes::leaf;
  auto space = leaf::space_for(added);
  if (count_ * sizeof(uint16_t) + item_bytes_ + space > leaf::max_bytes)
    finish_leaf();
  if (space > leaf::max_bytes) {
    auto* alone = leaf::make(space);
    alone->insert(0, added);
    return attach(alone);
  }
  offsets_[count_++] = static_cast<uint16_t>(item_bytes_);
  item_bytes_ = static_cast<size_t>(leaf::pack(added, items_.data() + item_bytes_) - items_.data());
  content_bytes_ += added.size();
}

tree tree_builder::finish() {
  finish_leaf();
  return std::move(built_);
}

void tree_builder::finish_leaf() {
  if (count_ > 0)
    attach(tree_nodes::leaf::make({offsets_.data(), count_}, {items_.data(), item_bytes_}, content_bytes_));
  count_ = item_bytes_ = content_bytes_ = 0;
}

void tree_builder::attach(tree_nodes::leaf* last) {
  using namespace tree_nodes;
  auto& root = built_.root_;
  if (!root) {
    root = last;
  } else if (auto* neighbour = append_leaf(root, last)) {
    root = with_last_child(new branch, root);
    with_last_child(&as_branch(root), neighbour);
  }
}

} // namespace synod::trees
