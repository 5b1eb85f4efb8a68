// Values with ascending numbers, which mostly leave in that order.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

namespace synod {

/// A map for calls in flight. Unlike a tree or a hash table, it uses memory in sequence, which avoids a cache miss for each call.
///
/// Bound: a removed value leaves a hole, and at most half of all entries are holes.
template <class Value>
class numbered_queue {
public:
  /// `number` must be higher than all earlier ones.
  void push(uint64_t number, Value&& value) { entries_.emplace_back(number, std::move(value)); }

  /// Returns the value, or null if there is none. The pointer is valid until the next `take`.
  Value* find(uint64_t number) {
    if (entries_.empty() || number > entries_.back().first)
      return nullptr;
    auto& found = lower_bound(number);
    return found.first == number && found.second ? &*found.second : nullptr;
  }

  /// Removes and returns the value, or returns `nullopt` if there is none.
  std::optional<Value> take(uint64_t number) {
    if (!find(number))
      return std::nullopt;
    auto taken = std::exchange(lower_bound(number).second, std::nullopt);
    for (++holes_; holes_ > 0 && !entries_.front().second; --holes_)
      entries_.pop_front();
    if (holes_ > 0 && 2 * holes_ > entries_.size())
      holes_ -= std::erase_if(entries_, [](auto& each) { return !each.second; });
    return taken;
  }

  /// Calls `visit(number, value)` in ascending order.
  void for_each(auto visit) const {
    for (auto& [number, value] : entries_)
      if (value)
        visit(number, *value);
  }

  /// Returns the number of values and holes.
  size_t held_entries() const { return entries_.size(); }

private:
  using entry = std::pair<uint64_t, std::optional<Value>>;

  entry& lower_bound(uint64_t number) {
    return entries_.front().first == number ? entries_.front() : *std::ranges::lower_bound(entries_, number, {}, &entry::first);
  }

  std::deque<entry> entries_;
  size_t holes_ = 0;
};

} // namespace synod
