#include "actors/replica/fresh_state.hpp"

#include "synod/actors/node/links/release.hpp"

#include <doctest/doctest.h>

namespace synod::release_test {

namespace {

release of(simulation::orders_release which) {
  return release{simulation::with_orders(test::fresh().machine.release(), which)->traits()};
}

std::optional<std::string> conflict(const release& local, const release& peer) {
  builder<schema::Hello> hello;
  peer.write(*hello);
  return local.conflict_with(hello->asReader());
}

} // namespace

TEST_CASE("releases that differ only in a later version work together") {
  auto earlier = of({}), later = of({.is_later = true});
  CHECK(later.newest().machine == earlier.newest().machine + 1);
  CHECK_FALSE(conflict(earlier, later));
  CHECK_FALSE(conflict(later, earlier));
  CHECK_FALSE(conflict(later, later));
}

TEST_CASE("releases that differ in a common version refuse each other, and name the command") {
  auto careless = of({.is_later = true, .forgets_version = true});
  for (auto& other : {of({}), of({.is_later = true})}) {
    CHECK(conflict(careless, other).value().contains("local=\"order, arity 2, write, since version 1\""));
    CHECK(conflict(other, careless).value().contains("peer=\"order, arity 2, write, since version 1\""));
  }
}

TEST_CASE("a node of release 1.0 is refused, and one of release 1.1 is not") {
  builder<schema::Hello> hello;
  of({}).write(*hello);
  hello->setNode("b");
  hello->setRules(2);
  CHECK_FALSE(of({}).conflict_with(hello->asReader()));
  hello->setRules(1);
  CHECK(of({}).conflict_with(hello->asReader()).value().starts_with("node b runs release 1.0"));
}

} // namespace synod::release_test
