// scheduler-sim: synod-sim for the scheduler and its roles.
#include "jobs.hpp"
#include "roles.hpp"
#include "workload.hpp"

#include <synod/actors/simulation/simulator.hpp>

int main(int argc, char** argv) {
  auto known = jobs::all_roles();
  known.add(jobs::machine);
  return synod::simulation::run_simulator(known, jobs::workload(), argc, argv);
}
