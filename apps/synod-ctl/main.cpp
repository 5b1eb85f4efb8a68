#include "synod/actors/control/run_control.hpp"
#include "synod/actors/redis/with_gateway.hpp"
#include "synod/actors/redis/with_store.hpp"

int main(int argc, char** argv) {
  synod::run_control(synod::with_gateway(synod::with_store()), argc, argv);
}
