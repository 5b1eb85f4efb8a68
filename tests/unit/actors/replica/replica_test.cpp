#include "actors/replica/replica_fixture.hpp"
#include "explain_slot.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"

namespace synod::replica_test {

using namespace synod::test;

TEST_CASE_FIXTURE(replica_fixture, "a request is proposed once the local leader is active, and answered when it is performed") {
  start();
  client.send(subject, open_request(5));
  run();
  CHECK_FALSE(has_proposal());
  CHECK(outside->reported("replica delayed request: no active leader is known; session_request=5"));
  leads(first_ballot);
  auto opening = proposal();
  CHECK(opening->getSlot() == 1);
  CHECK(ballot_of(opening->getBallot()) == first_ballot);
  decide(opening);
  CHECK(opened() == session);
  outside->events.clear();
  ask(1, {{"SET", "k", "v"}, {"GET", "k"}});
  auto pvalue = proposal();
  CHECK(pvalue->getSlot() == 2);
  CHECK_FALSE(client->has<message<schema::CommandReplies>>());
  decide(pvalue);
  auto reply = response();
  CHECK(std::string{reply->getReplies()[0].getStatus().cStr()} == "OK");
  CHECK(bulk(reply, 1) == "v");
  CHECK(outside->events.empty()); // The normal path of a command reports no events.
}

TEST_CASE_FIXTURE(replica_fixture, "a replica batches the requests that arrive while a slot is in flight") {
  start();
  leads(first_ballot);
  open();
  for (uint64_t cid = 1; cid <= 4; ++cid)
    ask(cid, {{"INCR", "n"}});
  auto first = proposal();
  CHECK(first->getValue().getRequests().size() == 1);
  CHECK_FALSE(has_proposal());
  decide(first);
  CHECK(proposal()->getValue().getRequests().size() == 3);
}

TEST_CASE_FIXTURE(replica_fixture, "a proposal without a decision is sent again only if the leader asks for it") {
  start();
  leads(first_ballot);
  open();
  ask(1, {{"INCR", "n"}});
  auto sent = [&] { return leader->count<propose_atom, message<schema::Pvalue>, uint64_t>(); };
  pass(std::chrono::milliseconds{1000});
  CHECK(sent() == 1);
  CHECK(ask_for_copies(leader) == 2);
  CHECK(sent() == 2);
}

TEST_CASE_FIXTURE(replica_fixture, "a replica acknowledges decisions with the next tick") {
  start();
  leader.send(subject, decision_atom_v, pvalue_of(first_ballot, 1), uint64_t{500});
  run();
  CHECK_FALSE(leader->has<message<schema::Received>>());
  pass(std::chrono::milliseconds{60});
  CHECK(std::get<0>(leader->take<message<schema::Received>>())->getAckOffset() == 500);
}

TEST_CASE_FIXTURE(replica_fixture, "batches are limited in bytes and count, and full ones do not wait for the slot in flight") {
  limits.batch_limit_bytes = 1024;
  limits.batch_limit_requests = 5;
  start();
  leads(first_ballot);
  open();
  for (uint64_t cid = 1; cid <= 40; ++cid)
    ask(cid, {{"SET", "k", std::string(100, 'x')}});
  size_t requests = 0;
  while (has_proposal()) {
    auto pvalue = proposal();
    CHECK(pvalue->getValue().getRequests().size() <= 5);
    CHECK(pvalue.size_bytes() < 1024 + 512);
    requests += pvalue->getValue().getRequests().size();
  }
  CHECK(requests > 20);
}

TEST_CASE_FIXTURE(replica_fixture, "R2, R3: decisions are performed in slot order, without a gap") {
  start();
  leads(first_ballot);
  open();
  decide(3, {request_of(session, 2, {{"APPEND", "k", "b"}})});
  CHECK(outside->reported("replica delayed decision: an earlier decision is missing; slot=3 slot_out=2"));
  CHECK(number("slot_out") == 2);
  CHECK(number("commands performed") == 0);
  decide(2, {request_of(session, 1, {{"APPEND", "k", "a"}})});
  CHECK(number("slot_out") == 4);
  query({"GET", "k"});
  send_highest(0, 3);
  send_highest(1, 3);
  CHECK(bulk(answers()) == "ab");
}

TEST_CASE_FIXTURE(replica_fixture, "R4: a decision for a performed slot and a repeated decision change nothing") {
  start();
  leads(first_ballot);
  open();
  decide(2, {request_of(session, 1, {{"SET", "k", "first"}})});
  decide(2, {request_of(session, 2, {{"SET", "k", "second"}})});
  CHECK(number("slot_out") == 3);
  decide(4, {request_of(session, 2, {{"SET", "k", "third"}})});
  decide(4, {request_of(session, 2, {{"SET", "k", "third"}})}, 0, second_ballot);
  CHECK(outside->reported("replica ignored decision: the slot was already performed; slot=2"));
  CHECK(outside->reported("replica ignored decision: it is already stored; slot=4"));
  decide(3);
  query({"GET", "k"});
  send_highest(0, 4);
  send_highest(1, 4);
  CHECK(bulk(answers()) == "third");
}

TEST_CASE_FIXTURE(replica_fixture, "R1: a second, different decision for a slot stops the process") {
  start();
  leads(first_ballot);
  std::string found;
  auto before = set_violation_handler([&](std::string_view invariant, const std::string& seen) {
    found = invariant;
    throw std::runtime_error{seen};
  });
  decide(4, {request_of(session, 2, {{"SET", "k", "third"}})});
  CHECK(found.empty());
  decide(4, {request_of(session, 2, {{"SET", "k", "fourth"}})}, 0, second_ballot);
  set_violation_handler(before);
  CHECK(found == "R1");
  CHECK(outside->ended.contains("slot 4"));
}

TEST_CASE_FIXTURE(replica_fixture, "R5: slot_in stays below slot_out + WINDOW") {
  limits.window = 4;
  limits.batch_limit_bytes = 1;
  start();
  leads(first_ballot);
  open();
  for (uint64_t cid = 1; cid <= 30; ++cid)
    ask(cid, {{"INCR", "n"}});
  CHECK(number("slot_in") <= number("slot_out") + 4);
  CHECK(leader->count<propose_atom, message<schema::Pvalue>, uint64_t>() == 4);
}

TEST_CASE_FIXTURE(replica_fixture, "log time never goes back, and expiry depends on it alone") {
  wall_clock = 5000;
  start();
  leads(first_ballot);
  decide(1, {open_request(77)}, 5000);
  decide(2, {request_of(session, 1, {{"SET", "k", "v", "PX", "100"}})}, 4000);
  CHECK(number("log time") == 5000);
  auto there = [&] {
    query({"EXISTS", "k"});
    send_highest(0, 0);
    send_highest(1, 0);
    return answers()->getReplies()[0].getInteger() == 1;
  };
  wall_clock = 99'000'000;
  CHECK(there());
  decide(3, {}, 5099);
  CHECK(there());
  decide(4, {}, 5100);
  CHECK_FALSE(there());
}

TEST_CASE_FIXTURE(replica_fixture, "the time of a proposal is never below the log time of a performed batch") {
  start();
  leads(first_ballot);
  decide(1, {open_request(77)}, wall_clock + 10'000);
  ask(1, {{"INCR", "n"}});
  CHECK(proposal()->getValue().getTime() >= wall_clock + 10'000);
}

TEST_CASE_FIXTURE(replica_fixture, "an idle replica proposes an empty batch at the state machine's next deadline") {
  start();
  leads(first_ballot);
  decide(1, {open_request(77)}, wall_clock);
  decide(2, {request_of(session, 1, {{"SET", "k", "v", "PX", "100"}})}, wall_clock);
  pass(std::chrono::milliseconds{90});
  CHECK_FALSE(has_proposal());
  pass(std::chrono::milliseconds{60});
  auto empty = proposal();
  CHECK(empty->getValue().getRequests().size() == 0);
  CHECK(empty->getValue().getTime() >= wall_clock + 100);
  CHECK(empty->getValue().getTime() <= wall_clock + 110);
}

TEST_CASE_FIXTURE(replica_fixture, "a transaction is performed completely if no watched key changed, or not at all") {
  start();
  leads(first_ballot);
  open();
  decide(2, {request_of(session, 1, {{"SET", "k", "1"}})});
  auto transaction = [&](uint64_t cid, uint64_t version) {
    operation_writer whole;
    whole.transaction(watched_keys{{"k", version}}, command_list{{"INCR", "k"}, {"INCR", "k"}});
    client.send(subject, request_of(session, cid, whole));
    run();
    decide(proposal());
    return response();
  };
  CHECK(transaction(2, 99)->getReplies()[0].isNoArray());
  auto done = transaction(3, 1);
  REQUIRE(done->getReplies()[0].isArray());
  CHECK(done->getReplies()[0].getArray()[1].getInteger() == 3);
}

TEST_CASE_FIXTURE(replica_fixture, "a slot is free again if the new leader has not adopted a proposal for it") {
  limits.window = 1;
  start();
  decide(1, {open_request(5)});
  leads(second_ballot, 2, 3); // This leader's proposal for slot 2 gets lost.
  ask(1, {{"SET", "k", "v"}});
  CHECK_FALSE(has_proposal());
  leads({3, 0, 1}, 2, 2);
  CHECK(proposal()->getSlot() == 2);
}

TEST_CASE_FIXTURE(replica_fixture, "unexpected messages neither terminate a replica nor make it send errors") {
  start();
  probe wrong{*this};
  wrong.send(subject, std::string{"an unexpected message"});
  wrong.send(subject, caf::make_error(caf::sec::unexpected_message));
  caf::send_as(wrong.as<caf::actor>(), caf::actor_cast<caf::actor>(subject),
               caf::exit_msg{caf::actor_cast<caf::actor_addr>(wrong.ptr()), caf::exit_reason::unknown});
  run();
  CHECK(number("slot_out") == 1);
  CHECK(wrong->inbox.empty());
}

TEST_CASE_FIXTURE(replica_fixture, "a replica explains when it received a decision and when it performed it") {
  start();
  leads(first_ballot);
  wall_clock = 5000;
  decide(2, {open_request(78)});
  CHECK(explained(*this, subject, 2) == "replica: decision received at ms 5000, slot_out 1");
  wall_clock = 6000;
  decide(2, {open_request(78)}); // A duplicate.
  open();
  auto text = explained(*this, subject, 2);
  CHECK(text.starts_with("replica: decision received at ms 5000, performed at ms 6000, ballot "));
  CHECK(text.contains(", proposer 0, requests 1, bytes "));
  CHECK(text.ends_with("slot_out 3"));
  CHECK(explained(*this, subject, 3) == "replica: slot_out 3");
}

} // namespace synod::replica_test
