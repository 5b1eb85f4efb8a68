// ledger-node: a synod-node that knows the ledger.
#include "ledger.hpp"

#include <synod/gateway.hpp>

int main(int argc, char** argv) {
  auto known = synod::with_gateway();
  known.add(ledger::machine());
  return synod::run_node(known, argc, argv);
}
