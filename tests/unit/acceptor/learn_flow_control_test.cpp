#include "harness.hpp"

#include "synod/actors/acceptor/learn_flow_control.hpp"

#include <doctest/doctest.h>

namespace synod::learn_flow_control_test {

using namespace synod::test;

namespace {

struct fixture : actor_world {
  static caf::actor_addr address(const probe& of) { return caf::actor_cast<caf::actor_addr>(of.ptr()); }

  bool admit(uint64_t bytes, std::chrono::milliseconds at = {}) {
    return subject.admit(bytes, flow_control::time_point{std::chrono::hours{1} + at}, ack_offset);
  }

  probe one{*this}, other{*this};
  learn_flow_control subject{1000};
  uint64_t ack_offset = 0;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "each replica has its own limit of unacknowledged bytes") {
  subject.on_request(address(one), 0);
  CHECK(admit(600));
  CHECK(admit(600)); // A probe.
  auto last = ack_offset;
  CHECK_FALSE(admit(600));
  subject.on_request(address(other), 0);
  CHECK(admit(600));
  subject.on_request(address(one), last);
  CHECK(admit(600, std::chrono::milliseconds{1}));
  CHECK(subject.max_unacknowledged_bytes() == 600);
}

TEST_CASE_FIXTURE(fixture, "above max_learners, the least recently active replica is dropped") {
  subject.on_request(address(one), 0);
  CHECK(admit(700));
  std::deque<probe> many;
  for (size_t i = 1; i < learn_flow_control::max_learners; ++i)
    subject.on_request(address(many.emplace_back(*this)), 0);
  subject.on_request(address(one), 0);
  CHECK(subject.max_unacknowledged_bytes() == 700);
  for (size_t i = 0; i < 3; ++i)
    subject.on_request(address(many.emplace_back(*this)), 0);
  CHECK(subject.size() == learn_flow_control::max_learners);
  CHECK(subject.max_unacknowledged_bytes() == 700);
}

} // namespace synod::learn_flow_control_test
