#include "synod/actors/role/flow_control.hpp"

#include "harness.hpp"

#include <doctest/doctest.h>

namespace synod::flow_control_test {

TEST_CASE("flow control lets through what its limit allows, then a probe a second until it hears of what arrived") {
  using std::chrono::milliseconds;
  flow_control to{100};
  auto now = caf::actor_clock::time_point{} + std::chrono::hours{1};
  uint64_t ack_offset = 0;
  CHECK(to.admit(60, now, ack_offset));
  CHECK(to.admit(40, now, ack_offset));
  CHECK(ack_offset == 100);
  CHECK(to.admit(10, now, ack_offset));
  CHECK_FALSE(to.admit(10, now + milliseconds{999}, ack_offset));
  CHECK(ack_offset == 110);
  CHECK(to.admit(10, now + milliseconds{1000}, ack_offset));
  CHECK_FALSE(to.admit(10, now + milliseconds{1500}, ack_offset));
  CHECK(to.unacknowledged_bytes() == 120);
  to.received(1000); // More than was sent: not from a peer of ours.
  CHECK(to.unacknowledged_bytes() == 120);
  to.received(ack_offset);
  to.received(60); // Late.
  CHECK(to.unacknowledged_bytes() == 0);
  CHECK(to.admit(100, now + milliseconds{1500}, ack_offset));
}

TEST_CASE("beyond twice its limit flow control probes after pauses that double, until something is received") {
  using std::chrono::seconds;
  flow_control to{100};
  auto now = caf::actor_clock::time_point{} + std::chrono::hours{1};
  uint64_t ack_offset = 0;
  auto probes = [&](int for_seconds) {
    int passed = 0;
    for (int i = 0; i < for_seconds; ++i) {
      passed += to.admit(100, now, ack_offset);
      now += seconds{1};
    }
    return passed;
  };
  CHECK(probes(2) == 2); // The limit, and a probe up to twice as much.
  CHECK(probes(3600) <= 12);
  CHECK(to.unacknowledged_bytes() <= 1400);
  to.received(ack_offset - 150);
  CHECK(to.unacknowledged_bytes() == 150);
  CHECK(probes(4) >= 2);
}

TEST_CASE("a mark is returned once, and is urgent when a mebibyte came since the last one was returned") {
  test::actor_world in;
  test::probe sender{in}, other{in};
  constexpr uint64_t mebibyte = 1u << 20;
  pending_acks subject;
  CHECK(subject.empty());
  subject.note(sender.ptr(), mebibyte - 1);
  CHECK_FALSE(subject.urgent());
  subject.note(other.ptr(), 1);
  CHECK(subject.urgent());
  auto taken = subject.take();
  REQUIRE(taken.size() == 2);
  CHECK(taken[0] == std::pair{sender.ptr(), mebibyte - 1});
  CHECK(taken[1] == std::pair{other.ptr(), uint64_t{1}});
  CHECK(subject.empty());
  CHECK(subject.take().empty());
  subject.note(sender.ptr(), mebibyte + 1);
  CHECK_FALSE(subject.urgent()); // Two bytes have come.
  CHECK(subject.take().size() == 1);
  subject.note(sender.ptr(), 3 * mebibyte);
  CHECK(subject.urgent());
}

TEST_CASE("a sender that counts anew gets its new marks") {
  test::actor_world in;
  test::probe sender{in};
  pending_acks subject;
  subject.note(sender.ptr(), 5'000'000);
  subject.take();
  subject.note(sender.ptr(), 100);
  CHECK_FALSE(subject.urgent());
  auto taken = subject.take();
  REQUIRE(taken.size() == 1);
  CHECK(taken[0].second == 100);
  subject.note(sender.ptr(), 2'000'000);
  CHECK(subject.urgent());
}

TEST_CASE("a sender that is gone gets no mark") {
  test::actor_world in;
  pending_acks subject;
  {
    test::probe sender{in};
    subject.note(sender.ptr(), 5);
  }
  in.run();
  CHECK(subject.take().empty());
}

} // namespace synod::flow_control_test
