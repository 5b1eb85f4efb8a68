#include "violations.hpp"

#include "synod/actors/replica/failures/abstentions.hpp"

#include <doctest/doctest.h>

namespace synod::abstentions_test {

using outcome = abstentions::outcome;

TEST_CASE("each change of an abstention needs a write, and a repetition needs none") {
  abstentions all;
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

TEST_CASE("a known outcome never changes") {
  for (auto [first, second] : {std::pair{outcome::FAILED, outcome::PERFORMED}, {outcome::PERFORMED, outcome::UNKNOWN}}) {
    abstentions all;
    all.set({{5}}, first);
    CHECK(test::violated_by([&, next = second] { all.set({{5}}, next); }) == "one outcome");
  }
}

TEST_CASE("the failures before an operation are those of its slot") {
  abstentions all;
  for (operation_id id : {operation_id{4, 0, 1}, {5, 0, 1}, {5, 0, 3}})
    all.set({id}, outcome::FAILED);
  all.set({{5, 0, 2}}, outcome::PERFORMED);
  auto found = all.failures_before({5, 0, 3});
  CHECK((found.all().size() == 1 && found.find({5, 0, 1})));
}

TEST_CASE("the oldest abstention is dropped only beyond the limit") {
  abstentions all;
  for (slot_number slot = 10; slot < 10 + abstentions::max_size; ++slot)
    all.set({{slot}}, outcome::FAILED);
  CHECK((!all.may_have_forgotten(10) && !all.has_space(10) && all.has_space(11)));
  all.set({{1000}}, outcome::FAILED);
  all.set({{3}}, outcome::FAILED);
  CHECK((all.may_have_forgotten(10) && !all.may_have_forgotten(11) && !all.outcome_of({10})));
}

} // namespace synod::abstentions_test
