// Elections, pings and forwarding between leaders.
#include "leader/leader_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::leader_elections_test {

using namespace synod::test;

TEST_CASE_FIXTURE(leader_fixture, "a passive leader stays passive while the active leader answers its pings") {
  start();
  become_active();
  vote(1, {4, 1, 1}, {});
  forget_messages();
  for (int i = 0; i < 40; ++i) {
    pass(std::chrono::milliseconds{100});
    REQUIRE(other->has<message<schema::Ping>>());
    other->take<message<schema::Ping>>();
    pong({4, 1, 1});
  }
  CHECK_FALSE(acceptors[0]->has<message<schema::P1a>>());
  CHECK(outside->logged().find("the active leader is on node ") != std::string::npos);
}

TEST_CASE_FIXTURE(leader_fixture, "a leader that times out asks a relay to lead before starting its own election") {
  start();
  become_active();
  probe third{*this};
  caf::anon_send(subject, peer{2, "leader", third.ptr()});
  vote(1, {4, 1, 1}, {});
  forget_messages();
  bool asked_to_lead = false;
  for (int i = 0; i < 100 && !asked_to_lead; ++i) {
    pass(std::chrono::milliseconds{50});
    REQUIRE_FALSE(acceptors[0]->has<message<schema::P1a>>());
    asked_to_lead = take_requests_to_lead(third);
    auto pongs = asked_to_lead ? 1 : 0;
    for (; third->has<message<schema::Ping>>(); ++pongs)
      third->take<message<schema::Ping>>();
    for (; pongs > 0; --pongs) {
      builder<schema::Pong> pong;
      pong->setNode(2);
      write({4, 1, 1}, pong->initBallot());
      pong->setHasLeaderContact(true);
      pong->setWallClock(outside->wall_clock_ms);
      third.send(subject, pong.finish());
    }
    run();
  }
  CHECK(asked_to_lead);
  pass(std::chrono::milliseconds{3000});
  CHECK(acceptors[0]->has<message<schema::P1a>>());
}

TEST_CASE_FIXTURE(leader_fixture, "a leader is not preempted by its own ballot") {
  start();
  become_active();
  ping(mine);
  caf::anon_send(subject, preempted{mine});
  run();
  CHECK(active());
  CHECK(outside->reported("leader ignored preempted: the ballot is not higher"));
}

TEST_CASE_FIXTURE(leader_fixture, "a higher ballot in a ping preempts an idle leader") {
  start();
  become_active();
  ping({4, 1, 1});
  CHECK_FALSE(active());
}

TEST_CASE_FIXTURE(leader_fixture, "a leader in contact with the active leader starts an election on request") {
  start();
  become_active();
  vote(1, {4, 1, 1}, {});
  forget_messages();
  ping({}, true);
  CHECK(ballot_of(asked(0)->getBallot()) == ballot{5, 0, 1});
}

TEST_CASE_FIXTURE(leader_fixture, "a stalled leader does not claim to be active in its pongs") {
  start();
  become_active();
  auto says_active = [&] {
    ping({});
    return std::get<0>(other->take<message<schema::Pong>>())->getActive();
  };
  propose(value_of(mine, 1, 10));
  CHECK(says_active());
  // Slow decisions do not count as a stall.
  for (slot_number slot = 1; slot <= 10; ++slot) {
    propose(value_of(mine, slot + 1, 10));
    pass(std::chrono::milliseconds{300});
    vote(0, mine, {slot});
    vote(1, mine, {slot});
    pass(std::chrono::milliseconds{300});
    CHECK(says_active());
  }
  pass(std::chrono::milliseconds{800});
  CHECK_FALSE(says_active());
}

TEST_CASE_FIXTURE(leader_fixture, "a candidate cancels its election only if its p1a cannot preempt the active leader") {
  auto options = initial();
  options.first = false;
  start(options);
  pong({5, 1, 1});
  forget_messages();
  pass(std::chrono::milliseconds{800});
  auto request = asked(0);
  auto is = [&](const char* state) { return std::string{status("state").getText().cStr()} == state; };
  CHECK(is("candidate"));
  SUBCASE("the active leader has a higher ballot") {
    pong({7, 1, 1});
    CHECK(is("passive"));
  }
  SUBCASE("no acceptor answers for min-timeout") {
    pong({5, 1, 1});
    CHECK(is("candidate")); // The p1a may be in flight.
    pass(std::chrono::milliseconds{500});
    pong({5, 1, 1});
    CHECK(is("passive"));
    CHECK(outside->reported("leader is now passive: the active leader answers"));
  }
  SUBCASE("an acceptor has promised, which preempts the active leader anyway") {
    promise(0, request);
    pong({5, 1, 1});
    CHECK(is("candidate"));
  }
}

