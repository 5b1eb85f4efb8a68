#include "synod/actors/role/paxos_event.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod {

std::string to_string(paxos_event::kind what) {
  constexpr const char* names[]{"scout_started", "adopted",  "preempted", "abandoned",        "commander_started",
                                "decided",       "promised", "voted",     "recovery_started", "recovered"};
  return what < std::size(names) ? names[what] : "unknown"; // A peer may have a later release.
}

std::string to_string(const paxos_event& event) {
  return fmt::format("{}: node={} number={} ballot={} slot={} digest={:016x}", to_string(event.what), event.node, event.number,
                     to_string(event.under), event.slot, event.digest);
}

} // namespace synod
