#include "actors/replica/fresh_state.hpp"
#include "harness.hpp"
#include "test_environment.hpp"
#include "waiting_disk.hpp"

#include "synod/actors/replica/comparison/comparison_service.hpp"

#include <doctest/doctest.h>

namespace synod::comparison_service_test {

using namespace synod::test;
using namespace std::chrono_literals;

namespace {

struct fixture : actor_world {
  caf::actor_clock::time_point start{1h};
  waiting_disk disk;
  test_environment host{system, &disk.files()};
  runner running;
  execution state{fresh(), running};
  comparison_schedule schedule{0ms, start};
  comparison_service subject{host, state, 0, "/data", schedule, {}};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a digest is sent every second, and stored again only after a failure") {
  CHECK_FALSE(subject.take_report(start).has_value());
  subject.set_digest({10, 1, 100});
  CHECK(subject.take_report(start).value().store.has_value());
  CHECK_FALSE(subject.take_report(start + 999ms).has_value());
  CHECK_FALSE(subject.take_report(start + 1s).value().store.has_value());
  subject.on_store_failed();
  CHECK(subject.take_report(start + 2s).value().store.has_value());
}

} // namespace synod::comparison_service_test
