#include "actors/leader/leader_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::commander_test {

using namespace synod::test;

TEST_CASE_FIXTURE(leader_fixture, "a commander needs a majority, and sends the decision to every replica") {
  start();
  become_active();
  propose(value_of(mine, 1, 10));
  vote(0, mine, {1});
  vote(0, mine, {1});
  CHECK_FALSE(has_decision());
  vote(2, mine, {1});
  for (size_t i = 0; i < 3; ++i)
    CHECK(decision(i)->getSlot() == 1);
}

TEST_CASE_FIXTURE(leader_fixture, "a commander reminds the acceptors that have not voted, and queued reminders cause one copy") {
  start();
  become_active();
  propose(value_of(mine, 1, 10));
  vote(0, mine, {1});
  forget_messages();
  pass(std::chrono::milliseconds{2000});
  CHECK(ask_for_copies(acceptors[0], 0) == 0);
  CHECK(ask_for_copies(acceptors[1], 1) == 3);
  CHECK(p2a(1)->getSlot() == 1);
  for (size_t i = 0; i < 3; ++i)
    CHECK_FALSE(has_p2a(i));
}

TEST_CASE_FIXTURE(leader_fixture, "a vote under an earlier ballot does not count and does not stop the commander") {
  start();
  become_active();
  propose(value_of(mine, 1, 10));
  vote(0, mine, {1});
  vote(1, {0, 0, 0}, {1});
  CHECK_FALSE(has_decision());
  CHECK(outside->reported("leader ignored p2b: the votes are for an earlier ballot"));
  vote(1, mine, {1});
  CHECK(has_decision());
}

TEST_CASE_FIXTURE(leader_fixture, "A4: all acceptors are sent the same pvalue for a ballot and slot") {
  start();
  become_active();
  propose(value_of({}, 1, 10)); // The replica did not know the ballot.
  auto first = p2a(0), second = p2a(1);
  CHECK(first.content() == second.content());
  CHECK(ballot_of(first->getBallot()) == mine);
}

TEST_CASE_FIXTURE(leader_fixture, "the unacknowledged bytes of a silent acceptor stay within the limit") {
  auto small = initial();
  small.peer_limit_bytes = 2000;
  start(small);
  become_active();
  forget_messages();
  for (slot_number slot = 1; slot <= 200; ++slot)
    propose(value_of(mine, slot, 1));
  size_t bytes = 0;
  for (auto& element : acceptors[2]->inbox)
    bytes += element.content.get_as<message<schema::Pvalue>>(1).size_bytes();
  CHECK(bytes > 1500);
  CHECK(bytes < 2300); // the limit, and one message
  CHECK(outside->reported("leader delayed p2a"));
}

TEST_CASE_FIXTURE(leader_fixture, "a commander counts votes as the configuration says") {
  auto options = initial();
  options.members = configurations{configuration{node_set{0, 1, 2}, node_set{0, 1, 2}, node_set{0, 1, 2, 3, 4}}};
  start(options);
  pass(std::chrono::milliseconds{60});
  auto request = asked(0);
  mine = ballot_of(request->getBallot());
  for (node_id acceptor : {0, 1, 2})
    promise(acceptor, request);
  REQUIRE(active());
  propose(value_of(mine, 1, 10));
  vote(0, mine, {1});
  vote(1, mine, {1});
  vote(7, mine, {1}); // Node 7 is not an acceptor.
  CHECK_FALSE(has_decision());
  vote(2, mine, {1});
  CHECK(has_decision());
}

TEST_CASE_FIXTURE(leader_fixture, "each commander has its own backoff for reminders") {
  start();
  become_active();
  propose(value_of(mine, 1, 10));
  forget_messages();
  size_t first = 0, others = 0;
  for (slot_number slot = 2; slot <= 42; ++slot) {
    pass(std::chrono::milliseconds{100});
    propose(value_of(mine, slot, 10));
    vote(0, mine, {slot});
    vote(1, mine, {slot});
    ask_for_copies(acceptors[2], 2);
    while (has_p2a(2)) {
      if (p2a(2)->getSlot() == 1)
        ++first;
      else
        ++others;
    }
  }
  CHECK(first == 4); // After about 0.2, 0.6, 1.4 and 3 s; the next one is due 2 s later.
  CHECK(others == 41);
}

TEST_CASE_FIXTURE(leader_fixture, "blocked p2a's are sent as soon as there is credit, the lowest slot first") {
  auto small = initial();
  small.peer_limit_bytes = 3 * value_of({0, 0, 1}, 1, 1).size_bytes();
  start(small);
  become_active();
  for (slot_number slot = 1; slot <= 10; ++slot)
    propose(value_of(mine, slot, 1));
  uint64_t ack_offset = 0;
  size_t sent = 0;
  for (; has_p2a(2); ++sent) {
    auto [atom, pvalue, its_ack_offset] = acceptors[2]->take<p2a_atom, message<schema::Pvalue>, uint64_t>();
    CHECK(pvalue->getSlot() == sent + 1);
    ack_offset = its_ack_offset;
  }
  CHECK(sent < 10);
  vote(2, mine, {1, 2, 3}, ack_offset);
  std::vector<slot_number> next;
  while (has_p2a(2))
    next.push_back(p2a(2)->getSlot());
  CHECK(next == std::vector<slot_number>{sent + 1, sent + 2, sent + 3});
}

