#include "actors/replica/blocking_parts.hpp"
#include "actors/replica/fresh_state.hpp"
#include "harness.hpp"

#include "synod/actors/replica/reads/parallel_queries.hpp"
#include "synod/messages/reserved_commands.hpp"

#include <doctest/doctest.h>

namespace synod::parallel_queries_test {

using namespace synod::test;

machine_attempt* latest_attempt = nullptr;
int64_t latest_time = 0;

/// `GET KEY` returns the key. The key "large" exceeds the limit for replies.
struct database : empty_database {
  void query(arguments command, reply result, const context& at) const override {
    latest_attempt = at.attempt;
    latest_time = at.now + at.idle_ms;
    result.bulk(command[1] == "large" ? std::string(reply_limit_bytes + 1, 'x') : command[1]);
  }
  std::unique_ptr<state_machine> open_reader(std::chrono::milliseconds) const override { return std::make_unique<database>(); }
};

struct fixture : actor_world {
  fixture() {
    state_of(state).machine = std::make_unique<database>();
    subject.on_finished = [] {};
    for (auto& notify : finish)
      subject.add_thread([&](auto on_entered) { return notify = on_entered, std::make_unique<fiber_worker>(true); }, {});
  }

  /// Parks the next held read of the client, as if it were slow.
  void park_next(probe& from) { subject.add(rounds.take_held(from.ptr()).value(), {}); }
  void park(probe& from, uint64_t number, const std::vector<std::vector<std::string>>& commands, uint32_t stream = 0) {
    rounds.hold({.content = query_of(number, commands), .from = from.ptr(), .stream = stream});
    park_next(from);
  }
  void launch(const stored_commit& latest = {.slot_out = 1}, parallel_queries::time_point now = {}) {
    REQUIRE(subject.is_due(false));
    subject.open_next(latest, now);
    subject.launch_opened();
    subject.launch_opened();
  }
  std::vector<std::string> answers() {
    std::vector<std::string> all;
    outbox.drain([&](auto entry) {
      auto first = std::get<message<schema::QueryReplies>>(entry.content)->getReplies()[0];
      all.emplace_back(first.isError() ? std::string_view{"error"} : view(first.getBulk()));
    });
    return all;
  }
  using texts = std::vector<std::string>;

