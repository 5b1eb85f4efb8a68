#include "synod/gateway.hpp"
#include "synod/page.hpp"
#include "synod/store.hpp"

int main(int argc, char** argv) {
  return synod::run_dev(synod::with_page(synod::with_gateway(synod::with_store())), argc, argv);
}
