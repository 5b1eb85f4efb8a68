#include "synod/actors/replica/failures/promises.hpp"

#include <doctest/doctest.h>

namespace synod::promises_test {

using outcome = promises::outcome;

TEST_CASE("each change of a promise needs a write, and a repetition needs none") {
  promises all;
  all.set({{7}}, outcome::UNKNOWN);
  all.set({{5}}, outcome::UNKNOWN);
  all.set({{5}}, outcome::UNKNOWN);
  CHECK(all.revision() == 2);
  all.set({{5}}, outcome::FAILED);
  all.set({{5}, interruption_cause::MEMORY}, outcome::FAILED);
  CHECK(all.revision() == 4);
  CHECK(all.slots() == std::set<slot_number>{5, 7});
  CHECK((all.outcome_of({5}) == outcome::FAILED && all.outcome_of({7}) == outcome::UNKNOWN && !all.outcome_of({6})));
  CHECK((all.open_in(7) && !all.open_in(5) && !all.open_in(6)));
  CHECK((all.reaches(7) && !all.reaches(8)));
}

TEST_CASE("the failures before an operation are those of its slot") {
  promises all;
  for (operation_id id : {operation_id{4, 0, 1}, {5, 0, 1}, {5, 0, 3}})
    all.set({id}, outcome::FAILED);
  all.set({{5, 0, 2}}, outcome::PERFORMED);
  auto found = all.failures_before({5, 0, 3});
  CHECK((found.all().size() == 1 && found.find({5, 0, 1})));
}

TEST_CASE("the oldest promise is dropped only beyond the limit") {
  promises all;
  for (slot_number slot = 10; slot < 10 + promises::max_size; ++slot)
    all.set({{slot}}, outcome::FAILED);
  CHECK((!all.may_have_forgotten(10) && !all.has_space(10) && all.has_space(11)));
  all.set({{1000}}, outcome::FAILED);
  all.set({{3}}, outcome::FAILED);
  CHECK((all.may_have_forgotten(10) && !all.may_have_forgotten(11) && !all.outcome_of({10})));
}

} // namespace synod::promises_test
