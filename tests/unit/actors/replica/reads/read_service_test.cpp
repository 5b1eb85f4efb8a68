#include "actors/replica/fresh_state.hpp"
#include "harness.hpp"
#include "test_environment.hpp"

#include "synod/actors/replica/reads/read_service.hpp"

#include <doctest/doctest.h>

namespace synod::read_service_test {

using namespace synod::test;
using namespace std::chrono_literals;

namespace {

struct fixture : actor_world {
  caf::actor_clock::time_point start{1h};
  test_environment host{system};
  runner running;
  execution state{fresh(), running};
  state_comparison comparison;
  probe client{*this};
  clients flow{1 << 20};
  client_outbox outbox{system.clock(), flow};
  read_rounds rounds{state.members(), 1 << 20};
  read_service subject{host, rounds, state, running, comparison, outbox};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a query reaches the outbox only after a quorum has answered its round") {
  subject.on_query(query_of(1, {{"DBSIZE"}}), client.ptr());
  auto [request, acceptors] = subject.next_round({0, 1}, start);
  for (auto acceptor : acceptors) {
    CHECK(outbox.entries().empty());
    builder<schema::Highest> highest;
    highest->setAcceptor(acceptor);
    highest->setRound(request->getRound());
    subject.on_highest(highest.finish(), start);
    subject.answer_ready(std::nullopt, start);
  }
  CHECK(outbox.entries().size() == 1);
}

TEST_CASE_FIXTURE(fixture, "a local read neither waits for other reads nor counts towards their limit") {
  probe reader{*this};
  subject.local().set_reader(reader.ptr());
  auto large = query_of(1, {{"GET", std::string(1000, 'k')}});
  while (rounds.add(large, client.ptr())) {
  }
  auto waiting_bytes = rounds.bytes();
  subject.on_query(large, reader.ptr());
  CHECK(rounds.bytes() == waiting_bytes);
  subject.answer_ready(std::nullopt, start);
  REQUIRE(outbox.entries().size() == 1);
  CHECK(std::get<message<schema::QueryReplies>>(outbox.entries()[0].content)->getReplyCount() == 1);
}

} // namespace synod::read_service_test
