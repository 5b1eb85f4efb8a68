#include "synod/apps/store/state/collection.hpp"

namespace synod::redis {

template <class Change>
void collection::change(Change perform) {
  auto& data = machine_.data();
  if (!changed_)
    found_ = changed_ = found_ ? &data.change(*found_) : &data.put(key_, type_, {}, 0);
  auto& items = changed_->items();
  auto before = items.bytes();
  perform(items, data.removed().trees);
  data.count_resized(before, items.bytes());
}

void collection::insert(size_t rank, item added) {
  change([&](tree& items, tree_garbage& garbage) { items.insert(rank, added, garbage); });
}

void collection::replace(size_t rank, item changed) {
  change([&](tree& items, tree_garbage& garbage) { items.replace(rank, changed, garbage); });
}

void collection::erase(size_t first, size_t last) {
  if (first < last)
    change([&](tree& items, tree_garbage& garbage) { items.erase(first, last, garbage); });
}

bool collection::put(item added) {
  auto found = (*this)->find(added.key);
  if (found.value)
    replace(found.rank, added);
  else
    insert(found.rank, added);
  return !found.value;
}

bool collection::remove(std::string_view key) {
  auto found = (*this)->find(key);
  erase(found.rank, found.rank + found.value.has_value());
  return found.value.has_value();
}

void collection::touch() {
  change([](tree&, tree_garbage&) {});
}

void collection::assign(tree replacement) {
  change([&](tree& items, tree_garbage& garbage) { garbage.add(std::exchange(items, std::move(replacement))); });
}

void collection::finish(std::string_view action) {
  if (!changed_)
    return;
  machine_.notify(class_of(type_), action, key_);
  if (!changed_->items().empty())
    return;
  found_ = changed_ = nullptr;
  machine_.data().erase(key_);
  machine_.notify(change_class::generic, "del", key_);
}

void store_collection(machine& owner, std::string_view key, value_type type, tree items, std::string_view action) {
  if (!items.empty()) {
    owner.data().put(key, type, std::move(items), 0);
    owner.notify(class_of(type), action, key);
  } else if (owner.data().erase(key)) {
    owner.notify(change_class::generic, "del", key);
  }
}

void return_element(machine& owner, const receipt& popped) {
  auto selected = owner.selected();
  owner.select(popped.database);
  if (auto* stored = owner.data().find(popped.key); stored && stored->type() != value_type::list) {
    ++owner.receipts().dropped;
  } else {
    collection list{owner, popped.key, value_type::list};
    list.insert(popped.is_left ? 0 : list->size(), {{}, popped.element});
    list.finish(popped.is_left ? "lpush" : "rpush");
    ++owner.receipts().returned;
  }
  owner.select(selected);
}

} // namespace synod::redis
