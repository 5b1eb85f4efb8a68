// Merges the decisions that several replicas send.
#pragma once

#include "synod/messages/roles.hpp"

namespace synod {

/// Returns each slot once, in order, starting with the first one that arrives. Decisions after a hole wait, because a slower
/// replica may still fill it. The hole is skipped after `max_wait`, or when more than `max_bytes` wait.
class decision_order {
public:
  using time_point = caf::actor_clock::time_point; ///< of the actor's clock

  static constexpr std::chrono::seconds max_wait{1};
  static constexpr size_t max_bytes = 16u << 20;

  /// Ignores a slot that was already added, returned or skipped.
  void add(const message<schema::Pvalue>& decided, time_point now);
  /// Returns the next decision, or null if none is due.
  message<schema::Pvalue> take(time_point now);
  bool empty() const { return waiting_.empty(); }
  /// Returns the number of slots in all skipped holes.
  uint64_t skipped() const { return skipped_; }

private:
  struct arrival {
    message<schema::Pvalue> decided;
    time_point time;
  };

  std::map<slot_number, arrival> waiting_;
  size_t bytes_ = 0;
  slot_number next_ = 0; // 0 before the first decision
  uint64_t skipped_ = 0;
};

} // namespace synod
