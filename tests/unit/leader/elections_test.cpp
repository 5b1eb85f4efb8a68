#include "harness.hpp"
#include "test_environment.hpp"

#include "synod/actors/leader/elections.hpp"

#include <doctest/doctest.h>

namespace synod::elections_test {

using namespace synod::test;
using namespace std::chrono_literals;

namespace {

struct fixture : actor_world {
  caf::actor_clock::time_point start{1h};
  test_environment host{system};
  failure_detector detector{0, {100ms, 500ms, 5s}, host.random()};
  leader_transfer transfer{256, 100ms};
  elections subject{host, detector, transfer, {0, 0, 1}, three_members(), 500ms};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "the first election has round 0, and a later one exceeds the ballot that preempted it") {
  CHECK(subject.start({}, start) == ballot{0, 0, 1});
  subject.on_preempted({4, 2, 1}, start);
  CHECK(subject.start({}, start) == ballot{5, 0, 1});
}

TEST_CASE_FIXTURE(fixture, "only an election after a timeout yields to an active leader that answers") {
  subject.start({elections::trigger::timeout, ""}, start);
  CHECK(subject.yields_to({4, 2, 1}, start));
  subject.start({elections::trigger::request, ""}, start);
  CHECK_FALSE(subject.yields_to({4, 2, 1}, start));
}

TEST_CASE_FIXTURE(fixture, "a retiring leader starts no election, and asks the other leaders in turn") {
  CHECK(subject.timeout({1, 2}, start).has_value());
  subject.retire();
  CHECK_FALSE(subject.timeout({1, 2}, start).has_value());
  CHECK(subject.successor(1, {1, 2}, start) == 1u);
  CHECK(subject.successor(1, {1, 2}, start) == 2u);
}

} // namespace synod::elections_test
