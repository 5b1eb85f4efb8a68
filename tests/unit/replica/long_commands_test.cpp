#include "synod/actors/replica/long_commands.hpp"

#include <doctest/doctest.h>

namespace synod::long_commands_test {

using namespace std::chrono_literals;

namespace {

struct fixture {
  fixture() { subject.on_tick(std::nullopt, now); }

  void pass(std::chrono::milliseconds length, std::optional<uint64_t> paused) {
    for (auto end = now + length; now < end;)
      subject.on_tick(paused, now += 50ms);
  }

  long_commands::time_point now{1h};
  long_commands subject;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "short commands never make a replica busy") {
  for (uint64_t command = 0; command < 1000; ++command)
    pass(50ms, command);
  CHECK_FALSE(subject.is_busy());
}

TEST_CASE_FIXTURE(fixture, "one long command makes a replica busy, but only a queue of them is a backlog") {
  pass(20s, 1);
  CHECK(subject.is_busy());
  CHECK_FALSE(subject.is_backlogged());
  pass(2s, 2);
  pass(2s, 3);
  CHECK(subject.is_backlogged());
  pass(long_commands::calm_time, std::nullopt);
  CHECK_FALSE(subject.is_busy());
}

} // namespace synod::long_commands_test
