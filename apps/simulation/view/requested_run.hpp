// The run that the address of the web UI names.
#pragma once

#include "synod/apps/simulation/faults/mutants.hpp"
#include "synod/apps/simulation/scenarios/scenario.hpp"

#include <map>

namespace synod::simulation {

/// The name of a cluster without a script, in place of a scenario.
constexpr const char* sandbox_name = "sandbox";

struct requested_run {
  static constexpr size_t max_interventions = 100;

  run_options options;
  const mutant_role* mutant = nullptr;
};

/// Returns the scenario in which a cluster of 1 to 7 nodes only starts.
const scenario& sandbox(unsigned nodes);

/// Returns the parameters that name a run, as a JSON object. Omits the defaults of a random run.
std::string parameters_json(const run_options& options);

/// Reads the parameters scenario, seed, nodes, mutant, and do1, do2, ... Without a scenario, the parameters describe a random run
/// like the options of synod-sim, and `given` provides its workload. Returns an `invalid_input` error for a wrong parameter.
caf::expected<requested_run> parse_run(const std::map<std::string, std::string>& parameters, const run_options& given,
                                       std::span<const scenario> stories);

/// Runs it, and returns the result of `recorder::to_json`.
std::string record_run(const requested_run& wanted, registry known);

} // namespace synod::simulation
