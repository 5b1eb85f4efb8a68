#include "actors/replica/fresh_state.hpp"
#include "harness.hpp"
#include "test_environment.hpp"
#include "waiting_disk.hpp"

#include "synod/actors/replica/snapshots/snapshot_catch_up.hpp"

#include <doctest/doctest.h>

namespace synod::snapshot_catch_up_test {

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
  snapshot_receiver receiver{disk.files(), {"/data", {}, 1 << 20}};
  snapshot_catch_up subject{host, local, state, comparison, receiver};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a replica wants a snapshot when its missing slots are truncated, unless it is quarantined") {
  catch_up learning{state.members(), 256, 0};
  auto wants_snapshot = [&] {
    subject.next_request(learning, {1, 2}, std::nullopt, 1, start);
    return receiver.wanted();
  };
  CHECK_FALSE(wants_snapshot());
  builder<schema::Learned> truncated;
  truncated->setFirstKept(100);
  learning.on_learned(truncated.finish());
  CHECK(wants_snapshot());
  comparison.quarantine();
  CHECK_FALSE(wants_snapshot());
}

} // namespace synod::snapshot_catch_up_test
