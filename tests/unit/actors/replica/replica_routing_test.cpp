// Forwarding, flow control and refusal of requests.
#include "actors/replica/replica_fixture.hpp"

namespace synod::replica_routing_test {

using namespace synod::test;

TEST_CASE_FIXTURE(replica_fixture, "colocation: the replica on the active leader's node proposes all requests") {
  start();
  leads(second_ballot);
  ask(1, {{"INCR", "n"}});
  CHECK_FALSE(has_proposal());
  CHECK(other->has<forward_atom, message<schema::Request>, uint64_t>());
  CHECK(outside->reported("replica is now forwarding"));
  // Now the local leader becomes active.
  leads({3, 0, 1});
  decide(proposal());
  other.send(subject, forward_atom_v, request_of(session, 9, {{"INCR", "n"}}), uint64_t{4});
  run();
  CHECK(has_proposal());
}

TEST_CASE_FIXTURE(replica_fixture,
                  "pending requests are forwarded to the new leader's replica in order, and again only on request") {
  start();
  leads(first_ballot);
  ask(1, {{"INCR", "n"}});
  ask(2, {{"INCR", "n"}});
  leads(second_ballot);
  CHECK(std::get<1>(other->take<forward_atom, message<schema::Request>, uint64_t>())->getCommands().getFirstCid() == 1);
  CHECK(std::get<1>(other->take<forward_atom, message<schema::Request>, uint64_t>())->getCommands().getFirstCid() == 2);
  pass(std::chrono::milliseconds{10000});
  CHECK_FALSE(other->has<forward_atom, message<schema::Request>, uint64_t>());
  CHECK(ask_for_copies(other) == 5);
  CHECK(other->count<forward_atom, message<schema::Request>, uint64_t>() == 2);
}

TEST_CASE_FIXTURE(replica_fixture, "a decision under a lower ballot does not change the active leader") {
  start();
  leads(second_ballot);
  decide(1, {open_request(77)}, 0, first_ballot);
  ask(1, {{"INCR", "n"}});
  CHECK_FALSE(has_proposal());
  CHECK(other->has<forward_atom, message<schema::Request>, uint64_t>());
}

TEST_CASE_FIXTURE(replica_fixture, "requests above the waiting limit are refused") {
  limits.waiting_limit_bytes = 4000;
  start();
  for (uint64_t cid = 1; cid <= 20; ++cid)
    ask(cid, {{"SET", "k", std::string(500, 'x')}});
  CHECK(number("outstanding bytes") <= 4000);
  auto reply = response();
  CHECK(reply->getRefused());
  CHECK(outside->reported("replica refused request: too many bytes of requests are waiting"));
}

TEST_CASE_FIXTURE(replica_fixture, "forwarded requests do not use up the limit for the replica's own clients") {
  limits.waiting_limit_bytes = 4000;
  start();
  leads(first_ballot);
  open();
  for (uint64_t cid = 1; cid <= 20; ++cid) {
    other.send(subject, forward_atom_v, request_of(session, cid, {{"SET", "k", std::string(500, 'x')}}), uint64_t{0});
    run();
  }
  auto waiting = number("requests waiting");
  CHECK(waiting * 500 <= 4000);
  client.send(subject, open_request(78));
  run();
  CHECK(number("requests waiting") == waiting + 1);
}

TEST_CASE_FIXTURE(replica_fixture, "an oversized forwarded request is not proposed") {
  start();
  leads(first_ballot);
  open();
  other.send(subject, forward_atom_v, request_of(session, 1, {{"SET", "k", std::string(request_limit_bytes, 'x')}}), uint64_t{0});
  run();
  CHECK_FALSE(has_proposal());
  CHECK(outside->reported("replica ignored forwarded request: it is too large"));
}

TEST_CASE_FIXTURE(replica_fixture, "after a refusal, later requests are refused until the refused one is repeated") {
  limits.waiting_limit_bytes = 4000;
  start();
  open();
  ask(1, {{"SET", "k", std::string(2000, 'x')}});
  ask(2, {{"SET", "k", std::string(3000, 'x')}});
  CHECK(response()->getRefused());
  ask(3, {{"GET", "k"}});
  CHECK(response()->getRefused());
  decide(2, {request_of(session, 1, {{"SET", "k", std::string(2000, 'x')}})});
  CHECK(response()->getFirstCid() == 1);
  ask(3, {{"GET", "k"}});
  CHECK(response()->getRefused());
  ask(2, {{"SET", "k", std::string(3000, 'x')}});
  ask(3, {{"GET", "k"}});
  CHECK_FALSE(client->has<message<schema::CommandReplies>>());
}

TEST_CASE_FIXTURE(replica_fixture, "a repeated request is proposed once, and answered to its last sender") {
  start();
  leads(first_ballot);
  open();
  ask(1, {{"INCR", "n"}});
  ask(1, {{"INCR", "n"}});
  auto first = proposal();
  probe again{*this};
  again.send(subject, request_of(session, 1, {{"INCR", "n"}}));
  run();
  decide(first);
  CHECK_FALSE(has_proposal());
  CHECK_FALSE(client->has<message<schema::CommandReplies>>());
  CHECK(again->count<message<schema::CommandReplies>>() == 1);
}

TEST_CASE_FIXTURE(replica_fixture, "the progress of one session does not postpone the retries of another") {
  start();
  open();
  decide(2, {open_request(78)});
  leads(second_ballot);
  other.send(subject, forward_atom_v, open_request(1), uint64_t{0}); // Dropped, because this replica does not propose.
  ask(1, {{"INCR", "n"}});
  client.send(subject, request_of(session_of(2), 1, {{"INCR", "m"}}));
  run();
  auto forwarded = [&] { return other->count<forward_atom, message<schema::Request>, uint64_t>(); };
  CHECK(forwarded() == 2);
  // The second session makes progress every 100 ms.
  for (slot_number slot = 3; slot < 8; ++slot) {
    decide(slot, {request_of(session_of(2), slot - 2, {{"INCR", "m"}})}, 0, second_ballot);
    client.send(subject, request_of(session_of(2), slot - 1, {{"INCR", "m"}}));
    pass(std::chrono::milliseconds{100});
  }
  ask_for_copies(other);
  size_t again = 0;
  while (other->has<forward_atom, message<schema::Request>, uint64_t>())
    again += std::get<1>(other->take<forward_atom, message<schema::Request>, uint64_t>())->getCommands().getSession() == session;
  CHECK(again == 2); // The first session's request was retried after 300 ms.
}

TEST_CASE_FIXTURE(replica_fixture, "an ack from the proposing replica releases waiting requests at once, in order") {
  limits.peer_limit_bytes = 2000;
  start();
  open();
  leads(second_ballot);
  for (uint64_t cid = 1; cid <= 5; ++cid)
    ask(cid, {{"SET", "k", std::string(800, 'x')}});
  uint64_t ack_offset = 0;
  std::vector<uint64_t> cids;
  auto take = [&] {
    while (other->has<forward_atom, message<schema::Request>, uint64_t>()) {
      auto [atom, x, offset] = other->take<forward_atom, message<schema::Request>, uint64_t>();
      cids.push_back(x->getCommands().getFirstCid());
      ack_offset = offset;
    }
  };
  take();
  REQUIRE(cids.size() < 5);
  while (cids.size() < 5) {
    auto before = cids.size();
    builder<schema::Received> received;
    received->setNode(1);
    received->setAckOffset(ack_offset);
    other.send(subject, received.finish());
    run();
    take();
    REQUIRE(cids.size() > before);
  }
  CHECK(cids == std::vector<uint64_t>{1, 2, 3, 4, 5});
  CHECK_FALSE(outside->reported("ignored Received"));
  builder<schema::Received> stale;
  stale->setNode(1);
  stale->setAckOffset(1);
  other.send(subject, stale.finish());
  run();
  CHECK(outside->reported("replica ignored Received: it acknowledges no bytes in flight"));
}

TEST_CASE_FIXTURE(replica_fixture, "an ack from a remote leader releases waiting proposals at once, in slot order") {
  limits.peer_limit_bytes = 2000;
  limits.batch_limit_bytes = 1;
  limits.fresh_state = [] {
    auto state = fresh();
    state.members = configurations{configuration{node_set{0}, node_set{7}, node_set{0, 1, 2}}};
    return state;
  }; // The leader's node has no replica, so this replica proposes.
  start();
  caf::anon_send(subject, peer{0, "leader", nullptr});
  caf::anon_send(subject, peer{7, "leader", leader.ptr()});
  run();
  leads({4, 7, 1});
  open();
  for (uint64_t cid = 1; cid <= 5; ++cid)
    ask(cid, {{"SET", "k", std::string(800, 'x')}});
  std::vector<slot_number> slots;
  uint64_t ack_offset = 0;
  auto take = [&] {
    while (has_proposal()) {
      auto [atom, pvalue, offset] = leader->take<propose_atom, message<schema::Pvalue>, uint64_t>();
      slots.push_back(pvalue->getSlot());
      ack_offset = offset;
    }
  };
  take();
  REQUIRE(slots.size() < 5);
  while (slots.size() < 5) {
    auto before = slots.size();
    builder<schema::Received> received;
    received->setNode(7);
    received->setAckOffset(ack_offset);
    leader.send(subject, received.finish());
    run();
    take();
    REQUIRE(slots.size() > before);
  }
  CHECK(slots == std::vector<slot_number>{2, 3, 4, 5, 6});
}

namespace {

/// Sends a `Leading` which reports that the disks of acceptors 1 and 2 are full, or that none is.
void report_full(replica_fixture& fixture, bool full, ballot active = first_ballot) {
  builder<schema::Leading> leading;
  write(active, leading->initBallot());
  if (full) {
    auto nodes = leading->initFull(2);
    nodes.set(0, 1);
    nodes.set(1, 2);
  }
  fixture.leader.send(fixture.subject, leading.finish());
  fixture.run();
}

} // namespace

TEST_CASE_FIXTURE(replica_fixture, "while disks are full, new requests are refused with the reason and reads still work") {
  start();
  leads(first_ballot);
  open();
  ask(1, {{"SET", "k", "1"}});
  report_full(*this, true);
  CHECK(outside->reported("replica is now refusing writes"));
  ask(2, {{"SET", "k", "2"}});
  auto reply = response();
  CHECK(reply->getRefused());
  CHECK(reply->getFirstCid() == 2);
  auto why = std::string{reply->getReason().cStr()};
  CHECK(why.contains("node-1, node-2"));
  CHECK(why.contains("full"));
  client.send(subject, open_request(78));
  run();
  auto opened = std::get<0>(client->take<message<schema::Opened>>());
  CHECK(opened->isRefused());
  CHECK(std::string{opened->getReason().cStr()} == why);
  ask(1, {{"SET", "k", "1"}}); // A request that was accepted earlier is not refused.
  decide(2, {request_of(session, 1, {{"SET", "k", "1"}})});
  CHECK(response()->getReplyCount() == 1);
  query({"GET", "k"});
  send_highest(0, 2);
  send_highest(1, 2);
  CHECK(bulk(answers()) == "1");
}

TEST_CASE_FIXTURE(replica_fixture, "a repeated open request is refused if disks have become full in the meantime") {
  start();
  leads(first_ballot);
  client.send(subject, open_request(78));
  run();
  client.send(subject, open_request(78));
  run();
  CHECK_FALSE(client->has<message<schema::Opened>>());
  report_full(*this, true);
  client.send(subject, open_request(78));
  run();
  CHECK(std::get<0>(client->take<message<schema::Opened>>())->isRefused());
  report_full(*this, false);
  decide(1, {open_request(78)});
  CHECK(opened() > 0);
}

TEST_CASE_FIXTURE(replica_fixture, "requests are accepted again when the report of full disks is withdrawn or expires") {
  start();
  leads(first_ballot);
  open();
  report_full(*this, true);
  SUBCASE("the leader withdraws the report") {
    report_full(*this, false);
  }
  SUBCASE("a new leader reports no full disks") {
    report_full(*this, false, second_ballot);
    report_full(*this, true); // From the previous leader.
  }
  SUBCASE("the report expires") {
    pass(std::chrono::milliseconds{5100});
  }
  ask(1, {{"SET", "k", "1"}});
  CHECK_FALSE(client->has<message<schema::CommandReplies>>());
}

TEST_CASE_FIXTURE(replica_fixture, "the proposing replica asks for a request only if it lacks it and would take it") {
  limits.waiting_limit_bytes = 4000;
  start();
  leads(first_ballot);
  open();
  auto wants_copy = [&](const message<schema::Request>& sent) {
    other->inbox.clear();
    other.send(subject, reminder_of(sent, 0));
    run();
    return other->has<message<schema::Resend>>();
  };
  auto first = request_of(session, 1, {{"INCR", "n"}});
  CHECK(wants_copy(first));
  CHECK(wants_copy(open_request(78)));
  CHECK_FALSE(wants_copy(open_request(77)));
  CHECK_FALSE(wants_copy(request_of(session, 2, {{"INCR", "n"}})));
  CHECK_FALSE(wants_copy(request_of(session, 1, {{"SET", "k", std::string(5000, 'x')}})));
  other.send(subject, forward_atom_v, first, uint64_t{0});
  CHECK_FALSE(wants_copy(first));
  decide(proposal());
  CHECK_FALSE(wants_copy(first));
}

} // namespace synod::replica_routing_test
