#include "actors/replica/blocking_parts.hpp"
#include "violations.hpp"

#include "synod/actors/replica/runner/machine_tasks.hpp"

#include <doctest/doctest.h>

namespace synod::machine_tasks_test {

using namespace synod::test;

TEST_CASE("no task starts while another one is paused, and none continues within its blocking call") {
  machine_tasks subject;
  subject.use_worker(std::make_unique<fiber_worker>(true), {});
  CHECK(violated_by([&] { subject.resume(); }) == "one task");
  subject.start(machine_tasks::kind::query, [&] { subject.call([] {}, nullptr); });
  CHECK(violated_by([&] { subject.start(machine_tasks::kind::batch, [] {}); }) == "one task");
  CHECK(violated_by([&] { subject.resume(); }) == "one task");
  subject.on_entered();
  subject.resume();
  CHECK(subject.paused() == machine_tasks::kind::none);
}

} // namespace synod::machine_tasks_test
