#include "synod/apps/library/numbered_queue.hpp"

#include <doctest/doctest.h>

#include <map>
#include <random>

namespace synod::numbered_queue_test {

TEST_CASE("a numbered queue behaves like a map, and stays small while old values remain") {
  numbered_queue<uint64_t> subject;
  std::map<uint64_t, uint64_t> expected, visited;
  std::mt19937 random{1};
  for (uint64_t number = 20; number < 2000; number += 2) {
    subject.push(number, 3 * number);
    expected[number] = 3 * number;
    for (int i = 0; i < 6; ++i) {
      auto wanted = number + 2 - random() % 20;
      REQUIRE(subject.take(wanted).value_or(0) == 3 * wanted * expected.erase(wanted));
      REQUIRE(subject.held_entries() <= 2 * expected.size());
    }
  }
  subject.for_each([&](uint64_t number, uint64_t value) { visited[number] = value; });
  CHECK(visited == expected);
}

} // namespace synod::numbered_queue_test
