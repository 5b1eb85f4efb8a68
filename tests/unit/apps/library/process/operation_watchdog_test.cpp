#include "synod/apps/library/process/operation_watchdog.hpp"

#include <doctest/doctest.h>

namespace synod::operation_watchdog_test {

using namespace std::chrono_literals;
using verdict = operation_limits::verdict;

struct samples {
  /// Returns the number of warnings.
  int run_for(std::chrono::milliseconds length) {
    auto warnings = 0;
    for (; length > 0ms; length -= operation_limits::interval) {
      auto last = subject.on_sample(running);
      REQUIRE(last != verdict::interrupts);
      warnings += last == verdict::warns;
    }
    return warnings;
  }

  operation_limits subject;
  operation_tracker::running_operation running{{5}, "add", 20s};
};

TEST_CASE_FIXTURE(samples, "an operation gets one warning, and is interrupted after its own time limit") {
  CHECK(run_for(19s) == 1);
  ++running.id.index;
  CHECK(run_for(20s) == 1);
  CHECK(subject.on_sample(running) == verdict::interrupts);
}

TEST_CASE_FIXTURE(samples, "the time for which an operation waits for a snapshot does not count") {
  running.time_limit = 0s;
  run_for(200s);
  running.time_limit = 1s;
  run_for(800ms);
}

} // namespace synod::operation_watchdog_test
