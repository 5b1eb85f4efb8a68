#include "simulation/scenarios/scenarios.hpp"

namespace synod::simulation {

std::span<const scenario> all_scenarios() {
  static const auto all = [] {
    std::vector<scenario> found;
    for (auto part :
         {paper_scenarios(),       failover_scenarios(),     expiry_scenarios(),     limit_scenarios(),    member_scenarios(),
          restore_scenarios(),     upgrade_scenarios(),      health_scenarios(),     sentinel_scenarios(), slow_scenarios(),
          cut_scenarios(),         queue_scenarios(),        script_scenarios(),     overload_scenarios(), rare_scenarios(),
          bootstrap_scenarios(),   replacement_scenarios(),  damage_scenarios(),     restart_scenarios(),  storage_scenarios(),
          lag_scenarios(),         interruption_scenarios(), preference_scenarios(), relay_scenarios(),    ordering_scenarios(),
          disk_outage_scenarios(), late_command_scenarios(), outsider_scenarios(),   batching_scenarios(), deadline_scenarios()})
      found.insert(found.end(), part.begin(), part.end());
    return found;
  }();
  return all;
}

} // namespace synod::simulation
