// Frees deleted data in steps.
#pragma once

#include "synod/actors/redis/store/shards.hpp"

#include <deque>
#include <vector>

namespace synod::redis {

/// Owns data that is no longer part of the state. Freeing a million keys at once would block all roles for 100 ms.
///
/// Bound: the owner must free at least as fast as commands allocate.
class garbage {
public:
  tree_garbage trees;

  /// Frees the entry at once, except for a large tree.
  void add(entry_ptr removed);
  void add(std::deque<entry_ptr> removed);
  /// The shards are freed only after all other owners have released them.
  void add(std::shared_ptr<shards> removed) { shards_.push_back({std::move(removed)}); }

  /// Frees about this many allocations. Returns how many of them remain for other garbage.
  size_t free_some(size_t count);

private:
  struct removed_shards {
    std::shared_ptr<shards> all;
    size_t next = 0;
  };

  size_t free_entry(entry_ptr removed);

  std::vector<std::deque<entry_ptr>> entries_;
  std::vector<removed_shards> shards_;
};

} // namespace synod::redis
