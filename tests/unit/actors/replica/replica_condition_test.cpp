#include "synod/actors/replica/replica_condition.hpp"
#include "synod/messages/message.hpp"

#include <doctest/doctest.h>

namespace synod::replica_condition_test {

using namespace std::chrono_literals;
using condition = schema::ReplicaCondition;

namespace {

struct fixture {
  fixture() { subject.end_round(front, own); }

  /// The front advances by one slot in each round.
  void pass_rounds(unsigned count) {
    while (count-- > 0)
      subject.end_round(++front, own);
  }
  uint32_t lag_ms() const { return subject.lag_ms(own); }
  condition judge() const { return subject.judge(own); }

  replica_condition subject{3s};
  replica_condition::facts own;
  slot_number front = 1;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a replica is behind from a lag of 3 s until its lag is below 1 s, even while it is working") {
  own.is_working = true;
  pass_rounds(14);
  CHECK(lag_ms() == 2800);
  CHECK(judge() == condition::WORKING);
  pass_rounds(1);
  CHECK(judge() == condition::BEHIND);
  own.slot_out = front - 5;
  CHECK(judge() == condition::BEHIND);
  ++own.slot_out;
  CHECK(lag_ms() == 800);
  CHECK(judge() == condition::WORKING);
}

TEST_CASE_FIXTURE(fixture, "a replica that does not advance keeps its lag when another one catches up with it") {
  own.task = 7;
  pass_rounds(4);
  subject.end_round(own.slot_out, own);
  CHECK(lag_ms() == 1000);
  own.task.reset();
  subject.end_round(own.slot_out, own);
  CHECK(lag_ms() == 0);
}

TEST_CASE_FIXTURE(fixture, "a replica has no lag if no other one serves, and an unknown lag when they return ahead of it") {
  pass_rounds(20);
  subject.end_round(0, own);
  CHECK(lag_ms() == 0);
  CHECK(judge() == condition::CURRENT);
  pass_rounds(2);
  CHECK(lag_ms() == unknown_lag_ms);
  own.slot_out = front - 1;
  CHECK(lag_ms() == 200);
}

TEST_CASE_FIXTURE(fixture, "the measured lag ends at a minute, which makes a replica behind with any timeout") {
  subject = replica_condition{2min};
  pass_rounds(400);
  CHECK(subject.observed_lag(own.slot_out) == 1min);
  CHECK(judge() == condition::BEHIND);
}

TEST_CASE_FIXTURE(fixture, "one long task makes a replica busy, and only the next one makes it behind") {
  own.task = 7;
  pass_rounds(15);
  CHECK_FALSE(subject.busy_time(own.slot_out));
  pass_rounds(1);
  CHECK(subject.busy_time(own.slot_out) == 3s);
  CHECK(is_serving(judge()));
  own.task = 8;
  pass_rounds(1);
  CHECK(judge() == condition::BEHIND);
}

TEST_CASE_FIXTURE(fixture, "a replica stays busy until its queue of long commands ends") {
  own.task = 7;
  pass_rounds(16);
  own.task = 8;
  pass_rounds(1);
  CHECK(subject.busy_time(own.slot_out) == 3s);
  own.task.reset();
  pass_rounds(1);
  CHECK_FALSE(subject.busy_time(own.slot_out));
}

TEST_CASE_FIXTURE(fixture, "decisions that wait on all replicas make them busy, and not behind") {
  own.received_below = 100;
  while (++own.slot_out <= 16)
    pass_rounds(1);
  CHECK(subject.busy_time(own.slot_out) == 3s);
  CHECK(judge() == condition::CURRENT);
  CHECK_FALSE(subject.busy_time(100));
}

TEST_CASE_FIXTURE(fixture, "a replica is stalled after 10 s in one blocking call") {
  own.is_in_blocking_call = true;
  pass_rounds(49);
  CHECK_FALSE(subject.is_machine_stalled());
  pass_rounds(1);
  CHECK(judge() == condition::STALLED);
  subject.on_call_returned();
  CHECK_FALSE(subject.is_machine_stalled());
}

TEST_CASE("an intact replica can propose unless it both lags and lacks WINDOW slots") {
  auto allows = [](condition reported, uint32_t lag_ms, uint64_t missing) {
    builder<schema::Performed> report;
    report->setCondition(reported);
    report->setLagMs(lag_ms);
    report->setMissing(missing);
    return can_propose(report->asReader(), 16);
  };
  CHECK(allows(condition::WORKING, 0, 16));
  CHECK(allows(condition::CURRENT, 2000, 15));
  CHECK_FALSE(allows(condition::WORKING, 200, 16));
  CHECK(allows(condition::BEHIND, 4000, 15));
  CHECK_FALSE(allows(condition::BEHIND, unknown_lag_ms, 1));
  CHECK_FALSE(allows(condition::STALLED, 0, 0));
}

TEST_CASE_FIXTURE(fixture, "slow queries and their backlog excuse lag, and are reported for ten seconds") {
  own.is_in_query = true;
  own.task = 7;
  pass_rounds(5);
  CHECK_FALSE(subject.has_slow_queries());
  pass_rounds(35);
  own = {.has_backlog = true};
  pass_rounds(49);
  CHECK(subject.has_slow_queries());
  CHECK(is_serving(judge()));
  own.has_backlog = false;
  pass_rounds(1);
  CHECK_FALSE(subject.has_slow_queries());
  CHECK(judge() == condition::BEHIND);
}

} // namespace synod::replica_condition_test
