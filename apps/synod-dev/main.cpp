#include "synod/actors/library/embedding/run.hpp"
#include "synod/actors/page/with_page.hpp"
#include "synod/actors/redis/with_gateway.hpp"
#include "synod/actors/redis/with_store.hpp"

int main(int argc, char** argv) {
  return synod::run_dev(synod::with_page(synod::with_gateway(synod::with_store())), argc, argv);
}
