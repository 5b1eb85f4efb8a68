// The actor system as Synod sets it up.
#pragma once

#include "synod/actors/transport/loop_scheduler.hpp"
#include "synod/messages/roles.hpp"

#include <caf/all.hpp>

namespace synod {

class registry;

/// Configures CAF to run actors, links and client sockets in one thread (loop_scheduler.hpp). An actor handles at most
/// `messages_per_turn` messages before the next actor runs.
class system_config : public caf::actor_system_config {
public:
  static constexpr size_t messages_per_turn = 256;

  /// Registers Synod's own message types.
  system_config();
  /// Registers Synod's own message types and those of `known`.
  explicit system_config(const registry& known);
};

/// Throws `std::system_error` if the process cannot start the threads of an actor system. CAF cannot recover from that error.
void probe_threads();

} // namespace synod
