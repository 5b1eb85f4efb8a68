#include "synod/actors/node/transport/system_config.hpp"

#include "synod/actors/node/transport/link_middleman.hpp"
#include "synod/actors/role/registry.hpp"

namespace synod {

system_config::system_config() : system_config{registry{}} {}

system_config::system_config(const registry& known) {
  load<loop_scheduler>();
  load<link_middleman>();
  known.add_messages_to(*this);
  set("scheduler.max-throughput", messages_per_turn);
  set("middleman.workers", size_t{0});                   // Messages are read in the loop.
  set("middleman.heartbeat-interval", caf::timespan{0}); // Links send their own heartbeats.
  set("logger.console", caf::atom("none"));
}

} // namespace synod
