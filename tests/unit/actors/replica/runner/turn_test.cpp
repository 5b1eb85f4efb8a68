#include "synod/actors/replica/runner/turn.hpp"

#include <doctest/doctest.h>

namespace synod::turn_test {

TEST_CASE("batches and reads each have their own work, which the next turn renews") {
  turn subject;
  subject.count_batch_work(turn::max_work - 1);
  subject.count_read_work(turn::max_work - 1);
  CHECK((subject.allows_batches() && subject.allows_reads()));
  SUBCASE("batches") {
    subject.count_batch_work(1);
    CHECK((!subject.allows_batches() && subject.allows_reads()));
  }
  SUBCASE("a paused batch") {
    subject.on_batch_paused();
    CHECK((!subject.allows_batches() && subject.allows_reads()));
  }
  SUBCASE("reads") {
    subject.count_read_work(1);
    CHECK((subject.allows_batches() && !subject.allows_reads()));
  }
  subject.begin();
  CHECK((subject.allows_batches() && subject.allows_reads()));
}

TEST_CASE("only after a batch of several turns, the next batch waits") {
  turn subject;
  subject.on_batch_finished(false);
  CHECK(subject.allows_batches());
  subject.on_batch_finished(true);
  CHECK((!subject.allows_batches() && subject.allows_reads()));
}

TEST_CASE("after a long background task, only further background tasks wait") {
  turn subject;
  subject.on_background_task_resumed();
  CHECK((!subject.allows_background_tasks() && subject.allows_batches() && subject.allows_reads()));
  subject.begin();
  CHECK(subject.allows_background_tasks());
}

TEST_CASE("after a long query, reads wait, and so they do after each long background task until a batch has run") {
  turn subject;
  subject.on_query_resumed();
  CHECK((!subject.allows_reads() && subject.allows_batches() && subject.allows_background_tasks()));
  for (auto has_run_batch : {false, true}) {
    subject.begin();
    if (has_run_batch)
      subject.on_batch_finished(false);
    subject.on_background_task_resumed();
    CHECK(subject.allows_reads() == has_run_batch);
  }
}

TEST_CASE("reads wait for the decisions that have waited for a long query, but only while those can be performed") {
  turn subject;
  subject.on_queries_finished(5);
  CHECK_FALSE(subject.is_backlog(4));
  subject.on_query_resumed();
  subject.on_queries_finished(10);
  subject.on_queries_finished(20);
  subject.begin(9);
  CHECK_FALSE(subject.allows_reads());
  subject.begin(std::nullopt);
  CHECK(subject.allows_reads());
  subject.begin(10);
  CHECK(subject.allows_reads());
}

TEST_CASE("only one timer is set for the next turn") {
  turn subject;
  CHECK(subject.yield());
  CHECK_FALSE(subject.yield());
  CHECK_FALSE(subject.on_timer(true));
  CHECK(subject.yield());
}

TEST_CASE("after a very long command, other actors get a sixteenth of its excess work, once and up to a limit") {
  using std::chrono::nanoseconds;
  auto pause_after = [](uint64_t excess, bool is_timed) {
    turn subject;
    subject.count_batch_work(turn::max_work + excess);
    auto pause = subject.on_timer(is_timed);
    CHECK_FALSE(subject.on_timer(is_timed));
    CHECK_FALSE(subject.allows_batches());
    return pause.value_or(nanoseconds{0}).count();
  };
  constexpr auto usual = machine_work::work_per_turn;
  CHECK(pause_after(usual - 1, true) == 0);
  CHECK(pause_after(usual, true) == usual / 16);
  CHECK(pause_after(8 * usual - 1, false) == 0);
  CHECK(pause_after(8 * usual, false) == usual / 2);
  CHECK(pause_after(UINT64_MAX / 2, false) == 1'000'000'000 / 16);
}

} // namespace synod::turn_test