TEST_CASE_FIXTURE(leader_fixture, "the timeout grows when preempted and shrinks with decisions") {
  start();
  become_active();
  auto timeout = [&] { return status("timeout ms").getNumber(); };
  CHECK(timeout() == 500);
  vote(1, {4, 1, 1}, {});
  CHECK(timeout() == 750);
  forget_messages();
  pass(std::chrono::milliseconds{3000});
  auto request = asked(0);
  mine = ballot_of(request->getBallot());
  promise(0, request);
  promise(1, asked(1));
  for (slot_number slot = 1; slot <= 10; ++slot) {
    propose(value_of(mine, slot, 1));
    vote(0, mine, {slot});
    vote(1, mine, {slot});
  }
  auto after = timeout();
  CHECK(after <= 740);
  // A repeated decision does not count as progress.
  forget_messages();
  ask_to_decide_again(3, 4);
  promise(0, asked(0), {value_of(mine, 3, 1)});
  promise(1, asked(1), {value_of(mine, 3, 1)});
  vote(0, mine, {3});
  vote(1, mine, {3});
  CHECK(decision()->getSlot() == 3);
  CHECK(timeout() == after);
}

TEST_CASE_FIXTURE(leader_fixture, "a passive leader forwards messages from replicas, but not from other leaders") {
  auto options = initial();
  options.first = false;
  start(options);
  pong({5, 1, 1});
  propose(value_of({5, 1, 1}, 1, 10));
  CHECK(other->count<propose_atom, message<schema::Pvalue>, uint64_t>() == 1);
  other.send(subject, propose_atom_v, value_of({5, 1, 1}, 1, 10), uint64_t{0});
  run();
  CHECK(other->count<propose_atom, message<schema::Pvalue>, uint64_t>() == 1);
  ask_to_decide_again(1, 2);
  CHECK(other->count<message<schema::DecideAgain>>() == 1);
}

TEST_CASE_FIXTURE(leader_fixture, "an idle leader learns from a replica that slots were decided under a higher ballot") {
  start();
  become_active();
  builder<schema::HigherBallot> reported;
  write(ballot{7, 1, 1}, reported->initBallot());
  replicas[1].send(subject, reported.finish());
  run();
  CHECK_FALSE(active());
}

TEST_CASE_FIXTURE(leader_fixture, "a preemption increases the timeout once, even if several acceptors report it") {
  start();
  become_active();
  for (slot_number slot = 1; slot <= 5; ++slot)
    vote(slot % 3, {4, 1, 1}, {});
  CHECK(status("timeout ms").getNumber() == 750);
}

TEST_CASE_FIXTURE(leader_fixture, "a passive leader's timeout shrinks with the decisions that pongs report") {
  start();
  become_active();
  vote(1, {4, 1, 1}, {});
  pong({4, 1, 1}, 101);
  CHECK(status("timeout ms").getNumber() == 650);
  CHECK(status("decided below").getNumber() == 101);
  pong({4, 1, 1}, 101);
  CHECK(status("timeout ms").getNumber() == 650);
}

TEST_CASE_FIXTURE(leader_fixture, "flow control limits forwarded proposals until they are acknowledged") {
  auto options = initial();
  options.first = false;
  options.peer_limit_bytes = 3 * value_of({5, 1, 1}, 1, 10).size_bytes();
  start(options);
  pong({5, 1, 1});
  for (slot_number slot = 1; slot <= 10; ++slot)
    propose(value_of({5, 1, 1}, slot, 10));
  auto forwarded = other->count<propose_atom, message<schema::Pvalue>, uint64_t>();
  CHECK(forwarded >= 3);
  CHECK(forwarded <= 4); // the limit, and a probe
  CHECK(outside->reported("flow control blocks forwarding"));
  CHECK(status("max unacknowledged peer bytes").getNumber() > 0);
  builder<schema::Received> received;
  received->setNode(1);
  received->setAckOffset(static_cast<uint64_t>(status("max unacknowledged peer bytes").getNumber()));
  other.send(subject, received.finish());
  run();
  CHECK(status("max unacknowledged peer bytes").getNumber() == 0);
}

TEST_CASE_FIXTURE(leader_fixture, "a connection that is restored within the timeout causes no election") {
  start();
  become_active();
  vote(1, {4, 1, 1}, {});
  forget_messages();
  caf::anon_send(subject, peer{1, "leader", nullptr});
  pass(std::chrono::milliseconds{400});
  CHECK_FALSE(acceptors[0]->has<message<schema::P1a>>());
  caf::anon_send(subject, peer{1, "leader", other.ptr()});
  pong({4, 1, 1});
  pass(std::chrono::milliseconds{400});
  CHECK_FALSE(acceptors[0]->has<message<schema::P1a>>());
}

