#include "synod/actors/library/roles/slow_relays.hpp"

#include <doctest/doctest.h>

namespace synod::slow_relays_test {

using namespace std::chrono_literals;

namespace {

struct fixture {
  bool arrives(std::chrono::milliseconds delay, size_t bytes = 0) {
    return subject.on_envelope(1, now.time_since_epoch() / 1ms * 1ms + clock_offset - delay, bytes, now);
  }

  slow_relays subject;
  slow_relays::time_point now{1h};
  std::chrono::milliseconds clock_offset = 7h;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a relay is slow if its delay has grown by more than 300 ms, and is reported once a second") {
  CHECK_FALSE(arrives(2s));
  CHECK_FALSE(arrives(2300ms));
  CHECK(arrives(2301ms));
  CHECK_FALSE(arrives(5s));
  now += 1s;
  CHECK(arrives(5s));
}

TEST_CASE_FIXTURE(fixture, "a large value excuses its own delay, and that of the values after it") {
  arrives(0ms);
  CHECK_FALSE(arrives(2s, 2'000'000));
  CHECK_FALSE(arrives(2s));
  now += 4s;
  CHECK(arrives(2s));
}

TEST_CASE_FIXTURE(fixture, "a drifting or restarted clock accuses no relay") {
  for (int i = 0; i < 1000; ++i, now += 10s, clock_offset -= 5ms)
    REQUIRE_FALSE(arrives(0ms));
  subject.forget_clock(1);
  clock_offset = 0h;
  CHECK_FALSE(arrives(0ms));
}

} // namespace synod::slow_relays_test
