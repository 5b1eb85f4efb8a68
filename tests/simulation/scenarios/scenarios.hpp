// The scenarios that guard against regressions. Unless a scenario says otherwise, messages take 0.2 ms and options have their
// defaults.
#pragma once

#include "synod/apps/simulation/scenarios/scenario.hpp"

namespace synod::simulation {

/// Returns the scenarios of this directory, after the `paper_scenarios`.
std::span<const scenario> all_scenarios();

std::span<const scenario> batching_scenarios();
std::span<const scenario> cut_scenarios();
std::span<const scenario> damage_scenarios();
std::span<const scenario> deadline_scenarios();
std::span<const scenario> disk_outage_scenarios();
std::span<const scenario> expiry_scenarios();
std::span<const scenario> failover_scenarios();
std::span<const scenario> bootstrap_scenarios();
std::span<const scenario> health_scenarios();
std::span<const scenario> interruption_scenarios();
std::span<const scenario> lag_scenarios();
std::span<const scenario> late_command_scenarios();
std::span<const scenario> limit_scenarios();
std::span<const scenario> member_scenarios();
std::span<const scenario> ordering_scenarios();
std::span<const scenario> outsider_scenarios();
std::span<const scenario> overload_scenarios();
std::span<const scenario> preference_scenarios();
std::span<const scenario> queue_scenarios();
std::span<const scenario> rare_scenarios();
std::span<const scenario> relay_scenarios();
std::span<const scenario> replacement_scenarios();
std::span<const scenario> restart_scenarios();
std::span<const scenario> restore_scenarios();
std::span<const scenario> script_scenarios();
std::span<const scenario> sentinel_scenarios();
std::span<const scenario> slow_scenarios();
std::span<const scenario> storage_scenarios();
std::span<const scenario> upgrade_scenarios();

} // namespace synod::simulation
