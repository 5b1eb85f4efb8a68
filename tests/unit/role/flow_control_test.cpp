#include "synod/actors/role/flow_control.hpp"

#include "harness.hpp"

#include <doctest/doctest.h>

namespace synod::flow_control_test {

TEST_CASE("above its limit, flow control admits one probe per second until an acknowledgement arrives") {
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
  to.received(1000); // Ignored, because it exceeds the bytes sent.
  CHECK(to.unacknowledged_bytes() == 120);
  to.received(ack_offset);
  to.received(60); // Late.
  CHECK(to.unacknowledged_bytes() == 0);
  CHECK(to.admit(100, now + milliseconds{1500}, ack_offset));
}

TEST_CASE("above twice the limit, the pause between probes doubles until an acknowledgement arrives") {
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
  CHECK(probes(2) == 2); // One message within the limit, and one probe.
  CHECK(probes(3600) <= 12);
  CHECK(to.unacknowledged_bytes() <= 1400);
  to.received(ack_offset - 150);
  CHECK(to.unacknowledged_bytes() == 150);
  CHECK(probes(4) >= 2);
}

TEST_CASE("an ack offset is returned once, and becomes urgent after 1 MiB") {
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
  CHECK_FALSE(subject.urgent()); // Only two new bytes.
  CHECK(subject.take().size() == 1);
  subject.note(sender.ptr(), 3 * mebibyte);
  CHECK(subject.urgent());
}

TEST_CASE("a lower ack offset restarts the sender's count") {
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

TEST_CASE("a destroyed sender gets no acknowledgement") {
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
