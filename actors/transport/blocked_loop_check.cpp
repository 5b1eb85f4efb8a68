#include "synod/actors/transport/blocked_loop_check.hpp"

#include <spdlog/fmt/fmt.h>

#include <utility>

namespace synod {

void blocked_loop_check::sample() {
  constexpr int first_warning = 2, warning_period = 50; // in samples
  auto* role = activity_.role.load();
  auto turn = activity_.turns.load();
  samples_ = std::exchange(last_turn_, turn) == turn && role ? samples_ + 1 : 0;
  if (samples_ > 0)
    activity_.blocker = role;
  if (samples_ % warning_period == first_warning)
    activity_.warn(fmt::format("role {} has blocked all other roles for {} ms, which can cause elections; roles, callbacks and "
                               "state machines must not sleep, wait or compute for long",
                               role, (samples_ * watchdog::interval).count()));
}

} // namespace synod
