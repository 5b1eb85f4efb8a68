// Elections, pings and forwarding between leaders.
#include "actors/leader/leader_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::leader_elections_test {

using namespace synod::test;
using namespace std::chrono_literals;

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
  CHECK(outside->logged().contains("the active leader is on node "));
}

TEST_CASE_FIXTURE(leader_fixture, "a leader that times out asks a relay to lead while the acceptors do not agree") {
  start();
  become_active();
  mute_acceptors();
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
  ping({4, 1, 1}, true);
  CHECK(ballot_of(asked(0)->getBallot()) == ballot{5, 0, 1});
}

TEST_CASE_FIXTURE(leader_fixture, "a stalled leader does not claim to be fit in its pongs") {
  start();
  become_active();
  auto says_fit = [&] {
    ping({});
    return std::get<0>(other->take<message<schema::Pong>>())->getFitness() == schema::Fitness::FIT;
  };
  propose(value_of(mine, 1, 10));
  CHECK(says_fit());
  // Slow decisions do not count as a stall.
  for (slot_number slot = 1; slot <= 10; ++slot) {
    propose(value_of(mine, slot + 1, 10));
    pass(std::chrono::milliseconds{300});
    vote(0, mine, {slot});
    vote(1, mine, {slot});
    pass(std::chrono::milliseconds{300});
    CHECK(says_fit());
  }
  pass(std::chrono::milliseconds{800});
  CHECK_FALSE(says_fit());
}

TEST_CASE_FIXTURE(leader_fixture, "a leader raises its ballot only when a quorum has agreed to its open question") {
  start();
  mute_acceptors();
  pong({5, 1, 1});
  caf::anon_send(subject, peer{1, "leader", nullptr});
  run();
  auto question = caf::make_message(std::get<0>(acceptors[0]->take<message<schema::AskPreVote>>())); // Without a timeout.
  auto starts_after = [&](node_id acceptor) {
    acceptors[acceptor].send(subject, answer_of_acceptor(acceptor, question));
    run();
    return acceptors[0]->has<message<schema::P1a>>();
  };
  CHECK_FALSE(starts_after(0));
  CHECK_FALSE(starts_after(0));
  SUBCASE("a second acceptor agrees") {
    CHECK(starts_after(2));
    CHECK(std::get<0>(acceptors[1]->take<message<schema::Heartbeat>>())->getIsFit());
  }
  SUBCASE("the active leader answers first") {
    pong({5, 1, 1});
    CHECK_FALSE(starts_after(2));
  }
  SUBCASE("the question expires first") {
    pass(500ms);
    CHECK_FALSE(starts_after(2));
    CHECK_FALSE(starts_after(1));
  }
}

TEST_CASE_FIXTURE(leader_fixture, "a leader without a replica asks for no election") {
  start();
  for (node_id node : {0, 1, 2})
    caf::anon_send(subject, peer{node, "replica", nullptr});
  pass(2s);
  CHECK_FALSE(acceptors[0]->has<message<schema::P1a>>());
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

TEST_CASE_FIXTURE(leader_fixture, "a passive leader forwards DecideAgain from replicas, but not from other leaders") {
  start();
  pong({5, 1, 1});
  ask_to_decide_again(1, 2);
  other.send(subject, std::get<0>(other->take<message<schema::DecideAgain>>()));
  run();
  CHECK_FALSE(other->has<message<schema::DecideAgain>>());
}

TEST_CASE_FIXTURE(leader_fixture, "an idle leader learns of a higher ballot from the reply to its heartbeat") {
  start();
  become_active();
  builder<schema::HeartbeatReply> reported;
  write(ballot{7, 1, 1}, reported->initBallot());
  acceptors[1].send(subject, reported.finish());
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

TEST_CASE_FIXTURE(leader_fixture, "a leader whose replica lags asks a leader with an up-to-date replica to take over") {
  start();
  become_active({}, 10'000);
  auto report_progress = [&](slot_number below, uint16_t rules = 3) {
    builder<schema::Performed> performed;
    performed->setRules(rules);
    performed->setBelow(below);
    performed->setMissing(10'000 - below);
    performed->setLagMs(200);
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
  report_progress(9'999, 0); // The first slot of a cluster fills its window.
  CHECK(asked_to_lead());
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
  outside->frozen += 3s;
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
  pass(400ms); // The first leader's turn.
  CHECK_FALSE(acceptors[0]->has<message<schema::P1a>>());
  pass(400ms);
  CHECK(acceptors[0]->has<message<schema::P1a>>());
}

TEST_CASE_FIXTURE(leader_fixture, "the status of an active leader shows whether a majority answers") {
  start();
  auto majority = [&] { return std::string{status("majority").getText().cStr()}; };
  CHECK(majority() == "-");
  become_active();
  CHECK(majority() == "answers");
  SUBCASE("only the votes are late") {
    propose(pvalue_of(mine, 1));
    pass(10s);
    CHECK(majority() == "answers");
  }
  SUBCASE("heartbeats get no reply") {
    mute_acceptors();
    pass(650ms);
    CHECK(majority() == "does not answer");
  }
  SUBCASE("a majority disconnects") {
    for (uint32_t i = 1; i < 3; ++i)
      caf::anon_send(subject, peer{i, "acceptor", nullptr});
    run();
    CHECK(majority() == "does not answer");
  }
}

} // namespace synod::leader_elections_test
