#include "synod/actors/replica/snapshots/conversion_turns.hpp"

#include <doctest/doctest.h>

namespace synod::conversion_turns_test {

using namespace std::chrono_literals;
using enum conversion_turns::stage;

/// The replica 2 has wanted its turn for long enough.
struct middle_replica {
  middle_replica() { subject.set_own(WANTED, now - conversion_turns::notice); }

  bool may_start_after(conversion_turns::stage first, conversion_turns::stage third) {
    subject.on_report(1, first, now);
    subject.on_report(3, third, now);
    return subject.may_start({1, 2, 3}, now);
  }

  conversion_turns::time_point now{1h};
  conversion_turns subject{2};
};

TEST_CASE_FIXTURE(middle_replica, "the replica with the lowest id converts first, while all others serve") {
  CHECK(may_start_after(NONE, NONE));
  CHECK(may_start_after(NONE, WANTED));
  CHECK_FALSE(may_start_after(WANTED, NONE));
  CHECK_FALSE(may_start_after(UNAVAILABLE, NONE));
  CHECK_FALSE(may_start_after(NONE, UNAVAILABLE));
}

TEST_CASE_FIXTURE(middle_replica, "a replica converts only with a recent report of each other one") {
  REQUIRE(may_start_after(NONE, NONE));
  CHECK_FALSE(subject.may_start({1, 2, 3, 4}, now));
  CHECK_FALSE(subject.may_start({1, 2, 3}, now + conversion_turns::max_report_age + 1ms));
  subject.forget(3);
  CHECK_FALSE(subject.may_start({1, 2, 3}, now));
}

TEST_CASE_FIXTURE(middle_replica, "a replica announces its wish before it converts, and others answer it") {
  subject.set_own(NONE, now);
  CHECK_FALSE(may_start_after(NONE, NONE));
  CHECK_FALSE(subject.needs_reports());
  subject.on_report(3, WANTED, now);
  CHECK(subject.needs_reports());
  subject.set_own(WANTED, now);
  CHECK_FALSE(may_start_after(NONE, NONE));
  now += conversion_turns::notice;
  CHECK(may_start_after(NONE, NONE));
}

} // namespace synod::conversion_turns_test
