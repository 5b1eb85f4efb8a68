#include "harness.hpp"
#include "replica/fresh_state.hpp"

#include "synod/actors/replica/batch_stamps.hpp"

#include <doctest/doctest.h>

namespace synod::batch_stamps_test {

using namespace synod::test;
using namespace std::chrono_literals;

namespace {

struct fixture : actor_world {
  caf::actor_clock::time_point start{1h};
  replicated_state state = fresh();
  comparison_schedule schedule{0ms, start};
  batch_stamps subject{state, schedule};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a requested comparison needs one batch, which waits for cluster time") {
  CHECK(subject.on_request(schema::Compare::Reader{}));
  CHECK_FALSE(subject.next(0, false, start).has_value());
  subject.clock().on_cluster_time(5000, 5000, start);
  auto stamp = subject.next(0, false, start).value();
  CHECK(stamp.time == 5000);
  CHECK(stamp.needs_batch);
  subject.on_proposed(stamp, start);
  CHECK_FALSE(subject.next(0, false, start)->needs_batch);
}

} // namespace synod::batch_stamps_test
