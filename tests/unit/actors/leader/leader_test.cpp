#include "actors/leader/leader_fixture.hpp"
#include "explain_slot.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/messages/batch.hpp"

#include <doctest/doctest.h>

namespace synod::leader_test {

using namespace synod::test;

TEST_CASE_FIXTURE(leader_fixture, "a leader starts with a scout for <0, leader> to all acceptors") {
  start();
  pass(std::chrono::milliseconds{60});
  for (size_t i = 0; i < 3; ++i)
    CHECK(ballot_of(asked(i)->getBallot()) == ballot{0, 0, 1});
  CHECK_FALSE(active());
}

TEST_CASE_FIXTURE(leader_fixture, "only an active leader sends a proposal to the acceptors") {
  start();
  propose(value_of({}, 1, 10));
  CHECK_FALSE(has_p2a());
  CHECK(outside->reported("leader ignored propose: this leader is not active"));
  become_active();
  CHECK(outside->reported("leader is now active"));
  propose(value_of(mine, 1, 10));
  for (size_t i = 0; i < 3; ++i)
    CHECK(p2a(i)->getSlot() == 1);
}

TEST_CASE_FIXTURE(leader_fixture, "a leader explains when a slot was proposed and decided") {
  start();
  become_active();
  CHECK(explained(*this, subject, 1) == "leader");
  outside->wall_clock_ms = 5000;
  propose(value_of(mine, 1, 10));
  CHECK(explained(*this, subject, 1) == "leader: ballot <0,0.1>, proposer 0, proposed at ms 5000");
  outside->wall_clock_ms = 6000;
  vote(0, mine, {1});
  vote(1, mine, {1});
  CHECK(explained(*this, subject, 1) == "leader: ballot <0,0.1>, proposer 0, proposed at ms 5000, decided at ms 6000");
}

TEST_CASE_FIXTURE(leader_fixture, "a batch of more requests than a replica can perform is not proposed") {
  start();
  become_active();
  builder<schema::Pvalue> large;
  large->setSlot(1);
  large->initValue().initRequests(max_requests + 1);
  propose(large.finish());
  CHECK_FALSE(has_p2a());
  CHECK(outside->reported("the batch is too large"));
}

TEST_CASE_FIXTURE(leader_fixture, "C1: for one ballot and slot there is one commander") {
  start();
  become_active();
  propose(value_of(mine, 1, 10));
  CHECK(p2a()->getValue().getTime() == 10);
  propose(value_of(mine, 1, 11));
  CHECK_FALSE(has_p2a());
  CHECK(outside->reported("the slot is already decided or in flight; slot=1"));
  vote(0, mine, {1});
  vote(1, mine, {1});
  CHECK(decision()->getValue().getTime() == 10);
  propose(value_of(mine, 1, 12));
  CHECK_FALSE(has_p2a());
}

TEST_CASE_FIXTURE(leader_fixture, "C2, A5: a new leader proposes the accepted value with the highest ballot") {
  start();
  pass(std::chrono::milliseconds{60});
  promise(0, asked(0), {value_of({0, 0, 0}, 1, 10)});
  promise(1, asked(1), {value_of({0, 0, 0}, 2, 5), value_of({0, 0, 1}, 1, 20)});
  auto first = p2a();
  CHECK(first->getSlot() == 1);
  CHECK(first->getValue().getTime() == 20);
  CHECK(p2a()->getValue().getTime() == 5);
  propose(value_of({}, 1, 30));
  CHECK_FALSE(has_p2a());
}

TEST_CASE_FIXTURE(leader_fixture, "a hole below an accepted slot is filled with a no-op") {
  start();
  become_active({value_of({0, 0, 0}, 3, 10)});
  for (slot_number slot = 1; slot <= 3; ++slot) {
    auto pvalue = p2a();
    CHECK(pvalue->getSlot() == slot);
    CHECK(pvalue->getValue().getTime() == (slot == 3 ? 10 : 0));
  }
}

TEST_CASE_FIXTURE(leader_fixture, "slots that an acceptor knows to be decided are not proposed again") {
  start();
  become_active({value_of({0, 0, 0}, 3, 10), value_of({0, 0, 0}, 4, 11)}, 4);
  CHECK(p2a()->getSlot() == 4);
  CHECK_FALSE(has_p2a());
  propose(value_of({}, 2, 99));
  CHECK_FALSE(has_p2a());
}

TEST_CASE_FIXTURE(leader_fixture,
                  "a preempted leader becomes passive, and starts an election with a higher ballot after a timeout") {
  start();
  become_active();
  propose(value_of(mine, 1, 10));
  vote(1, {4, 1, 1}, {});
  CHECK_FALSE(active());
  CHECK(outside->reported("leader is now passive: preempted by a higher ballot; by=<4,1.1>"));
  vote(0, mine, {1});
  vote(1, mine, {1});
  CHECK_FALSE(has_decision());
  forget_messages();
  pass(std::chrono::milliseconds{300});
  CHECK_FALSE(acceptors[0]->has<message<schema::P1a>>());
  pass(std::chrono::milliseconds{2000});
  CHECK_FALSE(has_p2a()); // Preemption stopped the commanders.
  CHECK(ballot_of(asked(0)->getBallot()) == ballot{5, 0, 1});
  CHECK(outside->logged().contains("leader starts an election: the leader on node "));
}

TEST_CASE_FIXTURE(leader_fixture, "C1: a restarted leader never uses a ballot of an earlier start") {
  start(initial(2));
  pass(std::chrono::milliseconds{60});
  CHECK(ballot_of(asked(0)->getBallot()) == ballot{0, 0, 2});
}

TEST_CASE_FIXTURE(leader_fixture, "slots that a replica cannot learn are decided again with the values that a majority reports") {
  start();
  become_active({}, 10);
  forget_messages();
  ask_to_decide_again(3, 5);
  auto request = asked(0);
  CHECK(request->getFirstSlot() == 3);
  CHECK(request->getEndSlot() == 5);
  CHECK(ballot_of(request->getBallot()) == mine);
  promise(0, request, {value_of({0, 0, 0}, 3, 33)}, 10);
  promise(1, asked(1), {value_of({0, 0, 0}, 3, 33), value_of({0, 0, 0}, 4, 44)}, 10);
  CHECK(p2a()->getValue().getTime() == 33);
  CHECK(p2a()->getValue().getTime() == 44);
  vote(0, mine, {3});
  vote(1, mine, {3});
  CHECK(decision()->getSlot() == 3);
}

TEST_CASE_FIXTURE(leader_fixture, "C2: after a recovery is replaced, a leader proposes nothing until a majority reports") {
  start();
  become_active({}, 10);
  ask_to_decide_again(3, 4);
  caf::anon_send(subject, slot_in_doubt{asked(0)->getScout(), 3});
  pass(slot_recovery::max_doubt_time + std::chrono::milliseconds{100});
  forget_messages();
  ask_to_decide_again(3, 4);
  CHECK_FALSE(has_p2a());
  promise(0, asked(0), {value_of({0, 0, 0}, 3, 33)}, 10);
  promise(1, asked(1), {}, 10);
  CHECK(p2a()->getValue().getTime() == 33);
}

TEST_CASE_FIXTURE(leader_fixture, "C1: a recovery starts no second commander for a slot that has a proposal") {
  start();
  become_active();
  propose(value_of(mine, 1, 10));
  forget_messages();
  ask_to_decide_again(1, 2);
  promise(0, asked(0));
  promise(1, asked(1));
  CHECK_FALSE(has_p2a());
  vote(0, mine, {1});
  vote(1, mine, {1});
  CHECK(decision()->getValue().getTime() == 10);
}

TEST_CASE_FIXTURE(leader_fixture, "A4: a slot that is decided during its recovery is not proposed with another value") {
  start();
  become_active();
  propose(value_of(mine, 1, 10));
  forget_messages();
  ask_to_decide_again(1, 2);
  auto first = asked(0), second = asked(1);
  vote(0, mine, {1});
  vote(1, mine, {1});
  CHECK(decision()->getValue().getTime() == 10);
  // The acceptors sent these p1b's before they voted.
  promise(0, first, {value_of({0, 0, 0}, 1, 5)});
  promise(1, second);
  CHECK_FALSE(has_p2a());
}

TEST_CASE_FIXTURE(leader_fixture, "Leading carries the median of the cluster's wall clocks") {
  start();
  become_active();
  auto reported = [&] {
    for (auto& replica : replicas)
      replica->inbox.clear();
    pass(std::chrono::milliseconds{150});
    return std::get<0>(replicas[0]->take<message<schema::Leading>>())->getClusterTime().getAtLeast();
  };
  auto near = [](int64_t a, int64_t b) { return std::abs(a - b) < 1000; };
  auto before = outside->wall_clock_ms;
  for (node_id acceptor : {1, 2}) {
    builder<schema::HeartbeatReply> reply;
    reply->setAcceptor(acceptor);
    reply->setWallClock(before);
    acceptors[acceptor].send(subject, reply.finish());
  }
  CHECK(near(reported(), before));
  outside->wall_clock_ms += 3'600'000; // The local clock jumps.
  CHECK(near(reported(), before));
  pong({1, 1, 1}); // The clock of node 1 has jumped, too.
  CHECK(near(reported(), outside->wall_clock_ms));
}

TEST_CASE_FIXTURE(leader_fixture, "a scout sends its p1a to the new handle of an acceptor that reconnects") {
  start();
  pass(std::chrono::milliseconds{60});
  probe again{*this};
  caf::anon_send(subject, peer{1, "acceptor", again.ptr()});
  run();
  CHECK(ask_for_copies(again, 1) == 1);
  CHECK(again->has<message<schema::P1a>>());
}

TEST_CASE_FIXTURE(leader_fixture, "a leader proposes nothing that a replica or another leader knows to be decided") {
  start();
  become_active();
  propose(value_of(mine, 5, 10, 5));
  CHECK(p2a()->getSlot() == 5);
  propose(value_of(mine, 4, 10));
  CHECK_FALSE(has_p2a());
}

TEST_CASE_FIXTURE(leader_fixture, "R5: a leader drops proposals beyond the window or above its limit of proposals") {
  auto options = initial();
  options.window = 4;
  start(options);
  become_active();
  propose(value_of(mine, 5, 10));
  CHECK_FALSE(has_p2a());
  CHECK(outside->reported("the slot is beyond the window"));
  propose(value_of(mine, 4, 10));
  CHECK(has_p2a());
  for (slot_number slot = 5; slot <= 400; ++slot) // Each proposal moves the window, but no acceptor votes.
    propose(value_of(mine, slot, 10, slot));
  CHECK(status("proposals").getNumber() == 8 + slot_recovery::max_slots);
  CHECK(outside->reported("too many proposals are in flight"));
}

TEST_CASE_FIXTURE(leader_fixture, "a leader returns the highest ack offset to the sender of proposals") {
  start();
  replicas[1].send(subject, propose_atom_v, value_of({}, 1, 10), uint64_t{70});
  replicas[1].send(subject, propose_atom_v, value_of({}, 2, 10), uint64_t{90});
  replicas[2].send(subject, propose_atom_v, value_of({}, 3, 10), uint64_t{0});
  pass(std::chrono::milliseconds{60});
  auto [received] = replicas[1]->take<message<schema::Received>>();
  CHECK(received->getNode() == 0);
  CHECK(received->getAckOffset() == 90);
  CHECK_FALSE(replicas[1]->has<message<schema::Received>>());
  CHECK_FALSE(replicas[2]->has<message<schema::Received>>());
}

TEST_CASE_FIXTURE(leader_fixture, "C1: a decision for a slot without a proposal violates the invariant") {
  start();
  become_active();
  std::string broken;
  auto before = set_violation_handler([&](std::string_view invariant, const std::string&) {
    broken = invariant;
    throw std::runtime_error{"broken"};
  });
  caf::anon_send(subject, decided{1, {9, 9, 9}}); // By a commander of another ballot.
  run();
  CHECK(broken.empty());
  caf::anon_send(subject, decided{1, mine});
  run();
  set_violation_handler(before);
  CHECK(broken == "C1");
}

TEST_CASE_FIXTURE(leader_fixture, "a pvalue that would not fit into a p1b is not proposed") {
  start();
  become_active();
  propose(pvalue_of(mine, 1, {request_of(7, 1, {{"SET", "k", std::string(pvalue_limit_bytes, 'x')}})}));
  CHECK_FALSE(has_p2a());
}

TEST_CASE_FIXTURE(leader_fixture, "a hole that a replica asks about is filled with a no-op") {
  start();
  become_active();
  propose(value_of(mine, 3, 10));
  vote(0, mine, {3});
  vote(1, mine, {3});
  forget_messages();
  ask_to_decide_again(1, 3);
  promise(0, asked(0));
  promise(1, asked(1));
  for (slot_number slot = 1; slot <= 2; ++slot) {
    auto pvalue = p2a();
    CHECK(pvalue->getSlot() == slot);
    CHECK(pvalue->getValue().getTime() == 0);
  }
}

TEST_CASE_FIXTURE(leader_fixture, "Leading carries the first slot after all proposed and decided slots") {
  start();
  become_active();
  auto free_slot = [&] {
    forget_messages();
    pass(std::chrono::milliseconds{150});
    return std::get<0>(replicas[0]->take<message<schema::Leading>>())->getFreeSlot();
  };
  CHECK(free_slot() == 1);
  propose(value_of(mine, 5, 10));
  CHECK(free_slot() == 6);
  vote(0, mine, {5});
  vote(1, mine, {5});
  CHECK(free_slot() == 6);
}

TEST_CASE_FIXTURE(leader_fixture, "an active leader ignores the cluster time of other leaders") {
  start();
  become_active();
  pass(std::chrono::milliseconds{11'000}); // All clock readings expire, so the cluster time is extrapolated.
  builder<schema::Ping> ping;
  ping->setNode(1);
  write(cluster_clock::interval{9'000'000, 9'000'000}, ping->initClusterTime());
  other.send(subject, ping.finish()); // The sender still believes that it is active.
  run();
  forget_messages();
  pass(std::chrono::milliseconds{150});
  CHECK(std::get<0>(replicas[0]->take<message<schema::Leading>>())->getClusterTime().getAtLeast() < 2'000'000);
}

TEST_CASE_FIXTURE(leader_fixture, "a leader asks for a proposal only if it would start a commander") {
  start();
  auto wants_copy = [&](slot_number slot) {
    replicas[0]->inbox.clear();
    replicas[0].send(subject, reminder_of(value_of(mine, slot, 10), 0));
    run();
    return replicas[0]->has<message<schema::Resend>>();
  };
  CHECK_FALSE(wants_copy(6));
  become_active({}, 5);
  propose(value_of(mine, 5, 10));
  for (slot_number slot : {4, 5, 6, 1000})
    CHECK(wants_copy(slot) == (slot == 6));
}

} // namespace synod::leader_test
