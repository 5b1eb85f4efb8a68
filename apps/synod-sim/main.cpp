#include "synod/actors/redis/with_gateway.hpp"
#include "synod/actors/redis/with_store.hpp"
#include "synod/actors/simulation/simulator.hpp"

int main(int argc, char** argv) {
  return synod::simulation::run_simulator(synod::with_gateway(synod::with_store()), argc, argv);
}
