// shelf-node: synod-node that knows the shelf.
#include "shelf.hpp"

#include <synod/gateway.hpp>

int main(int argc, char** argv) {
  auto known = synod::with_gateway();
  known.add(shelf::machine());
  return synod::run_node(known, argc, argv);
}
