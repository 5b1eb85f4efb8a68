#include "synod/actors/replica/version_choice.hpp"

#include <doctest/doctest.h>

namespace synod::version_choice_test {

constexpr cluster_version none{}, first{1, 1}, second{1, 2}, third{2, 3};

TEST_CASE("a new cluster starts at the newest version that the connected replicas support") {
  version_choice subject{third};
  CHECK(subject.next(none) == third);
  subject.on_peer(7, second);
  CHECK(subject.next(none) == second);
  subject.on_peer(7, none);
  CHECK(subject.next(none) == third);
}

TEST_CASE("the version of an existing cluster rises only on request, and never falls") {
  version_choice subject{third};
  subject.on_peer(7, third);
  CHECK(subject.next(first) == first);
  CHECK_FALSE(subject.raise({2, 4}));
  CHECK_FALSE(subject.is_raising());
  CHECK(subject.raise(second));
  CHECK(subject.next(first) == second);
  CHECK(subject.next(third) == third);
  subject.forget_raise();
  CHECK(subject.next(first) == first);
}

} // namespace synod::version_choice_test
