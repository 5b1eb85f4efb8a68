#include "synod/actors/node/process/built_in.hpp"
#include "synod/actors/simulation/simulator.hpp"

int main(int argc, char** argv) {
  return synod::simulation::run_simulator(synod::built_in(), argc, argv);
}