TEST_CASE_FIXTURE(leader_fixture, "flow control limits the decisions for a replica until it acknowledges them") {
  auto small = initial();
  small.peer_limit_bytes = 3 * value_of({0, 0, 1}, 1, 1).size_bytes();
  start(small);
  become_active();
  uint64_t ack_offset = 0;
  auto decide = [&](slot_number from, slot_number to) {
    size_t reported = 0;
    for (auto slot = from; slot <= to; ++slot) {
      propose(value_of(mine, slot, 1));
      for (uint32_t i = 0; i < 2; ++i)
        vote(i, mine, {slot}, std::get<2>(acceptors[i]->take<p2a_atom, message<schema::Pvalue>, uint64_t>()));
      for (; has_decision(); ++reported)
        ack_offset = std::get<2>(replicas[0]->take<decision_atom, message<schema::Pvalue>, uint64_t>());
    }
    return reported;
  };
  CHECK(decide(1, 10) == 3);
  CHECK(outside->reported("commander delayed decision"));
  builder<schema::Received> received;
  received->setNode(0);
  received->setAckOffset(ack_offset);
  replicas[0].send(subject, received.finish());
  run();
  CHECK(decide(11, 20) == 3);
  CHECK_FALSE(outside->reported("ignored Received"));
  builder<schema::Received> stale;
  stale->setNode(0);
  stale->setAckOffset(1);
  replicas[0].send(subject, stale.finish());
  run();
  CHECK(outside->reported("leader ignored Received: it acknowledges no bytes in flight"));
}

TEST_CASE_FIXTURE(leader_fixture, "a commander uses the new handles of an acceptor and a replica that reconnect") {
  start();
  become_active();
  propose(value_of(mine, 1, 10));
  probe acceptor{*this}, replica{*this};
  caf::anon_send(subject, peer{2, "acceptor", acceptor.ptr()});
  caf::anon_send(subject, peer{2, "replica", replica.ptr()});
  run();
  CHECK(ask_for_copies(acceptor, 2) == 1);
  CHECK(acceptor->has<p2a_atom, message<schema::Pvalue>, uint64_t>());
  vote(0, mine, {1});
  vote(1, mine, {1});
  CHECK(replica->has<decision_atom, message<schema::Pvalue>, uint64_t>());
}

TEST_CASE_FIXTURE(leader_fixture, "an acceptor that returns gets each open p2a once, also if it was blocked before") {
  auto small = initial();
  small.peer_limit_bytes = 3 * value_of({0, 0, 1}, 1, 1).size_bytes();
  start(small);
  become_active();
  for (slot_number slot = 1; slot <= 7; ++slot)
    propose(value_of(mine, slot, 1));
  for (slot_number slot = 1; slot <= 3; ++slot)
    for (uint32_t i = 0; i < 2; ++i)
      vote(i, mine, {slot}, std::get<2>(acceptors[i]->take<p2a_atom, message<schema::Pvalue>, uint64_t>()));
  forget_messages();
  caf::anon_send(subject, peer{2, "acceptor", nullptr});
  caf::anon_send(subject, peer{2, "acceptor", acceptors[2].ptr()});
  run();
  std::vector<slot_number> sent;
  while (has_p2a(2)) {
    auto [atom, pvalue, ack_offset] = acceptors[2]->take<p2a_atom, message<schema::Pvalue>, uint64_t>();
    sent.push_back(pvalue->getSlot());
    vote(2, mine, {pvalue->getSlot()}, ack_offset);
  }
  CHECK(sent == std::vector<slot_number>{4, 5, 6, 7});
}

TEST_CASE_FIXTURE(leader_fixture, "a lost acknowledgement causes a question, and a blocked p2a is then sent once") {
  auto small = initial();
  small.peer_limit_bytes = 1;
  start(small);
  become_active();
  propose(value_of(mine, 1, 1));
  vote(2, mine, {1});
  forget_messages();
  propose(value_of(mine, 2, 1));
  pass(std::chrono::milliseconds{1100});
  CHECK_FALSE(has_p2a(2));
  vote(2, mine, {}, std::get<0>(acceptors[2]->take<message<schema::AskReceived>>())->getAckOffset());
  vote(2, mine, {}, std::get<2>(acceptors[2]->take<p2a_atom, message<schema::Pvalue>, uint64_t>()));
  CHECK(ask_for_copies(acceptors[2], 2) > 0);
  CHECK_FALSE(has_p2a(2));
}

} // namespace synod::commander_test
