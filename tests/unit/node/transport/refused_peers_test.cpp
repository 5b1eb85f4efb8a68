#include "synod/actors/node/transport/refused_peers.hpp"

#include <doctest/doctest.h>

namespace synod::refused_peers_test {

namespace {

struct fixture {
  fixture() {
    auto known = std::make_shared<cluster>();
    for (auto* name : {"a", "b"})
      known->nodes.push_back({.name = name, .id = id_of_name(name), .address = {}, .resp = {}, .roles = {}});
    subject = std::make_unique<refused_peers>(known);
  }

  std::unique_ptr<refused_peers> subject;
  refused_peers::time_point now{};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a refusal is reported with the node name that the peer claims") {
  CHECK(subject->refused("10.0.0.5:99", "b", "no", now)
        == "a connection from 10.0.0.5:99 that claims to be node b is refused: no");
  CHECK(subject->why("b", now) == "a connection from 10.0.0.5:99 that claims to be node b is refused: no");
  CHECK_FALSE(subject->why("a", now));
}

TEST_CASE_FIXTURE(fixture, "an unknown node name is neither logged nor stored") {
  CHECK(subject->refused("10.0.0.5:99", "your bank", "no", now) == "a connection from 10.0.0.5:99 is refused: no");
  CHECK_FALSE(subject->why("your bank", now));
}

TEST_CASE_FIXTURE(fixture, "refusals are throttled, and the next line counts the suppressed ones") {
  CHECK(subject->refused("x", "", "no", now));
  for (int i = 0; i < 1000; ++i)
    CHECK(!subject->refused("x", "", "no", now + std::chrono::seconds{4}));
  auto line = subject->refused("y", "", "never", now + log_throttle::interval);
  CHECK(line == "a connection from y is refused: never (1000 similar messages were suppressed)");
  CHECK(!subject->refused("y", "", "never", now + log_throttle::interval));
  CHECK(subject->refused("y", "b", "never", now + log_throttle::interval)); // Each node has its own throttle.
}

TEST_CASE_FIXTURE(fixture, "a refusal is forgotten when its node is accepted, or when it expires") {
  subject->refused("x", "a", "no", now);
  subject->refused("x", "b", "no", now);
  subject->forget("a");
  CHECK_FALSE(subject->why("a", now));
  CHECK(subject->why("b", now + refused_peers::remembered_for));
  CHECK_FALSE(subject->why("b", now + refused_peers::remembered_for + std::chrono::milliseconds{1}));
}

} // namespace synod::refused_peers_test
