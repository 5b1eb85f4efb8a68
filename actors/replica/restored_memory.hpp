// Finds the memory of the smallest voting replica of a restored cluster.
#pragma once

#include "synod/messages/configuration.hpp"

#include <algorithm>
#include <cstdint>

namespace synod {

/// A restored cluster starts with one member and with the limits of other hosts. That member therefore puts the lowest memory
/// that it has seen into its batches, until all acceptors of its cluster file are members. See `machine_limits::fit_into`.
class restored_memory {
public:
  /// For a node that was not restored, or does not know its memory.
  restored_memory() = default;
  /// `acceptors` is their number in the cluster file.
  restored_memory(uint64_t own_bytes, size_t acceptors) : lowest_bytes_{own_bytes}, acceptors_{acceptors} {}

  /// Counts a member or joiner with a replica and an acceptor. Ignores the value 0.
  void on_voter(uint64_t bytes) {
    if (bytes > 0 && acceptors_ > 1)
      lowest_bytes_ = std::min(lowest_bytes_, bytes);
  }

  /// Returns the value for the next batch, or 0 once the cluster is complete or has lost a member.
  [[nodiscard]] uint64_t for_batch(const configurations& members) const {
    if (lowest_bytes_ == 0 || members.empty() || !members.latest().removed().empty())
      return 0;
    return members.latest().number() == 0 || members.latest().acceptors().size() < acceptors_ ? lowest_bytes_ : 0;
  }

private:
  uint64_t lowest_bytes_ = 0;
  size_t acceptors_ = 0;
};

} // namespace synod
