#include "synod/actors/role/running/operation_tracker.hpp"

#include <doctest/doctest.h>

#include <thread>

namespace synod::operation_tracker_test {

using namespace std::chrono_literals;

constexpr node_id owner = 7;
constexpr operation_id risky{5, 1, 2};

using interruption = frontier_note::interruption;
using stage = interruption::stage;
constexpr interruption suspected{.operation = risky, .attempts = 0, .at = stage::suspected};
constexpr interruption stuck{risky, interruption_cause::TIME_LIMIT, 2};

struct process {
  explicit process(frontier_note before = {operation_id{1}})
    : page{operation_tracker::private_page(owner, before)},
      subject{
        {owner, page, 4min, [this](auto& words) { return notes.push_back(frontier_note::decode(words, owner)), has_disk; }}} {
    subject.set_facts({.can_fail = true});
  }
  frontier_note end(std::optional<interruption_cause> cause) {
    subject.freeze(cause);
    subject.write_note();
    return notes.at(0);
  }
  /// Returns what the next process inherits after a death at this moment.
  frontier_note kill() const { return operation_tracker::note_in(*page, owner).value(); }
  void perform(const operation_id& id) {
    subject.begin(id);
    REQUIRE(subject.finish());
  }

  std::vector<frontier_note> notes;
  bool has_disk = true;
  std::shared_ptr<operation_page> page;
  operation_tracker subject;
};

TEST_CASE_FIXTURE(process, "an interrupted operation is the frontier, and can no longer finish") {
  subject.begin(risky);
  CHECK(end(interruption_cause::MEMORY) == frontier_note{risky, interruption{risky, interruption_cause::MEMORY}});
  CHECK_FALSE(subject.finish());
  end(interruption_cause::CRASH);
  CHECK(notes.size() == 1);
}

TEST_CASE_FIXTURE(process, "a crash between operations blames none, and the frontier follows the last one") {
  subject.begin(risky);
  CHECK(subject.finish());
  CHECK(end(interruption_cause::CRASH) == frontier_note{operation_id{5, 1, 3}});
}

TEST_CASE_FIXTURE(process, "under rules 1, no operation is interrupted or limited, and the advice is a restore") {
  subject.set_facts({});
  subject.begin(risky);
  CHECK(subject.running()->time_limit == 0ms);
  CHECK(subject.advice_while_running().ends_with("restore the cluster with fail-slot=5"));
  CHECK_FALSE(end(interruption_cause::CRASH).interrupted);
}

TEST_CASE("a replay has no limits, and does not lower the frontier") {
  process replaying{{operation_id{9}}};
  replaying.subject.begin(risky);
  CHECK(replaying.subject.running()->time_limit == 0ms);
  CHECK(replaying.subject.frontier() == operation_id{9});
  CHECK(replaying.subject.advice_while_running().contains("fail-slot=5"));
  CHECK(replaying.end(interruption_cause::CRASH).frontier == operation_id{9});
}

TEST_CASE("without a note, only the first read gives a frontier") {
  process unread{{}}, read{{}};
  process known;
  known.subject.on_read(4);
  CHECK(known.kill().frontier == operation_id{1});
  read.subject.on_read(4);
  read.subject.on_read(9);
  for (auto* each : {&unread, &read})
    each->subject.begin(risky);
  CHECK_FALSE(unread.subject.frontier());
  CHECK(read.subject.frontier() == risky);
  CHECK_FALSE(unread.end(interruption_cause::CRASH).frontier);
  CHECK(read.end(interruption_cause::CRASH).frontier == risky);
}

TEST_CASE("the time limit spares what a peer has performed, but doubles for a repeated attempt") {
  process first, third{{risky, interruption{risky, interruption_cause::TIME_LIMIT, 2}}};
  for (auto* each : {&first, &third}) {
    each->subject.set_facts({.can_fail = true, .is_performed_elsewhere = true});
    each->subject.begin(risky);
  }
  CHECK(first.subject.running()->time_limit == 0ms);
  CHECK(third.subject.running()->time_limit == 16min);
  CHECK(third.end(interruption_cause::CRASH).interrupted == interruption{risky, interruption_cause::CRASH, 3, true});
}

TEST_CASE_FIXTURE(process, "the time limit pauses for a snapshot, and a state machine may raise it but not add one") {
  subject.begin(risky);
  CHECK(subject.running()->time_limit == 4min);
  subject.allow_time(1h);
  CHECK(subject.running()->time_limit == 1h);
  subject.set_facts({.can_fail = true, .waits_for_snapshot = true});
  CHECK(subject.running()->time_limit == 0ms);
  CHECK(subject.finish());
  CHECK_FALSE(subject.running());
}

TEST_CASE_FIXTURE(process, "a page shows the frontier at each moment, and the first death only raises a suspicion") {
  CHECK(kill() == frontier_note{operation_id{1}});
  subject.begin(risky);
  CHECK(kill() == frontier_note{risky, suspected});
  CHECK(subject.finish());
  CHECK(kill() == frontier_note{operation_id{5, 1, 3}});
}

TEST_CASE("the second death at an operation is its first interruption") {
  process same{{risky, suspected}}, later{{risky, suspected}};
  same.subject.begin(risky);
  CHECK(same.kill().interrupted == interruption{risky});
  later.perform(risky);
  CHECK_FALSE(later.kill().interrupted);
  later.subject.begin({6});
  CHECK(later.kill().interrupted->at == stage::suspected);
}

TEST_CASE("a death that something else explains does not count, and a crash of another thread counts like a kill") {
  process explained{{risky, suspected}}, first, unexplained{{risky, suspected}};
  for (auto* each : {&explained, &first, &unexplained})
    each->subject.begin(risky);
  explained.subject.freeze(std::nullopt);
  CHECK(explained.kill().interrupted == suspected);
  CHECK_FALSE(first.end(std::nullopt).interrupted.value().concerns_replica());
  unexplained.subject.freeze_unexplained();
  CHECK(unexplained.kill().interrupted == interruption{risky});
}

TEST_CASE("an interruption is remembered until its operation starts again, and its count until that finishes") {
  process again{{risky, stuck}};
  again.perform({5, 1, 1});
  CHECK(again.kill().interrupted == stuck);
  again.subject.begin(risky);
  CHECK(again.kill().interrupted == interruption{risky, stuck.cause, 3});
  auto released = again.end(std::nullopt);
  CHECK(released.interrupted == interruption{risky, stuck.cause, 2, false, stage::released});
  process last{released};
  last.subject.begin(risky);
  CHECK(last.subject.running()->time_limit == 16min);
  CHECK(last.subject.finish());
  CHECK_FALSE(last.kill().interrupted);
}

TEST_CASE("a death does not count against an operation that waits for a snapshot") {
  process waiting{{risky, suspected}};
  waiting.subject.begin(risky);
  waiting.subject.set_facts({.can_fail = true, .waits_for_snapshot = true});
  CHECK(waiting.kill().interrupted == suspected);
}

TEST_CASE("a kill during a replay hides no interruption, but replaces a suspicion") {
  process interrupted{{risky, stuck}}, killed{{risky, suspected}};
  for (auto* each : {&interrupted, &killed})
    each->subject.begin({3});
  CHECK(interrupted.subject.running()->time_limit == 0ms);
  CHECK(interrupted.kill() == frontier_note{risky, stuck});
  CHECK(killed.kill().interrupted->operation == operation_id{3});
}

TEST_CASE("after a clean stop, only a restore uses the interruption") {
  process waiting{{risky, stuck}}, skipped{{risky, stuck}};
  waiting.subject.freeze_stopped(failed_operation{risky, stuck.cause});
  auto found = waiting.kill().interrupted.value();
  CHECK((found.is_blamed() && !found.concerns_replica() && found.operation == risky));
  skipped.subject.freeze_stopped(std::nullopt);
  CHECK(skipped.kill() == frontier_note{risky});
}

TEST_CASE_FIXTURE(process, "a page counts only with the present layout, and for its owner") {
  CHECK_FALSE(operation_tracker::note_in(*page, owner + 1));
  ++page->layout;
  CHECK_FALSE(operation_tracker::note_in(*page, owner));
}

TEST_CASE_FIXTURE(process, "only the call that has stored the note reports a success") {
  CHECK_FALSE(subject.write_note());
  SUBCASE("the disk works") {}
  SUBCASE("the disk fails") {
    has_disk = false;
  }
  subject.freeze(std::nullopt);
  CHECK(subject.write_note() == has_disk);
  CHECK_FALSE(subject.write_note());
}

TEST_CASE_FIXTURE(process, "only the thread of a running operation is its culprit") {
  subject.use_this_thread();
  CHECK_FALSE(subject.runs_in_this_thread());
  subject.begin(risky);
  CHECK(subject.runs_in_this_thread());
  std::thread{[this] { CHECK_FALSE(subject.runs_in_this_thread()); }}.join();
}

TEST_CASE("a note is valid only if it is intact and belongs to the node") {
  const frontier_note note{risky, interruption{{6}, interruption_cause::STORAGE, 3, true, stage::released}};
  auto words = note.encode(owner);
  CHECK(frontier_note::decode(words, owner) == note);
  CHECK(frontier_note::decode(words, owner + 1) == frontier_note{});
  CHECK(frontier_note::decode({}, owner) == frontier_note{});
  for (auto& word : words) {
    word ^= 1;
    CHECK(frontier_note::decode(words, owner) == frontier_note{});
    word ^= 1;
  }
}

TEST_CASE("no operation at or after the frontier finishes, whenever another thread freezes the tracker") {
  for (int round = 0; round < 300; ++round) {
    process racing;
    operation_id finished;
    std::thread replica{[&] {
      for (uint32_t count = 0;; ++count) {
        const operation_id next{1 + count / 3, 0, count % 3};
        racing.subject.begin(next);
        if (!racing.subject.finish())
          return;
        finished = next;
      }
    }};
    while (!racing.subject.running())
      std::this_thread::yield();
    auto note = racing.end(interruption_cause::TIME_LIMIT);
    replica.join();
    REQUIRE(finished < *note.frontier);
  }
}

} // namespace synod::operation_tracker_test
