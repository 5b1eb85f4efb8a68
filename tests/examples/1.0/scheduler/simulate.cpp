// scheduler-sim: synod-sim for the scheduler and its roles.
#include "roles.hpp"
#include "workload.hpp"

int main(int argc, char** argv) {
  return synod::simulation::run_simulator(jobs::all_roles(), jobs::workload(), argc, argv);
}
