// The actor system as Synod sets it up.
#pragma once

#include "synod/actors/node/transport/link_middleman.hpp"
#include "synod/actors/node/transport/loop_scheduler.hpp"
#include "synod/actors/role/registry.hpp"
#include "synod/messages/roles.hpp"

#include <caf/all.hpp>

namespace synod {

/// Configures CAF to run actors, links and client sockets in one thread (loop_scheduler.hpp). An actor handles at most
/// `messages_per_turn` messages before the next actor runs.
class system_config : public caf::actor_system_config {
public:
  static constexpr size_t messages_per_turn = 256;

  explicit system_config(const registry& known = {}) {
    load<loop_scheduler>();
    load<link_middleman>();
    known.add_messages_to(*this);
    set("scheduler.max-throughput", messages_per_turn);
    set("middleman.workers", size_t{0});                   // Messages are read in the loop.
    set("middleman.heartbeat-interval", caf::timespan{0}); // Links send their own heartbeats.
    set("logger.console", caf::atom("none"));
  }
};

} // namespace synod
