// The times that decide about liveness.
#pragma once

#include <chrono>
#include <cstdint>

namespace synod {

/// Derives every time after which a node, a leader or a session counts as gone from the options of `[leader]`. Raising
/// `min-timeout` therefore keeps their order, on which the promises of messages/protocol.md ("Timing") rest.
///
/// The pauses between repeated questions are local to their roles, because nothing else depends on them.
struct timing {
  using milliseconds = std::chrono::milliseconds;

  milliseconds ping_interval{100}; ///< between two heartbeats of a leader, and between two pings
  milliseconds min_timeout{500};   ///< silence of the active leader after which another leader asks for an election
  milliseconds max_timeout{5000};  ///< of that timeout, which grows while leaders preempt each other

  // -- leaders

  /// Returns for how long a heartbeat proves that its sender is alive. An acceptor agrees to no election in that time.
  constexpr milliseconds support() const { return 3 * min_timeout / 5; }

  // -- nodes and sessions

  /// Returns whether the times have the order that the protocol needs. The check of the cluster file ensures that.
  constexpr bool is_ordered() const {
    return ping_interval < support()  // Support lasts from one heartbeat to the next.
           && support() < min_timeout // Acceptors have lost a dead leader when the first question arrives.
           && min_timeout <= max_timeout;
  }
};

static_assert(timing{}.is_ordered());

} // namespace synod
