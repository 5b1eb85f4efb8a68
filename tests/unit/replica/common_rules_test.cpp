#include "synod/actors/replica/common_rules.hpp"

#include <doctest/doctest.h>

namespace synod::common_rules_test {

TEST_CASE("new rules are used when every replica supports them, and stay in use") {
  common_rules subject{{1, 2}};
  const node_set replicas{1, 2, 3};
  subject.on_connected(1, 2);
  subject.on_connected(2, 3);
  CHECK(subject.choose(replicas, 0) == 1);
  subject.on_connected(3, 1);
  CHECK(subject.choose(replicas, 1) == 1);
  CHECK(subject.choose({1, 2}, 1) == 2);
  CHECK(subject.choose({2}, 1) == 2);
  subject.on_connected(3, 2);
  CHECK(subject.choose(replicas, 1) == 2);
  subject.on_disconnected(3);
  CHECK(subject.choose(replicas, 1) == 1);
  CHECK(subject.choose(replicas, 2) == 2);
}

} // namespace synod::common_rules_test
