#include "synod/apps/library/singleton_election.hpp"

#include "synod/actors/replica/singletons/singleton_table.hpp"
#include "synod/apps/library/replies.hpp"

#include <doctest/doctest.h>

namespace synod::singleton_election_test {

using namespace std::chrono_literals;

namespace {

/// Two candidates and the replicated table, in virtual time.
struct fixture {
  /// Performs a call now. The returned function delivers the reply.
  std::function<void()> send(singleton_election& from) {
    auto request = from.next_call(wall_clock_ms);
    if (!request)
      return nullptr;
    builder<schema::Reply> output;
    table.apply(std::vector<std::string_view>{request->words.begin(), request->words.end()}, reply{*output});
    return [&from, answer = value_of(output->asReader())] {
      call_state call;
      call.succeed(answer);
      from.on_outcome(call);
    };
  }

  void run(std::chrono::milliseconds length, std::initializer_list<singleton_election*> connected) {
    for (auto end = now + length; now < end; now += 10ms) {
      for (auto* each : connected)
        while (auto deliver = send(*each))
          deliver();
      REQUIRE_FALSE((holds(a) && holds(b)));
    }
  }

  static bool holds(const singleton_election& candidate) { return candidate.current() && candidate.current()->is_held(); }

  std::chrono::nanoseconds now{0};
  int64_t wall_clock_ms = 500;
  singleton_table table;
  singleton_election a{{"job", 1s, 0}, [this] { return now; }};
  singleton_election b{{"job", 1s, 0}, [this] { return now; }};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a holder that renews keeps its tenure, and a silent one stops before another starts") {
  run(10s, {&a, &b});
  auto first = a.current();
  REQUIRE(first);
  CHECK(first->fencing_token() == 500);
  run(600ms, {&b});
  CHECK(first->is_held());
  run(310ms, {&b});
  CHECK_FALSE(first->is_held());
  run(300ms, {&b});
  REQUIRE(holds(b));
  CHECK(b.current()->fencing_token() == 501);
  CHECK_FALSE(table.is_current("job", "500"));
}

TEST_CASE_FIXTURE(fixture, "a tenure counts from the request, and a late reply does not revive it") {
  run(10ms, {&a});
  now += 300ms;
  auto deliver = send(a);
  REQUIRE(deliver);
  SUBCASE("in time") {
    now += 500ms;
    deliver();
    now += 399ms;
    CHECK(holds(a));
    now += 1ms;
  }
  SUBCASE("too late") {
    now += 600ms;
    deliver();
  }
  CHECK_FALSE(holds(a));
}

TEST_CASE_FIXTURE(fixture, "a renewal after the candidate's last read defeats its attempt") {
  run(10ms, {&a});
  run(10ms, {&b});
  now += 800ms;
  auto renewed = a.next_call(0); // In flight for long.
  now += 200ms;
  send(b)();
  table.apply(std::vector<std::string_view>{renewed->words.begin(), renewed->words.end()}, reply{});
  send(b)();
  CHECK_FALSE(b.current());
  CHECK(table.is_current("job", "500"));
}

TEST_CASE_FIXTURE(fixture, "a clean stop transfers the singleton within one poll, after the work has finished") {
  run(1s, {&a, &b});
  a.stop();
  run(200ms, {&a, &b});
  CHECK_FALSE(holds(a));
  CHECK_FALSE(holds(b));
  a.on_finished();
  wall_clock_ms = 9000;
  run(110ms, {&a, &b});
  CHECK(a.has_stopped());
  REQUIRE(holds(b));
  CHECK(b.current()->fencing_token() == 9000);
}

TEST_CASE_FIXTURE(fixture, "the table refuses names beyond its limit") {
  for (size_t i = 0; i <= reserved::max_singletons; ++i) {
    auto name = std::to_string(i);
    table.apply(std::vector<std::string_view>{reserved::acquire, name, "0", "0", "1", "1000"}, reply{});
  }
  CHECK(table.size() == reserved::max_singletons);
  run(1s, {&a});
  CHECK_FALSE(a.current());
}

} // namespace synod::singleton_election_test
