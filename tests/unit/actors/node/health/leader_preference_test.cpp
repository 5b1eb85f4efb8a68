#include "synod/actors/node/health/leader_preference.hpp"

#include <doctest/doctest.h>

namespace synod::leader_preference_test {

namespace {

using namespace std::chrono_literals;
using leading = leader_preference::leading;

constexpr leader_preference::round suitable{leading::other_node, true, true, true};

struct fixture {
  /// Returns the time until the first attempt, or `nullopt` if there is none.
  std::optional<timing::milliseconds> run(leader_preference::round seen, timing::milliseconds limit) {
    for (timing::milliseconds passed{0}; passed < limit; passed += timing::probe_interval)
      if (subject.on_round(seen, now += timing::probe_interval))
        return passed;
    return std::nullopt;
  }

  leader_preference subject{timing{}};
  leader_preference::time_point now{};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "the preferred node tries after 10 s, and then every ten minutes") {
  CHECK(run(suitable, 1h) == 10s);
  CHECK(run(suitable, 1h) == 10min - timing::probe_interval);
}

TEST_CASE("each missing condition of a preference restarts the wait") {
  for (auto unsuitable : std::initializer_list<leader_preference::round>{{leading::no_node, true, true, true},
                                                                         {leading::other_node, false, true, true},
                                                                         {leading::other_node, true, false, true},
                                                                         {leading::other_node, true, true, false}}) {
    fixture node;
    CHECK(!node.run(suitable, 9s));
    CHECK(!node.run(unsuitable, 1min));
    CHECK(node.run(suitable, 1h) == 10s);
  }
}

TEST_CASE_FIXTURE(fixture, "a member that misses two rounds does not delay the preferred node") {
  CHECK(!run(suitable, 5s));
  CHECK(!run({leading::other_node, true, true, false}, 400ms));
  CHECK(run(suitable, 1h) == 4600ms);
}

TEST_CASE_FIXTURE(fixture, "the preferred node pauses for ten minutes after it has lost the leadership") {
  CHECK(!run({leading::this_node, true, true, true}, 1h));
  CHECK(!run({leading::no_node, true, true, true}, 1s));
  CHECK(run(suitable, 1h) == 10min);
}

TEST_CASE_FIXTURE(fixture, "the preferred node names the reason for which it waits") {
  using enum leader_preference::delay;
  auto reason_after = [&](leader_preference::round seen) { return run(seen, 2s), subject.why_not(); };
  CHECK(reason_after({leading::other_node, true, false, true}) == unfit);
  CHECK(reason_after({leading::other_node, true, true, false}) == no_contact);
  CHECK(reason_after(suitable) == short_contact);
  CHECK(reason_after({leading::this_node, true, true, true}) == none);
  CHECK(reason_after(suitable) == pause);
  CHECK(reason_after({leading::other_node, false, true, true}) == none);
}

} // namespace synod::leader_preference_test
