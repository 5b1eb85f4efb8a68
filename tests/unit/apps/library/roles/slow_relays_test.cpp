#include "synod/apps/library/roles/slow_relays.hpp"

#include <doctest/doctest.h>

namespace synod::slow_relays_test {

using namespace std::chrono_literals;

namespace {

struct fixture {
  bool arrives(std::chrono::milliseconds delay, size_t bytes = 0) {
    return subject.on_envelope(1, now.time_since_epoch() / 1ms * 1ms + clock_offset - delay, bytes, now);
  }
  /// The relay gets a value in each `input`, and needs `output` for each.
  int values_until_report(std::chrono::milliseconds input, std::chrono::milliseconds output) {
    int count = 1;
    for (; !arrives(2s + (count - 1) * (output - input)); now += output)
      ++count;
    return count;
  }

  slow_relays subject;
  slow_relays::time_point now{1h};
  std::chrono::milliseconds clock_offset = 7h;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a relay with a twentieth of the rate is reported after five values, and then once a second") {
  CHECK(values_until_report(8ms, 160ms) == 5);
  CHECK_FALSE(arrives(5s));
  now += 1s;
  CHECK(arrives(6s));
}

TEST_CASE_FIXTURE(fixture, "a relay with half of the rate is reported only when its queue is 3 s long") {
  CHECK(values_until_report(8ms, 16ms) == 377);
}

TEST_CASE_FIXTURE(fixture, "a large value allows a longer delay, also for the values after it") {
  arrives(0ms);
  now += 4s;
  CHECK_FALSE(arrives(4s, 4'000'000));
  CHECK_FALSE(arrives(4s));
  now += 8s;
  CHECK(arrives(4s));
}

TEST_CASE_FIXTURE(fixture, "a drifting or restarted clock accuses no relay") {
  for (int i = 0; i < 1000; ++i, now += 10s, clock_offset -= 5ms)
    REQUIRE_FALSE(arrives(0ms));
  subject.forget_clock(1);
  clock_offset = 0h;
  CHECK_FALSE(arrives(0ms));
}

} // namespace synod::slow_relays_test
