#include <synod/simulation.hpp>

struct add { int64_t amount; };
struct value {};
struct counter {
  int64_t total = 0;
  int64_t apply(const add& x) { return total += x.amount; }
  int64_t query(const value&) const { return total; }
};

int main(int argc, char** argv) {
  auto machine = synod::machine<counter>("counter").command<add>("add").command<value>("value");
  return synod::simulation::run_simulator(machine, synod::simulation::examples(machine, add{1}, add{-7}, value{}), argc, argv);
}
