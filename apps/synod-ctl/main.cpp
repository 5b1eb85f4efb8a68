#include "synod/actors/control/run_control.hpp"
#include "synod/actors/node/process/built_in.hpp"

int main(int argc, char** argv) {
  synod::run_control(synod::built_in(), argc, argv);
}
