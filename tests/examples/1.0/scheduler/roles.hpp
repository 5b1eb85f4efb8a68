// The roles of the scheduler. The role tutorial explains them.
#pragma once

#include "jobs.hpp"

#include <synod/gateway.hpp>

namespace jobs {

void add_scheduler(synod::registry& known);
void add_exporter(synod::registry& known);
void add_clock_roles(synod::registry& known);

/// Returns the state machine, the gateway and the roles above.
inline synod::registry all_roles() {
  auto known = synod::with_gateway();
  known.add(machine);
  add_scheduler(known);
  add_exporter(known);
  add_clock_roles(known);
  return known;
}

} // namespace jobs
