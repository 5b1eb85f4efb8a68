#include "synod/actors/role/descriptions/recent_slots.hpp"

#include <doctest/doctest.h>

namespace synod::recent_slots_test {

TEST_CASE("a slot's entry is overwritten by the slot that is max_entries higher") {
  recent_slots<int> subject;
  constexpr auto max_entries = recent_slots<int>::max_entries;
  CHECK(subject.find(1) == nullptr);
  *subject.at(1) = 10;
  *subject.at(2) = 20;
  *subject.at(1) += 1;
  CHECK(*subject.find(1) == 11);
  CHECK(*subject.find(2) == 20);
  CHECK(subject.find(3) == nullptr);
  CHECK(subject.find(0) == nullptr);
  CHECK(*subject.at(max_entries + 1) == 0); // The entry was reset.
  CHECK(subject.find(1) == nullptr);
  CHECK(subject.at(1) == nullptr);
  CHECK(*subject.find(2) == 20);
}

} // namespace synod::recent_slots_test
