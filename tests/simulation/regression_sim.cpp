// synod-sim with the scenarios that guard against regressions.
#include "simulation/scenarios/scenarios.hpp"

#include "synod/actors/redis/with_gateway.hpp"
#include "synod/actors/redis/with_store.hpp"
#include "synod/actors/simulation/program_options.hpp"

int main(int argc, char** argv) {
  using namespace synod;
  return simulation::simulate(with_gateway(with_store()), {{.program = "regression-sim"}, simulation::all_scenarios()}, argc,
                              argv);
}
