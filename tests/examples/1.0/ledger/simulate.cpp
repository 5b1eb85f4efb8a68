// ledger-sim: synod-sim for the ledger.
#include "ledger.hpp"

#include <synod/simulation.hpp>

int main(int argc, char** argv) {
  using namespace synod::simulation;
  const auto machine = ledger::machine();
  auto next = [&](random_stream& random, uint32_t) {
    auto name = [&] { return random.of<std::string>({"anna", "bert", "cleo", "dora"}); };
    switch (random.below(10)) {
      case 0:
        return machine.words_of(ledger::create_tables{});
      case 1:
        return machine.words_of(ledger::open_account{name(), 100});
      case 2:
        return machine.words_of(ledger::balance{name()});
      case 3:
        return machine.words_of(ledger::total{});
      case 4:
        return machine.words_of(ledger::payments{name()});
      default:
        return machine.words_of(ledger::transfer{name(), name(), random.between(0, 80)});
    }
  };
  return run_simulator(machine, {.machine = machine.name(), .options = {}, .roles = {}, .next = next, .check = {}}, argc, argv);
}
