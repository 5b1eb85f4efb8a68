#include "synod/apps/store/state/collection.hpp"

#include "synod/apps/store/collections/sorted_set.hpp"
#include "synod/apps/store/protocol/packing.hpp"

#include <ranges>

namespace synod::redis {

namespace {

/// A member that was added again keeps its new score.
void return_member(collection& set, std::string_view order_key) {
  auto returned = sorted_set::ordered({order_key, {}});
  if (sorted_set{*set}.score(returned.member))
    return;
  if (sorted_set{*set}.has_index())
    set.put({sorted_set::hashed_key(returned.member), sorted_set::packed_score(returned.score)});
  set.put({order_key, {}});
  if (sorted_set{*set}.needs_index())
    set.assign(sorted_set{*set}.with_index());
}

void insert_popped(machine& owner, const receipt& popped) {
  std::vector<std::string_view> elements;
  if (!popped.is_packed)
    elements.push_back(popped.elements);
  for (unpacker from{popped.elements}; popped.is_packed && !from.rest.empty();)
    elements.push_back(from.text());
  owner.budget().count((elements.size() - 1) * cost::search);
  auto is_list = popped.type == value_type::list;
  collection target{owner, popped.key, popped.type};
  for (auto element : elements | std::views::reverse)
    if (is_list)
      target.insert(popped.is_left ? 0 : target->size(), {{}, element});
    else
      return_member(target, element);
  target.finish(!is_list ? "zadd" : popped.is_left ? "lpush" : "rpush");
}

} // namespace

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

void return_elements(machine& owner, const receipt& popped) {
  auto selected = owner.selected();
  owner.select(popped.database);
  auto* stored = owner.data().find(popped.key);
  auto needs_deadline = !stored && popped.expires != 0;
  if (stored && stored->type() != popped.type) {
    ++owner.receipts().dropped;
  } else if (!needs_deadline || popped.expires > owner.now()) {
    insert_popped(owner, popped);
    if (needs_deadline)
      owner.data().set_expiry(popped.key, popped.expires);
    ++owner.receipts().returned;
  }
  owner.select(selected);
}

} // namespace synod::redis
