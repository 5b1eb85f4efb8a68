// The part of a `map` that does not depend on its types.
#pragma once

#include "synod/actors/role/machine/snapshot_sink.hpp"
#include "synod/apps/library/trees/tree.hpp"

#include <functional>

/// \cond
namespace synod::internal {

/// A tree that frees removed nodes in steps. Each change frees more nodes than it can allocate.
class byte_map {
public:
  const trees::tree& items() const { return items_; }
  /// Returns whether the key is new.
  bool put(std::string_view key, std::string_view value) { return items_.put({key, value}, collect()); }
  /// Puts `count` results of `next` into an empty map. Ascending keys are fastest.
  void fill(size_t count, const std::function<trees::item()>& next);
  /// Removes the ranks in [first, last).
  void erase(size_t first, size_t last);

  using encoder = std::function<std::string(trees::tree::iterator items)>;
  /// Returns a copy that releases its items as it encodes them. Requires that there is an item.
  std::unique_ptr<snapshot_sink::part> copy_for_snapshot(encoder encode) const;

private:
  class snapshot_part;

  trees::tree_garbage& collect();

  trees::tree items_;
  std::shared_ptr<trees::tree_garbage> garbage_; // shared by all copies; null before the first change
};

} // namespace synod::internal
/// \endcond
