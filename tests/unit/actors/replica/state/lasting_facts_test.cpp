#include "actors/replica/fresh_state.hpp"
#include "violations.hpp"

#include "synod/actors/replica/state/lasting_facts.hpp"

#include <doctest/doctest.h>

namespace synod::lasting_facts_test {

using namespace synod::test;

TEST_CASE("a later state must keep each lasting fact") {
  auto state = fresh();
  state.log_time = 5;
  state.engine.number = 1;
  state.failures.count = 1;
  lasting_facts subject;
  subject.follow(state);
  CHECK(violated_by([&] { subject.follow(state); }).empty());
  SUBCASE("log time") {
    --state.log_time;
  }
  SUBCASE("the version") {
    state.version.machine = 0;
  }
  SUBCASE("the configuration") {
    ++subject.configuration;
  }
  SUBCASE("the engine") {
    state.engine = {};
  }
  SUBCASE("the failures") {
    state.failures = {};
  }
  SUBCASE("the key") {
    state.key_for_hashes.low = 1;
  }
  CHECK(violated_by([&] { subject.follow(state); }) == "lasting");
}

} // namespace synod::lasting_facts_test
