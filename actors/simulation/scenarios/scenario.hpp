// Stories about a whole cluster, in virtual time.
#pragma once

#include "synod/actors/simulation/run.hpp"

#include <span>

namespace synod::simulation {

class scripted_cluster;

/// A script of commands and faults with exact limits. The seed varies only the order of steps and the small delays, so the claim
/// must hold for every seed. All invariants are checked too.
struct scenario {
  const char* name;
  const char* claim;
  void (*play)(scripted_cluster& cluster);
};

std::span<const scenario> scenarios();

/// Runs `options.story` with `options.seed`. A false claim is reported as a violation of "scenario".
run_result run_scenario(const run_options& options, const registry& known, tracing traced);

} // namespace synod::simulation
