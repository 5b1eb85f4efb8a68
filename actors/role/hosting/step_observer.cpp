#include "synod/actors/role/hosting/step_observer.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod {

bool refuse_wait(caf::abstract_actor& requester, caf::message_id response) {
  auto* activity = loop_activity::current;
  // A blocking actor of another process is a proxy here, which lacks the flag.
  if (!activity || !requester.getf(caf::abstract_actor::is_blocking_flag))
    return false;
  auto* role = loop_activity::running_role();
  auto why = fmt::format("{}{} must not wait for another actor, because all roles share one thread; use request(...).then(...). "
                         "Instead of CAF's remote_spawn, use synod::remote_actors",
                         role ? "role " : "an actor", role ? role : "");
  if (activity->warn)
    activity->warn("refused a request: " + why);
  requester.enqueue(nullptr, response, caf::make_message(runtime_failure(why)), nullptr);
  return true;
}

} // namespace synod
