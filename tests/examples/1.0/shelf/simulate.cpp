// shelf-sim: synod-sim for the shelf.
#include "shelf.hpp"

#include <synod/simulation.hpp>

int main(int argc, char** argv) {
  using namespace shelf;
  auto commands = synod::simulation::examples(machine(), append{"a", "1"}, append{"a", "2"}, append{"b", "3"}, erase{"a"},
                                              erase{"b"}, get{"a"}, get{"b"});
  return synod::simulation::run_simulator(machine(), commands, argc, argv);
}
