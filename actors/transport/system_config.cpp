#include "synod/actors/transport/system_config.hpp"

#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/registry.hpp"
#include "synod/actors/transport/link_middleman.hpp"

#include <future>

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

void probe_threads() {
  constexpr int count = 7;
  std::vector<std::jthread> threads;
  std::promise<void> may_end; // Its destructor releases the threads.
  auto end = may_end.get_future().share();
  threads.reserve(count);
  for (int i = 0; i < count; ++i)
    threads.emplace_back([end] { end.wait(); });
}

} // namespace synod
