#include "synod/actors/library/embedding/run.hpp"
#include "synod/actors/node/process/built_in.hpp"

int main(int argc, char** argv) {
  return synod::run_dev(synod::built_in(), argc, argv);
}
