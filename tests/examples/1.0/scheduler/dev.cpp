// scheduler-dev: all nodes of a cluster file in one process.
#include "roles.hpp"

#include <synod/web_ui.hpp>

int main(int argc, char** argv) {
  return synod::run_dev(synod::with_web_ui(jobs::all_roles()), argc, argv);
}
