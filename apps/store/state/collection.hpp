// Changes the collection of one key.
#pragma once

#include "synod/apps/store/state/machine.hpp"

namespace synod::redis {

/// Gives a command the tree of a key in the selected database, and keeps the store's size, versions and snapshot in step. An
/// absent key reads as an empty tree, and is created by the first change. Without a change, the key keeps its version.
///
/// Nothing else may change the key while this object is in use.
class collection {
public:
  /// `key` must outlive this object. Throws `refusal` if the key has another type.
  collection(machine& owner, std::string_view key, value_type type)
    : machine_{owner}, key_{key}, type_{type}, found_{owner.find(key, type)} {}

  const tree& operator*() const { return found_ ? found_->items() : none_; }
  const tree* operator->() const { return &**this; }
  std::string_view key() const { return key_; }

  // See `tree`. The first change invalidates earlier results of `operator*`.
  void insert(size_t rank, item added);
  void replace(size_t rank, item changed);
  void erase(size_t first, size_t last);
  bool put(item added);
  /// Removes the item with this key. Returns whether it existed.
  bool remove(std::string_view key);
  /// Counts as a change, although no item changes.
  void touch();
  /// Replaces all items.
  void assign(tree items);

  /// Call after the last change, if there may have been one. Reports the change, and deletes the key if it is empty.
  void finish(std::string_view action);

private:
  template <class Change>
  void change(Change perform);

  machine& machine_;
  std::string_view key_;
  value_type type_;
  const entry* found_;
  entry* changed_ = nullptr;
  tree none_;
};

/// Replaces a key of any type by a collection, and reports the change. Deletes the key if `items` is empty.
void store_collection(machine& owner, std::string_view key, value_type type, tree items, std::string_view action);

/// Puts popped elements back where they came from, even in a full store. A key that they create gets the deadline that it had at
/// the pop. Drops them if that has passed, or if the key has another type.
void return_elements(machine& owner, const receipt& popped);

} // namespace synod::redis
