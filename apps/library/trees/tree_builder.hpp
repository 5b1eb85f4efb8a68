// Builds a tree from items in their final order.
#pragma once

#include "synod/apps/library/trees/tree_nodes.hpp"

namespace synod::trees {

/// Allocates each leaf once, and visits the branches once for each leaf. `tree::push_back` visits them for each item, and copies
/// a growing leaf many times.
class tree_builder {
public:
  /// Copies the item. Throws `std::bad_alloc`.
  void push_back(item added);
  /// Returns the tree, and starts an empty one.
  tree finish();

private:
  void finish_leaf();
  void attach(tree_nodes::leaf* last);

  tree built_;
  // The next leaf. An item takes at least 3 bytes.
  std::array<uint16_t, tree_nodes::leaf::usual_max_bytes / 3> offsets_;
  std::array<char, tree_nodes::leaf::usual_max_bytes> items_;
  size_t count_ = 0;
  size_t item_bytes_ = 0;
  size_t content_bytes_ = 0;
};

} // namespace synod::trees
