#include "harness.hpp"

#include "synod/apps/library/roles/decision_order.hpp"

#include <doctest/doctest.h>

namespace synod::decision_order_test {

namespace {

using slots = std::vector<slot_number>;

struct fixture {
  slots receive(const slots& arriving) {
    for (auto slot : arriving)
      subject.add(test::value_of({1, 0, 1}, slot, 0), now);
    slots due;
    while (auto decided = subject.take(now))
      due.push_back(decided->getSlot());
    return due;
  }

  decision_order subject;
  decision_order::time_point now{};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a learner gets each slot once and in order, also if a slower replica fills a hole") {
  CHECK(receive({5, 4, 5, 6, 8, 8}) == slots{5, 6});
  CHECK(receive({6, 7}) == slots{7, 8});
  CHECK(subject.skipped() == 0);
}

TEST_CASE_FIXTURE(fixture, "a hole that no replica fills is skipped and counted") {
  CHECK(receive({1, 4}) == slots{1});
  now += decision_order::max_wait;
  CHECK(receive({5, 7}) == slots{4, 5});
  CHECK(receive({2}).empty());
  CHECK(subject.skipped() == 2);
}

} // namespace synod::decision_order_test
