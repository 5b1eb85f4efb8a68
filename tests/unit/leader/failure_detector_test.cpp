#include "synod/actors/leader/failure_detector.hpp"

#include "synod/messages/message.hpp"

#include <doctest/doctest.h>

namespace synod::failure_detector_test {

using std::chrono::milliseconds;

namespace {

constexpr ballot of_one{4, 1, 1};

/// The leader of node 0, which watches the leader of node 1.
struct fixture {
  failure_detector subject{0, {milliseconds{100}, milliseconds{500}, milliseconds{5000}}, 7};
  failure_detector::time_point now = failure_detector::time_point{} + std::chrono::hours{1};

  fixture() { subject.start(false, now); }

  void pong(node_id from, ballot known, bool active, bool leader_alive = false, const node_set& connected = {2, 3}) {
    builder<schema::Pong> built;
    built->setNode(from);
    write(known, built->initBallot());
    built->setActive(active);
    built->setHasLeaderContact(leader_alive);
    auto reported = built.finish();
    subject.on_pong(*reported, connected, now);
  }

  /// Returns the time until the timeout.
  milliseconds time_left() {
    auto until = now;
    while (!subject.timed_out(until))
      until += milliseconds{1};
    return std::chrono::duration_cast<milliseconds>(until - now);
  }
};

} // namespace

TEST_CASE_FIXTURE(fixture, "the first leader becomes a candidate at once, the others wait for a timeout with jitter") {
  CHECK(time_left() >= milliseconds{500});
  CHECK(time_left() <= milliseconds{750});
  subject.start(true, now);
  CHECK(subject.timed_out(now));
}

TEST_CASE_FIXTURE(fixture, "a pong of the active leader restarts the timeout") {
  pong(1, of_one, true);
  CHECK(subject.watched() == of_one);
  CHECK(subject.watched_is_alive(now));
  now += milliseconds{400};
  CHECK_FALSE(subject.watched_is_alive(now));
  pong(1, of_one, true);
  CHECK(time_left() >= milliseconds{500});
  pong(2, {4, 2, 1}, true);
  CHECK(subject.watched() == ballot{4, 2, 1});
}

TEST_CASE_FIXTURE(fixture, "other pongs do not restart the timeout") {
  now += milliseconds{3000}; // The time to connect after startup has passed.
  pong(1, of_one, true);
  now += milliseconds{400};
  auto before = time_left();
  pong(1, of_one, false);    // The watched leader is stalled.
  pong(2, of_one, true);     // The ballot is not the sender's.
  pong(3, {2, 3, 1}, true);  // The ballot is lower.
  pong(2, {9, 5, 1}, false); // The report is indirect.
  CHECK(time_left() == before);
  CHECK(subject.watched() == ballot{9, 5, 1});
}

TEST_CASE_FIXTURE(fixture, "timeouts grow by a factor up to the largest, and shrink by a step down to the smallest") {
  CHECK(subject.timeout() == milliseconds{500});
  subject.preempted(of_one, now);
  CHECK(subject.timeout() == milliseconds{750});
  for (uint64_t round = 5; round < 20; ++round)
    subject.preempted({round, 1, 1}, now);
  CHECK(subject.timeout() == milliseconds{5000});
  subject.on_decisions(10);
  CHECK(subject.timeout() == milliseconds{4990});
  subject.on_decisions(UINT64_MAX);
  CHECK(subject.timeout() == milliseconds{500});
}

TEST_CASE_FIXTURE(fixture, "a planned election does not increase the timeout") {
  subject.preempted({2, 1, 1}, now);
  CHECK(subject.timeout() == milliseconds{750});
  subject.on_planned({3, 1, 1}); // A different ballot.
  CHECK(subject.timeout() == milliseconds{750});
  subject.on_planned({2, 1, 1});
  CHECK(subject.timeout() == milliseconds{500});
  subject.preempted({4, 1, 1}, now);
  subject.on_planned({2, 1, 1}); // This increase was already undone.
  CHECK(subject.timeout() == milliseconds{750});
}

TEST_CASE_FIXTURE(fixture, "the timeout shrinks during time without conflicts") {
  for (uint64_t round = 1; round < 20; ++round)
    subject.preempted({round, 1, 1}, now);
  for (int i = 0; i < 12'000; ++i) // Ten minutes.
    subject.on_quiet_time(milliseconds{50});
  CHECK(subject.timeout() == milliseconds{500});
}

TEST_CASE_FIXTURE(fixture, "a leader does not wait for a ballot of its own earlier incarnation") {
  subject.preempted({3, 0, 1}, now);
  CHECK(subject.timed_out(now));
  CHECK(subject.next_round(0) == 4);
}

TEST_CASE_FIXTURE(fixture, "a leader watches the highest known ballot, not the latest") {
  subject.preempted({8, 1, 1}, now);
  subject.preempted({5, 2, 1}, now);
  CHECK(subject.watched() == ballot{8, 1, 1});
}

TEST_CASE_FIXTURE(fixture, "a candidate's round is higher than its previous round and all known rounds") {
  CHECK(subject.next_round(0) == 1);
  subject.on_higher_ballot({8, 1, 1}, now);
  CHECK(subject.next_round(2) == 9);
  CHECK(subject.next_round(20) == 21);
}

TEST_CASE_FIXTURE(fixture, "a lost connection alone does not shorten the timeout") {
  pong(1, of_one, true);
  CHECK_FALSE(subject.on_disconnected(2));
  CHECK(subject.on_disconnected(1));
  CHECK_FALSE(subject.watched_is_alive(now));
  CHECK(time_left() >= milliseconds{500});
  pong(2, of_one, false, true); // Node 2 still has contact.
  pong(3, of_one, false, false);
  CHECK(time_left() >= milliseconds{500});
  subject.on_connected(1, now);
  CHECK(subject.watched_is_alive(now));
}

TEST_CASE_FIXTURE(fixture, "if all leaders have lost contact with the watched leader, the wait shrinks to the jitter") {
  pong(1, of_one, true);
  pong(2, of_one, false, false); // From before the connection broke.
  REQUIRE(subject.on_disconnected(1));
  pong(3, of_one, false, false);
  CHECK(time_left() >= milliseconds{500});
  pong(2, of_one, false, false);
  auto jitter = time_left();
  CHECK(jitter <= milliseconds{250});
  pong(2, of_one, false, false);
  CHECK(time_left() == jitter);
  SUBCASE("the watched leader reconnects") {
    subject.on_connected(1, now);
  }
  SUBCASE("another leader regains contact") {
    pong(2, of_one, false, true);
  }
  CHECK(time_left() >= milliseconds{500});
}

TEST_CASE_FIXTURE(fixture, "a leader that does not know the watched ballot does not shorten the timeout") {
  pong(1, of_one, true);
  REQUIRE(subject.on_disconnected(1));
  pong(2, {}, false, false); // Node 2 has just started.
  pong(3, of_one, false, false);
  CHECK(time_left() >= milliseconds{500});
}

TEST_CASE_FIXTURE(fixture, "a connected relay is asked once, and gets one timeout to become active") {
  pong(1, of_one, true);
  pong(2, of_one, false, true);
  CHECK_FALSE(subject.take_relay({3}, now));
  pong(2, of_one, false, true);
  now += milliseconds{5000}; // The timeout has expired long ago.
  REQUIRE(subject.timed_out(now));
  CHECK(subject.take_relay({2, 3}, now) == 2);
  CHECK(time_left() >= milliseconds{500});
  pong(2, of_one, false, true);
  CHECK_FALSE(subject.take_relay({2, 3}, now));
  pong(1, of_one, true); // A new sign of life.
  pong(2, of_one, false, true);
  CHECK(subject.take_relay({2, 3}, now) == 2);
}

TEST_CASE_FIXTURE(fixture, "a leader that has lost contact with the watched leader is not a relay") {
  pong(1, of_one, true);
  pong(2, of_one, false, true);
  pong(2, of_one, false, false);
  CHECK_FALSE(subject.take_relay({2, 3}, now));
}

TEST_CASE_FIXTURE(fixture, "pings are due with every interval") {
  CHECK(subject.ping_due(now));
  subject.pinged(now);
  CHECK_FALSE(subject.ping_due(now + milliseconds{99}));
  CHECK(subject.ping_due(now + milliseconds{100}));
}

TEST_CASE_FIXTURE(fixture, "after startup, the watched leader gets time to connect") {
  pong(2, of_one, false, true);
  CHECK(time_left() >= milliseconds{2000});
  SUBCASE("the watched leader connects") {
    subject.on_connected(1, now);
  }
  SUBCASE("the watched leader answers") {
    pong(1, of_one, true);
  }
  CHECK(time_left() <= milliseconds{750});
}

TEST_CASE_FIXTURE(fixture, "the time to connect lasts up to 10 s while a relay confirms the watched leader") {
  for (auto started = now; now - started < std::chrono::seconds{10}; now += milliseconds{100}) {
    pong(2, of_one, false, true);
    REQUIRE_FALSE(subject.timed_out(now));
    REQUIRE((now - started < std::chrono::seconds{2} || time_left() <= milliseconds{500})); // If the relay becomes silent.
  }
  pong(2, of_one, false, true);
  CHECK(subject.timed_out(now));
}

TEST_CASE_FIXTURE(fixture, "a local pause does not count towards the timeout") {
  pong(1, of_one, true);
  auto before = time_left();
  now += milliseconds{3000};
  subject.on_local_pause(milliseconds{2000}, now);
  now -= milliseconds{1000};
  CHECK(time_left() == before);
  now += milliseconds{1000};
  subject.on_local_pause(std::chrono::hours{1}, now);
  CHECK(time_left() == before); // The start of the timeout never moves into the future.
}

TEST_CASE_FIXTURE(fixture, "a leader that connects for the first time gets one timeout to answer") {
  now += std::chrono::seconds{10};
  CHECK(subject.timed_out(now));
  subject.on_connected(2, now);
  CHECK(time_left() == milliseconds{500});
  now += milliseconds{400};
  pong(2, of_one, false, true); // Node 2 has contact with node 1, which has never connected here.
  now += std::chrono::seconds{1};
  CHECK(subject.timed_out(now));
  subject.on_connected(1, now);
  CHECK(time_left() == milliseconds{500});
  pong(1, of_one, true);
  CHECK(time_left() >= milliseconds{500});
  now += std::chrono::seconds{10};
  subject.on_connected(1, now); // A flapping connection must not postpone the election.
  CHECK(subject.timed_out(now));
}

TEST_CASE("the first leader of a new cluster does not wait for pongs") {
  failure_detector subject{0, {milliseconds{100}, milliseconds{500}, milliseconds{5000}}, 7};
  auto now = failure_detector::time_point{} + std::chrono::hours{1};
  subject.start(true, now);
  subject.on_connected(1, now);
  CHECK(subject.timed_out(now));
}

} // namespace synod::failure_detector_test
