#include "synod/apps/store/state/garbage.hpp"

#include <algorithm>

namespace synod::redis {

void garbage::add(entry_ptr removed) {
  if (!removed->is_string())
    trees.add(std::move(removed->items()));
}

void garbage::add(std::deque<entry_ptr> removed) {
  if (!removed.empty())
    entries_.push_back(std::move(removed));
}

/// Returns the cost in allocations. Returning the pages of a large value takes longer than freeing a small one.
size_t garbage::free_entry(entry_ptr removed) {
  auto cost = 1 + removed->value().size() / 4096;
  add(std::move(removed));
  return cost;
}

size_t garbage::free_some(size_t count) {
  count = trees.free_some(copies.free_some(count));
  while (count > 0 && !entries_.empty()) {
    count -= std::min(count, free_entry(std::move(entries_.back().back())));
    entries_.back().pop_back();
    if (entries_.back().empty())
      entries_.pop_back();
  }
  for (auto& [all, next] : shards_)
    for (; count > 0 && next < shard_count && all.use_count() == 1; ++next) {
      auto emptied = std::move(all->tables[next]);
      for (auto& stored : emptied) // Safe, because the table is destroyed without another lookup.
        count -= std::min(count, free_entry(std::move(const_cast<entry_ptr&>(stored))));
    }
  std::erase_if(shards_, [](auto& removed) { return removed.next == shard_count; });
  return trees.free_some(count);
}

} // namespace synod::redis
