#include "synod/actors/control/run_control.hpp"
#include "synod/actors/redis/with_gateway.hpp"

int main(int argc, char** argv) {
  synod::run_control(synod::with_gateway(), argc, argv);
}