TEST_CASE_FIXTURE(leader_fixture, "a leader whose replica lags asks a leader with an up-to-date replica to take over") {
  start();
  become_active({}, 10'000);
  auto report_progress = [&](slot_number below) {
    builder<schema::Performed> performed;
    performed->setBelow(below);
    replicas[0].send(subject, performed.finish());
    run();
  };
  auto asked_to_lead = [&] {
    forget_messages();
    for (int i = 0; i < 10; ++i) {
      pong({}, 1, 10'000);
      pass(std::chrono::milliseconds{100});
    }
    return take_requests_to_lead(other);
  };
  report_progress(100);
  CHECK(asked_to_lead());
  report_progress(9'900);
  CHECK_FALSE(asked_to_lead());
}

TEST_CASE_FIXTURE(leader_fixture, "a passive leader or candidate does not claim to be active") {
  auto options = initial();
  options.first = false;
  start(options);
  auto says_active = [&] {
    ping({});
    return std::get<0>(other->take<message<schema::Pong>>())->getActive();
  };
  CHECK_FALSE(says_active());
  pass(std::chrono::milliseconds{800});
  auto request = asked(0);
  CHECK_FALSE(says_active());
  promise(0, request);
  promise(1, request);
  CHECK(says_active());
}

TEST_CASE_FIXTURE(leader_fixture, "pongs report the decided slots, also after a preemption") {
  start();
  become_active({}, 10);
  auto reported = [&] {
    ping({});
    return std::get<0>(other->take<message<schema::Pong>>())->getDecidedBelow();
  };
  CHECK(reported() == 10);
  vote(1, {4, 1, 1}, {});
  CHECK(reported() == 10);
}

TEST_CASE_FIXTURE(leader_fixture, "a passive leader pings with the ballot that it watches, and never with its own") {
  auto options = initial();
  options.first = false;
  start(options);
  auto reported = [&] {
    forget_messages();
    pass(std::chrono::milliseconds{150});
    return ballot_of(std::get<0>(other->take<message<schema::Ping>>())->getBallot());
  };
  CHECK(reported() == ballot{}); // The leader's own ballot would preempt the first leader, which also uses round 0.
  pong({5, 1, 1});
  CHECK(reported() == ballot{5, 1, 1});
}

TEST_CASE_FIXTURE(leader_fixture, "a pause of the local process causes no election") {
  auto options = initial();
  options.first = false;
  start(options);
  pong({5, 1, 1});
  pass(std::chrono::milliseconds{60});
  jump_clock(std::chrono::milliseconds{3000});
  pass(std::chrono::milliseconds{300});
  CHECK_FALSE(acceptors[0]->has<message<schema::P1a>>());
  pass(std::chrono::milliseconds{600});
  CHECK(acceptors[0]->has<message<schema::P1a>>());
}

TEST_CASE_FIXTURE(leader_fixture, "a leader starts no election until a majority of acceptors is connected") {
  auto options = initial();
  options.first = false;
  start(options);
  for (uint32_t i = 1; i < 3; ++i)
    caf::anon_send(subject, peer{i, "acceptor", nullptr});
  pass(std::chrono::milliseconds{3000});
  CHECK_FALSE(acceptors[0]->has<message<schema::P1a>>());
  caf::anon_send(subject, peer{1, "acceptor", acceptors[1].ptr()});
  pass(std::chrono::milliseconds{60});
  CHECK(acceptors[0]->has<message<schema::P1a>>());
}

TEST_CASE_FIXTURE(leader_fixture, "the status of an active leader shows whether a majority answers") {
  start();
  auto majority = [&] { return std::string{status("majority").getText().cStr()}; };
  CHECK(majority() == "-");
  become_active();
  CHECK(majority() == "answers");
  SUBCASE("a proposal gets no votes") {
    propose(pvalue_of(mine, 1));
    pass(std::chrono::seconds{10});
    CHECK(majority() == "does not answer");
    vote(0, mine, {1});
    vote(1, mine, {1});
    CHECK(majority() == "answers");
  }
  SUBCASE("a majority disconnects") {
    for (uint32_t i = 1; i < 3; ++i)
      caf::anon_send(subject, peer{i, "acceptor", nullptr});
    run();
    CHECK(majority() == "does not answer");
  }
}

} // namespace synod::leader_elections_test
