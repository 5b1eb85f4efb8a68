#include "synod/actors/leader/thrifty_quorum.hpp"

#include <doctest/doctest.h>

namespace synod::thrifty_quorum_test {

using namespace std::chrono_literals;

namespace {

struct fixture {
  void vote(node_id acceptor, int times) {
    for (int i = 0; i < times; ++i)
      subject.voted(acceptor);
  }
  node_set look(thrifty_quorum::time_point::duration waits = 0ms) {
    return subject.look(all, reached, quorum{all, 2}, waits, now);
  }
  void decide(thrifty_quorum::duration took, int times) {
    for (int i = 0; i < times; ++i)
      subject.decided(took);
  }
  /// Until everybody is asked at once again.
  int looks_while_slots_take(thrifty_quorum::duration took) {
    int looks = 1;
    for (decide(took, 10); look() == node_set{2} && looks < max_looks; ++looks)
      decide(took, 10);
    return looks;
  }
  /// 1 and 3 are quick.
  void choose() {
    vote(1, 60);
    vote(3, 50);
    vote(2, 10);
    now += 1s;
    REQUIRE(look() == node_set{2});
  }

  static constexpr int max_looks = 30;
  node_set all{1, 2, 3}, reached{1, 2, 3};
  thrifty_quorum::time_point now{1h};
  thrifty_quorum subject{now};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "those whose votes come first are asked at once, the others later") {
  vote(2, 100);
  CHECK(look().empty()); // The first to answer are not yet the quick ones.
  subject.forget(now);
  choose();
}

TEST_CASE_FIXTURE(fixture, "a few votes say nothing") {
  vote(1, 30);
  vote(2, 30);
  now += 1h;
  CHECK(look().empty());
}

TEST_CASE_FIXTURE(fixture, "when a slot waits everybody is asked, and counted for longer each time") {
  subject.forget(now);
  choose();
  CHECK(look(100ms) == node_set{2});
  CHECK(look(101ms).empty());
  vote(1, 60);
  vote(2, 60);
  now += 1999ms;
  CHECK(look().empty());
  now += 1ms;
  CHECK(look() == node_set{3});
  for (int i = 0; i < 20; ++i) { // The longest is a minute.
    CHECK(look(1s).empty());
    vote(1, 60);
    vote(2, 60);
    now += 60s;
    CHECK(look() == node_set{3});
  }
}

TEST_CASE_FIXTURE(fixture, "when slots take much longer than they did everybody is asked at once again") {
  decide(1ms, 1000);
  choose();
  CHECK(looks_while_slots_take(6ms) == max_looks); // There is more to do.
  CHECK(looks_while_slots_take(7ms) == thrifty_quorum::slow_looks);
}

TEST_CASE_FIXTURE(fixture, "where slots take long the help of those that are asked later is seen, too") {
  decide(30ms, 1000);
  choose();
  CHECK(looks_while_slots_take(39ms) == max_looks);
  CHECK(looks_while_slots_take(50ms) == thrifty_quorum::slow_looks);
}

TEST_CASE_FIXTURE(fixture, "a disk that stops for a moment now and then makes none slow") {
  decide(1ms, 1000);
  choose();
  for (int i = 0; i < 100; ++i) {
    decide(25ms, 10);
    CHECK(look() == node_set{2});
    CHECK(look() == node_set{2}); // Nothing was decided.
    decide(25ms, 1);
    CHECK(look() == node_set{2});
    decide(25ms, 1);
    decide(1ms, 30);
    CHECK(look() == node_set{2});
  }
}

TEST_CASE_FIXTURE(fixture, "what slots took before it was counted is not usual") {
  decide(80ms, 1000);
  subject.forget(now);
  decide(1ms, 1000);
  choose();
  CHECK(looks_while_slots_take(7ms) == thrifty_quorum::slow_looks);
}

TEST_CASE_FIXTURE(fixture, "slots that wait while everybody is asked do not prolong the count") {
  subject.forget(now);
  CHECK(look(1s).empty());
  CHECK(look(1s).empty());
  choose();
}

TEST_CASE_FIXTURE(fixture, "while one is not reached all others are asked at once") {
  subject.forget(now);
  choose();
  reached = {1, 2};
  CHECK(look().empty());
  reached = all;
  CHECK(look().empty());
}

TEST_CASE_FIXTURE(fixture, "who is quick is counted anew every now and then") {
  subject.forget(now);
  choose();
  now += 29999ms;
  CHECK(look() == node_set{2});
  now += 1ms;
  CHECK(look().empty());
  vote(2, 60);
  vote(1, 60);
  now += 1s;
  CHECK(look() == node_set{3});
}

TEST_CASE_FIXTURE(fixture, "where all are needed all are asked") {
  vote(1, 60);
  vote(2, 60);
  now += 1h;
  CHECK(subject.look(all, reached, quorum{all, 3}, 0ms, now).empty());
}

} // namespace synod::thrifty_quorum_test
