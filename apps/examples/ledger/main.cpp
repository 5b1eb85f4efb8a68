// ledger-node and ledger-ctl: synod-node and synod-ctl that know the ledger.
#include "ledger.hpp"

#include <synod/actors/control/run_control.hpp>
#include <synod/actors/library/embedding/run.hpp>
#include <synod/actors/redis/with_gateway.hpp>

#include <string_view>

int main(int argc, char** argv) {
  auto known = synod::with_gateway();
  known.add(ledger::machine());
  if (std::string_view{argv[0]}.ends_with("ledger-ctl"))
    synod::run_control(known, argc, argv);
  return synod::run_node(known, argc, argv);
}
