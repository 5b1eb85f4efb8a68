#include "actors/replica/fresh_state.hpp"
#include "harness.hpp"
#include "test_environment.hpp"
#include "waiting_disk.hpp"

#include "synod/actors/replica/snapshots/snapshot_taker.hpp"

#include <doctest/doctest.h>

namespace synod::snapshot_taker_test {

using namespace synod::test;
using namespace std::chrono_literals;

namespace {

struct fixture : actor_world {
  caf::actor_clock::time_point start{1h};
  waiting_disk disk;
  test_environment host{system, &disk.files()};
  runner running;
  execution state{fresh(), running};
  state_comparison comparison;
  snapshot_store local{disk.files(), {"/data", {}, 4096}, {}, 1};
  background_tasks background{state, running, std::nullopt, 0};
  snapshot_taker subject{host, local, background, state, comparison, 0, {}};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "the older snapshot counts as durable until the replica is quarantined") {
  local.add({10, 1, 100});
  local.add({20, 2, 100});
  CHECK(subject.take_report({}, start)->getBelow() == 10);
  CHECK_FALSE(subject.take_report({}, start));
  comparison.quarantine();
  CHECK(subject.take_report({}, start)->getBelow() == 1);
}

TEST_CASE_FIXTURE(fixture, "a replica that loads its state allows no truncation, because it knows no configuration") {
  local.add({10, 1, 100});
  local.add({20, 2, 100});
  auto members = std::exchange(state_of(state).members, {});
  CHECK(subject.take_report({}, start)->getBelow() == 1);
  state_of(state).members = members;
  auto report = subject.take_report({}, start);
  CHECK((report->getBelow() == 10 && report->hasConfigurations()));
}

} // namespace synod::snapshot_taker_test
