#include "apps/library/roles/role_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::event_feed_test {

using namespace synod::test;

TEST_CASE_FIXTURE(role_fixture, "each call of observe gets its own kinds of events, with its own numbers") {
  auto note = [&](const char* name) {
    return [&, name](const paxos_event& event) {
      CHECK(event.node == id_of_name("b"));
      seen += fmt::format("{}{} {} {}; ", name, event.number, to_string(event.what), event.slot);
    };
  };
  start(role_with([&](auto& self) {
    self.observe({paxos_event::voted, paxos_event::decided}, note("x"));
    self.observe({paxos_event::decided}, note("y"));
  }));
  for (auto what : {paxos_event::commander_started, paxos_event::voted, paxos_event::decided})
    host->hooks().report(what, {1, 2, 3}, 7);
  CHECK(seen.empty()); // A built-in role never waits for a callback.
  run();
  end(subject);
  host->hooks().report(paxos_event::voted, {1, 2, 3}, 8);
  run();
  CHECK(seen == "x1 voted 7; x2 decided 7; y1 decided 7; ");
}

TEST_CASE_FIXTURE(role_fixture, "a stalled observer loses the events beyond its limit, and sees the gap") {
  std::vector<uint64_t> numbers;
  start(
    role_with([&](auto& self) { self.observe({paxos_event::voted}, [&](auto& event) { numbers.push_back(event.number); }); }));
  constexpr auto limit = basic_role::max_waiting_events;
  for (auto count : {limit + 5, size_t{1}}) {
    while (count-- > 0)
      host->hooks().report(paxos_event::voted, {}, 1);
    run();
  }
  REQUIRE(numbers.size() == limit + 1);
  CHECK(numbers[limit - 1] == limit);
  CHECK(numbers[limit] == limit + 6);
  probe node{*this};
  node.send(subject, status_atom_v);
  run();
  auto status = std::get<0>(node->take<message<schema::RoleStatus>>());
  CHECK((status->getEntries()[0].getName() == "events dropped" && status->getEntries()[0].getNumber() == 5));
}

TEST_CASE_FIXTURE(role_fixture, "watch_leader reports each change once") {
  start(role_with([&](auto& self) {
    self.watch_leader([&](auto& leader) { seen += leader ? fmt::format("{}{} ", leader->name, leader->under) : "none "; });
  }));
  for (auto [leader, round] : {std::pair{"", 0u}, {"a", 1}, {"a", 1}, {"a", 2}, {"", 2}, {"", 3}, {"c", 3}}) {
    builder<schema::Health> health;
    health->setLeader(leader);
    health->initLeaderBallot().setRound(round);
    caf::anon_send(subject, health.finish());
    run();
  }
  CHECK(seen == "a<1,0.0> a<2,0.0> none c<3,0.0> ");
}

TEST_CASE_FIXTURE(role_fixture, "an event has its time, and a digest that depends only on the value") {
  std::vector<paxos_event> events;
  start(role_with([&](auto& self) { self.observe({paxos_event::voted}, [&](auto& event) { events.push_back(event); }); }));
  auto time = std::chrono::microseconds{host->wall_clock_us()};
  for (auto [round, key] : {std::pair{1u, "x"}, {2, "x"}, {2, "y"}})
    host->hooks().report(paxos_event::voted, {}, 7, pvalue_of({round, 1, 1}, 7, {request_of(5, 1, {{"INCR", key}})}));
  jump_clock(std::chrono::seconds{1});
  run();
  REQUIRE(events.size() == 3);
  CHECK(events[0].time.time_since_epoch() == time);
  CHECK((events[0].digest == events[1].digest && events[1].digest != events[2].digest));
}

TEST_CASE_FIXTURE(role_fixture, "an event of a later release arrives without its further fields") {
  paxos_event sent{.what = paxos_event::voted, .slot = 7, .digest = 9}, received;
  std::vector<uint64_t> further{1, 2, 3};
  uint64_t next = 42;
  std::vector<char> bytes;
  caf::binary_serializer sink{system, bytes};
  REQUIRE(!sink(sent.what, sent.node, sent.number, sent.under, sent.slot, sent.time, sent.digest, further, next));
  next = 0;
  REQUIRE(!caf::binary_deserializer{system, bytes}(received, next));
  CHECK((to_string(received) == to_string(sent) && next == 42));
}

} // namespace synod::event_feed_test