  runner running;
  execution state{fresh(), running};
  state_comparison comparison;
  probe client{*this}, other{*this};
  clients flow{1000};
  client_outbox outbox{system.clock(), flow};
  read_rounds rounds{state.members(), 1 << 20};
  std::array<std::function<void()>, 2> finish; // by thread
  parallel_queries subject{{state, running, rounds, outbox, comparison}};
};

TEST_CASE_FIXTURE(fixture, "each thread runs one slow query, and the oldest one starts first") {
  CHECK_FALSE(subject.is_due(false));
  park(client, 1, {{"GET", "a"}});
  park(client, 2, {{"GET", "b"}}, 1);
  park(other, 1, {{"GET", "c"}});
  launch();
  CHECK_FALSE(subject.is_due(true));
  launch();
  CHECK_FALSE(subject.is_due(false));
  finish[1]();
  launch();
  finish[1]();
  CHECK((subject.has(client.ptr()) && !subject.has(other.ptr())));
  finish[0]();
  CHECK(answers() == texts{"b", "c", "a"});
  CHECK(subject.empty());
}

TEST_CASE_FIXTURE(fixture, "a stream continues after its slow operation") {
  park(client, 1, {{"GET", "a"}, {"GET", "large"}});
  launch();
  finish[0]();
  park_next(client);
  launch();
  finish[0]();
  CHECK(answers() == texts{"a", "error"});
}

TEST_CASE_FIXTURE(fixture, "an error that needs no reader is answered at once") {
  park(client, 1, {{"GET"}});
  launch();
  CHECK(answers() == texts{"error"});
}

TEST_CASE_FIXTURE(fixture, "a query does not start while its client is blocked, or after it has left") {
  park(client, 1, {{"GET", "a"}});
  SUBCASE("blocked") {
    flow.sent(client.ptr(), 2000, system.clock().now());
    CHECK_FALSE(subject.is_due(false));
    CHECK_FALSE(subject.empty());
  }
  SUBCASE("left") {
    rounds.forget(client.ptr()->address());
    CHECK_FALSE(subject.is_due(false));
    CHECK(subject.empty());
  }
}

TEST_CASE_FIXTURE(fixture, "a result is dropped unless its operation still waits, and the state is trusted") {
  park(client, 1, {{"GET", "a"}, {"GET", "b"}});
  launch();
  SUBCASE("the client has left") {
    rounds.forget(client.ptr()->address());
  }
  SUBCASE("the client awaits only the next operation") {
    rounds.drop_before(client.ptr(), 1, 1);
  }
  SUBCASE("the stream has another query") {
    rounds.drop_before(client.ptr(), 2, 0);
    park(client, 2, {{"GET", "c"}});
  }
  SUBCASE("the replica is quarantined") {
    comparison.quarantine();
  }
  CHECK_FALSE(subject.is_due(false));
  finish[0]();
  CHECK(answers().empty());
  CHECK(subject.empty());
}

TEST_CASE_FIXTURE(fixture, "an abandoned query gets no answer, and frees its stream and its thread") {
  park(client, 1, {{"GET", "a"}});
  launch();
  subject.abandon();
  finish[0]();
  CHECK(answers().empty());
  park_next(client);
  CHECK(subject.is_due(true));
}

TEST_CASE_FIXTURE(fixture, "a running query is asked to stop when its client no longer waits") {
  park(client, 1, {{"GET", "a"}});
  launch();
  subject.stop_unwanted();
  REQUIRE(latest_attempt);
  CHECK_FALSE(latest_attempt->should_stop());
  rounds.drop_before(client.ptr(), 2, 0);
  subject.stop_unwanted();
  CHECK(latest_attempt->should_stop());
  finish[0]();
  CHECK(answers().empty());
}

constexpr parallel_queries::time_point late{parallel_queries::closed_stream_time};

TEST_CASE_FIXTURE(fixture, "the query of a closed stream stops after a second, also if it has waited for a thread") {
  park(client, 1, {{"GET", "a"}});
  SUBCASE("running") {
    launch();
    subject.close(other.ptr(), 0, late);
    subject.close(client.ptr(), 1, late);
    subject.close(client.ptr(), 0, late - std::chrono::milliseconds{1});
    CHECK_FALSE(latest_attempt->should_stop());
    subject.close(client.ptr(), 0, late);
  }
  SUBCASE("waiting") {
    subject.close(client.ptr(), 0, late);
    launch();
  }
  CHECK(latest_attempt->should_stop());
  finish[0]();
  CHECK(answers() == texts{"error"});
}

TEST_CASE_FIXTURE(fixture, "a closed stream gets the result of a query that has completed") {
  park(client, 1, {{"GET", "a"}});
  launch();
  subject.close(client.ptr(), 0, late);
  finish[0]();
  CHECK(answers() == texts{"a"});
}

TEST_CASE_FIXTURE(fixture, "a query needs the state at which it was parked, and a query with a position needs the latest one") {
  park(client, 1, {{"GET", "a"}});
  park(other, 1, {{std::string{reserved::at}, "GET", "a"}});
  state_of(state).slot_out = 5;
  CHECK(subject.needed_slot_out() == 1);
  launch();
  CHECK(subject.needed_slot_out() == 5);
  finish[0]();
}

TEST_CASE_FIXTURE(fixture, "a query that has waited gets a time at which its commit was the latest state") {
  auto time_with = [this](const stored_commit& latest) {
    state_of(state).slot_out = 1;
    park(client, 1, {{"GET", "a"}}); // at 1100
    state_of(state).slot_out = 5;
    launch(latest, parallel_queries::time_point{std::chrono::milliseconds{900}});
    finish[0]();
    return latest_time;
  };
  state_of(state).log_time = 1500;
  state.read_present = [] { return 2000; };
  CHECK(time_with({.slot_out = 1, .log_time = 1000}) == 1100);
  CHECK(time_with({.slot_out = 4, .log_time = 1300}) == 1300);
  CHECK(time_with({.slot_out = 5, .log_time = 1500}) == 2000);
}

TEST_CASE_FIXTURE(fixture, "a query that takes the place of a dropped one needs the latest state") {
  park(client, 1, {{"GET", "a"}});
  state_of(state).slot_out = 5;
  rounds.hold({.content = query_of(2, {{"GET", "b"}}), .from = client.ptr()});
  CHECK(subject.needed_slot_out() == 1);
  rounds.drop_before(client.ptr(), 2, 0);
  CHECK(subject.needed_slot_out() == 5);
}

} // namespace synod::parallel_queries_test
