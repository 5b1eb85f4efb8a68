#include "synod/actors/role/diagnostics/check_invariant.hpp"

#include "synod/actors/role/diagnostics/never_destroyed.hpp"
#include "synod/actors/role/running/crash_report.hpp"
#include "synod/actors/role/running/loop_activity.hpp"

#include <cstdio>
#include <utility>

#include <unistd.h>

namespace synod {

namespace {

violation_handler& current_handler() {
  static auto& current = never_destroyed(violation_handler{});
  return current;
}

} // namespace

violation_handler set_violation_handler(violation_handler handler) {
  return std::exchange(current_handler(), std::move(handler));
}

void fail_invariant(std::string_view invariant, const std::string& details) {
  if (auto& handler = current_handler())
    handler(invariant, details);
  if (auto* activity = loop_activity::current; loop_activity::running_role() && activity->fail) {
    activity->fail(fmt::format("invariant {} is violated: {}", invariant, details));
    throw violated_invariant{};
  }
  limit_exit_time();
  write_last_words(fmt::format("invariant {} is violated: {}; stopping the process\n", invariant, details));
  report_interruption("was running");
  ::_exit(1);
}

} // namespace synod
