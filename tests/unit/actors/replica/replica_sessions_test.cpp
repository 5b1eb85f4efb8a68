// Sessions: commands are performed exactly once and in order.
#include "actors/replica/replica_fixture.hpp"

namespace synod::replica_sessions_test {

using namespace synod::test;

TEST_CASE_FIXTURE(replica_fixture, "exactly once: a command decided in two slots is performed once") {
  start();
  leads(first_ballot);
  open();
  decide(2, {request_of(session, 1, {{"INCR", "n"}})});
  decide(3, {request_of(session, 1, {{"INCR", "n"}})});
  CHECK(number("commands performed") == 1);
  CHECK(number("commands skipped") == 1);
}

TEST_CASE_FIXTURE(replica_fixture, "in order: a command that comes before its predecessor is skipped, and proposed again") {
  start();
  leads(first_ballot);
  client.send(subject, open_request(77));
  run();
  decide(proposal());
  opened();
  ask(1, {{"APPEND", "k", "a"}});
  auto lost = proposal();
  ask(2, {{"APPEND", "k", "b"}});
  decide(lost->getSlot()); // Another value wins the slot.
  CHECK(number("slot collisions") == 1);
  auto next = proposal();
  REQUIRE(next->getValue().getRequests().size() == 2);
  decide(next->getSlot(), {request_of(session, 2, {{"APPEND", "k", "b"}})}, 0);
  CHECK(number("commands performed") == 0);
  auto again = proposal();
  REQUIRE(again->getValue().getRequests().size() == 2);
  decide(again);
  CHECK(number("commands performed") == 2);
  CHECK(response()->getReplies().size() >= 1);
}

TEST_CASE_FIXTURE(replica_fixture, "in order: a command that wins its slot is proposed again if its predecessor lost") {
  start();
  leads(first_ballot);
  open();
  ask(1, {{"INCR", "n"}});
  auto lost = proposal();
  pass(std::chrono::milliseconds{10}); // The batching delay expires, so the next command gets its own slot.
  ask(2, {{"INCR", "n"}});
  decide(proposal());
  decide(lost->getSlot()); // Another value wins the slot.
  CHECK(number("commands performed") == 0);
  pass(std::chrono::milliseconds{1}); // The replica gathers clients after its decision.
  decide(proposal());
  CHECK(number("commands performed") == 2);
}

TEST_CASE_FIXTURE(replica_fixture, "an early command waits for its predecessor, and is then proposed with it") {
  start();
  leads(first_ballot);
  open();
  ask(3, {{"INCR", "n"}});
  CHECK(outside->reported("replica delayed request: an earlier request of its session is missing"));
  pass(std::chrono::milliseconds{1000});
  CHECK_FALSE(has_proposal());
  ask(1, {{"INCR", "n"}, {"INCR", "n"}});
  decide(proposal());
  CHECK(number("commands performed") == 3);
  pass(std::chrono::milliseconds{1000});
  CHECK_FALSE(has_proposal());
}

TEST_CASE_FIXTURE(replica_fixture, "an early command is queued as soon as its predecessor arrives") {
  start();
  leads(first_ballot);
  open();
  ask(2, {{"INCR", "n"}});
  ask(1, {{"INCR", "n"}}); // No tick occurs in between.
  decide(proposal());
  CHECK(number("commands performed") == 2);
}

TEST_CASE_FIXTURE(replica_fixture, "a command that seems early is proposed while an earlier leader's slots are undecided") {
  start();
  leads(second_ballot, 1, 1);
  open();
  leads({3, 0, 1}, 2, 4);
  other.send(subject, forward_atom_v, request_of(session, 2, {{"INCR", "n"}}), uint64_t{0});
  run();
  CHECK(proposal()->getSlot() == 4);
  decide(2);
  decide(3, {request_of(session, 1, {{"INCR", "n"}})});
  CHECK(number("commands performed") == 1);
}

TEST_CASE_FIXTURE(replica_fixture, "a request that is forwarded repeatedly is stored and proposed once") {
  start();
  leads(first_ballot);
  open();
  auto x = request_of(session, 1, {{"INCR", "n"}});
  other.send(subject, forward_atom_v, x, uint64_t{0});
  run();
  auto proposed = proposal();
  for (int i = 0; i < 3; ++i)
    other.send(subject, forward_atom_v, request_of(session, 2, {{"INCR", "n"}}), uint64_t{0});
  other.send(subject, forward_atom_v, x, uint64_t{0});
  run();
  CHECK(number("requests waiting") == 1);
  decide(proposed);
  CHECK(proposal()->getValue().getRequests().size() == 1);
}

TEST_CASE_FIXTURE(replica_fixture, "repeated open requests with one number open one session") {
  start();
  leads(first_ballot);
  decide(1, {open_request(77), open_request(77)});
  decide(2, {open_request(77)});
  CHECK(number("sessions") == 1);
  other.send(subject, forward_atom_v, open_request(77), uint64_t{0});
  run();
  CHECK_FALSE(has_proposal());
  client.send(subject, open_request(77));
  run();
  CHECK(opened() == session);
  decide(3, {request_of(session, 1, {{"INCR", "n"}})});
  CHECK(number("commands performed") == 1);
}

TEST_CASE_FIXTURE(replica_fixture, "the waiting requests of a replaced session are dropped, and its client is notified") {
  start();
  leads(first_ballot);
  open();
  ask(1, {{"INCR", "n"}});
  auto lost = proposal();
  ask(2, {{"INCR", "n"}});
  CHECK(number("requests waiting") == 1);
  decide(lost->getSlot(), {open_request(78, false, session)});
  CHECK(response()->getSessionEnded());
  CHECK(number("sessions") == 1);
  CHECK(number("requests waiting") == 0);
  CHECK(number("outstanding bytes") == 0);
  pass(std::chrono::milliseconds{1000});
  CHECK_FALSE(has_proposal());
  CHECK(number("commands performed") == 0);
}

TEST_CASE_FIXTURE(replica_fixture, "a command of an unknown session is not performed, and its client is notified") {
  start();
  leads(first_ballot);
  ask(1, {{"INCR", "n"}});
  decide(proposal());
  CHECK(response()->getSessionEnded());
  CHECK(number("commands performed") == 0);
}

TEST_CASE_FIXTURE(replica_fixture, "commands after a close in the same request are not performed") {
  start();
  leads(first_ballot);
  open();
  operation_writer operations;
  operations.command({"INCR", "n"});
  operations.close();
  operations.command({"INCR", "n"});
  client.send(subject, request_of(session, 1, operations));
  run();
  decide(proposal());
  auto reply = response();
  REQUIRE(reply->getReplies().size() == 3);
  CHECK(reply->getReplies()[0].getInteger() == 1);
  CHECK(reply->getReplies()[1].isStatus());
  CHECK(reply->getReplies()[2].isError());
  CHECK(number("commands performed") == 2);
  CHECK(number("sessions") == 0);
}

TEST_CASE_FIXTURE(replica_fixture, "a session that keeps results answers a retry with the first result") {
  start();
  leads(first_ballot);
  open(true);
  decide(2, {request_of(session, 1, {{"INCR", "n"}})});
  decide(3, {request_of(session, 2, {{"INCR", "n"}})});
  ask(1, {{"INCR", "n"}});
  CHECK(response()->getReplies()[0].getInteger() == 1);
  CHECK(number("commands performed") == 2);
  ask(3, {{"INCR", "n"}});
  decide(proposal());
  CHECK(response()->getReplies()[0].getInteger() == 3);
}

TEST_CASE_FIXTURE(replica_fixture, "sessions expire by log time") {
  session_lifetime_ms = 1000;
  start();
  leads(first_ballot);
  decide(1, {open_request(77)}, 1000);
  decide(2, {request_of(session, 1, {{"INCR", "n"}})}, 1900);
  CHECK(number("sessions") == 1);
  decide(3, {}, 2800);
  CHECK(number("sessions") == 1);
  decide(4, {}, 3000);
  CHECK(number("sessions") == 0);
}

TEST_CASE_FIXTURE(replica_fixture, "an early request is proposed once the replica has performed its predecessor") {
  start();
  decide(1, {open_request(77)}, 0, second_ballot);
  ask(2, {{"INCR", "n"}}); // Forwarded.
  leads({3, 0, 1});
  CHECK_FALSE(has_proposal()); // As far as this replica knows, cid 1 comes first.
  decide(2, {request_of(session, 1, {{"INCR", "n"}})}, 0, {3, 0, 1});
  pass(std::chrono::milliseconds{400});
  CHECK(proposal()->getSlot() == 3);
}

TEST_CASE_FIXTURE(replica_fixture, "a duplicate of a request in flight takes no second slot") {
  start();
  leads(first_ballot);
  open();
  auto again = request_of(session, 1, {{"INCR", "n"}});
  other.send(subject, forward_atom_v, again, uint64_t{1});
  run();
  auto first = proposal();
  other.send(subject, forward_atom_v, again, uint64_t{2});
  run();
  decide(first);
  CHECK_FALSE(has_proposal());
  CHECK(number("requests waiting") == 0);
}

TEST_CASE_FIXTURE(replica_fixture, "a replica that keeps lagging redirects new sessions to another replica") {
  start();
  leads(first_ballot, 2);
  for (int round = 1; round <= 15; ++round) {
    builder<schema::Health> health;
    health->initRound().setFront(2);
    client.send(subject, health.finish());
    if (round == 14)
      client.send(subject, open_request(1));
  }
  client.send(subject, open_request(2));
  run();
  CHECK(client->count<message<schema::Opened>>() == 1);
  auto [opened] = client->take<message<schema::Opened>>();
  CHECK(opened->isLagging());
  CHECK(opened->getNumber() == 2);
  CHECK(outside->reported("replica refused request: this replica is lagging"));
}

} // namespace synod::replica_sessions_test
