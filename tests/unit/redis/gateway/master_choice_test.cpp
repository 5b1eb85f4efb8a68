#include "synod/actors/redis/gateway/master_choice.hpp"

#include <doctest/doctest.h>

namespace synod::master_choice_test {

struct fixture {
  master_choice subject{2, {"b", 2}};
};

TEST_CASE_FIXTURE(fixture, "a gateway names no master and announces nothing while it is not ready") {
  subject.on_report({1, {"a", 1}, 100});
  CHECK(subject.master() == nullptr);
  subject.set_ready(200);
  CHECK_FALSE(subject.take_change()); // The first master replaces none.
  subject.set_unready();
  subject.on_disconnect(1);
  CHECK(subject.master() == nullptr);
  CHECK_FALSE(subject.take_change());
}

TEST_CASE_FIXTURE(fixture, "the master is the ready gateway with the lowest rank, and then with the lowest id") {
  subject.set_ready(200);
  subject.on_report({1, {"a", 1}, 300});
  subject.on_report({3, {"c", 3}, 0});
  subject.set_ready(400);
  CHECK(subject.master()->node == 2);
  CHECK(subject.others().size() == 1);
  subject.on_report({1, {"a", 1}, 200});
  CHECK(subject.master()->node == 1);
}

TEST_CASE_FIXTURE(fixture, "a gateway that turns ready does not become the master, even if its clock is late") {
  subject.on_report({3, {"c", 3}, 500});
  subject.set_ready(100);
  CHECK(subject.master()->node == 3);
}

TEST_CASE_FIXTURE(fixture, "a silent master is replaced, and the change is reported once") {
  subject.on_report({1, {"a", 1}, 100});
  subject.set_ready(200);
  for (unsigned i = 0; i < master_choice::max_silent_rounds; ++i) {
    CHECK_FALSE(subject.take_change());
    subject.start_round();
  }
  auto change = subject.take_change();
  REQUIRE(change);
  CHECK(change->from.host == "a");
  CHECK(change->to.host == "b");
  CHECK_FALSE(subject.take_change());
}

} // namespace synod::master_choice_test
