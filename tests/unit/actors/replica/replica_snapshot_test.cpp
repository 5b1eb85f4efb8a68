// A replica takes, reports, serves and fetches snapshots.
#include "actors/replica/replica_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::replica_snapshot_test {

using namespace synod::test;
using std::chrono::milliseconds;

namespace {

message<schema::Request> set_request(uint64_t cid, const std::string& key, const std::string& value) {
  return request_of(session, cid, {{"SET", key, value}});
}

struct snapshot_fixture : replica_fixture {
  snapshot_fixture() {
    limits.snapshots.after_bytes = 4000;
    limits.snapshot_chunk_bytes = 1024;
  }

  /// Decides all remaining slots below `end`, with a kilobyte each.
  void decide_below(slot_number end) {
    for (; next < end; ++next) {
      if (next == 1)
        open(true);
      else
        decide(next, {set_request(next - 1, "k" + std::to_string(next % 3), std::string(1000, 'x'))});
    }
  }

  message<schema::Durable> last_durable(probe& acceptor) {
    message<schema::Durable> last;
    while (acceptor->has<message<schema::Durable>>())
      last = std::get<0>(acceptor->take<message<schema::Durable>>());
    return last;
  }

  message<schema::SnapshotChunk> ask_for(probe& from, slot_number above, uint64_t token, uint64_t offset) {
    builder<schema::AskSnapshot> ask;
    ask->setAbove(above);
    ask->setToken(token);
    ask->setOffset(offset);
    ask->setEndOffset(offset + 1);
    ask->setStream(++streams);
    from.send(subject, ask.finish());
    run();
    return std::get<0>(from->take<message<schema::SnapshotChunk>>());
  }

  slot_number next = 1;
  uint32_t streams = 0;
};

/// The subject is an empty replica. A second replica has performed the slots below 60 and has snapshots.
struct two_replicas : snapshot_fixture {
  explicit two_replicas(size_t chunk_bytes = 1024) {
    limits.snapshot_chunk_bytes = chunk_bytes;
    start();
    leads(first_ballot);
    decide_below(60);
    auto source = subject;
    other_disk.emplace();
    other_outside = std::make_shared<test_environment>(system, &other_disk->files());
    limits.node = 2;
    subject = spawn<replica>(other_outside, replica::recovered{}, limits);
    run();
    for (uint32_t i = 0; i < 3; ++i)
      caf::anon_send(subject, peer{i, "acceptor", acceptors[i].ptr()});
    caf::anon_send(subject, peer{0, "leader", leader.ptr()});
    caf::anon_send(subject, peer{0, "replica", caf::actor_cast<caf::strong_actor_ptr>(source)});
    run();
    leads(first_ballot, 60);
  }

  /// Sends a Learned from an acceptor that has truncated the slots below `first_kept`.
  void report_truncated(slot_number first_kept) {
    builder<schema::Learned> report;
    report->setAcceptor(1);
    report->setFirstSlot(1);
    report->setNextSlot(60);
    report->setDecidedBelow(60);
    report->setFirstKept(first_kept);
    acceptors[1].send(subject, report.finish());
    run();
  }

  std::optional<waiting_disk> other_disk;
  std::shared_ptr<test_environment> other_outside;
};

/// A whole snapshot fits into one chunk.
struct single_chunk_replicas : two_replicas {
  single_chunk_replicas() : two_replicas{256u << 10} {}
};

} // namespace

TEST_CASE_FIXTURE(snapshot_fixture,
                  "a replica takes snapshots by performed bytes, and reports the second newest one as durable") {
  start();
  leads(first_ballot);
  CHECK(last_durable(acceptors[0])->getBelow() == 1);
  decide_below(4);
  CHECK(number("snapshots taken") == 0);
  decide_below(8);
  CHECK(number("snapshots taken") == 1);
  CHECK_FALSE(disk.files().list("/data/replica")->empty());
  CHECK(number("durable below") == 1);
  decide_below(20);
  CHECK(number("snapshots taken") >= 2);
  auto durable = number("durable below");
  CHECK(durable > 1);
  for (auto& acceptor : acceptors)
    CHECK(last_durable(acceptor)->getBelow() == static_cast<slot_number>(durable));
  CHECK(disk.files().list("/data/replica")->size() == 2);
}

TEST_CASE_FIXTURE(snapshot_fixture, "a slow disk does not block commands, and gets one snapshot job at a time") {
  start();
  leads(first_ballot);
  disk.waits = true;
  decide_below(30);
  CHECK(number("slot_out") == 30);
  CHECK(number("snapshots taken") == 0);
  CHECK(disk.count(disk::lane::bulk) == 1);
  CHECK(disk.count(disk::lane::background) == 0);
  CHECK(disk.count(disk::lane::durable) == 0);
  while (!disk.asked.empty()) {
    disk.finish_one();
    run();
  }
  CHECK(number("snapshots taken") >= 1);
}

TEST_CASE_FIXTURE(snapshot_fixture, "a replica that has passed the slot of a RepairLog needs no comparison for its snapshot") {
  start();
  leads(first_ballot);
  decide_below(3);
  builder<schema::RepairLog> request;
  request->setAbove(2);
  acceptors[0].send(subject, request.finish());
  pass(milliseconds{1100});
  CHECK(last_durable(acceptors[0])->getLatest() == 3);
}

TEST_CASE_FIXTURE(snapshot_fixture, "Durable is repeated every second, and sent when an acceptor connects") {
  start();
  for (auto& acceptor : acceptors)
    last_durable(acceptor);
  pass(milliseconds{900});
  CHECK_FALSE(acceptors[0]->has<message<schema::Durable>>());
  pass(milliseconds{200});
  CHECK(acceptors[0]->has<message<schema::Durable>>());
  last_durable(acceptors[0]);
  caf::anon_send(subject, peer{0, "acceptor", acceptors[0].ptr()});
  run();
  CHECK(acceptors[0]->has<message<schema::Durable>>());
}

TEST_CASE_FIXTURE(snapshot_fixture, "a failed snapshot is logged and retried, and commands continue") {
  start();
  leads(first_ballot);
  disk.simulated_disk.behaviour().error_per_million = 1'000'000;
  decide_below(20);
  CHECK(number("slot_out") == 20);
  CHECK(outside->logged().contains("cannot write a snapshot"));
  CHECK(outside->ended.empty());
  disk.simulated_disk.behaviour().error_per_million = 0;
  pass(milliseconds{2000});
  CHECK(number("snapshots taken") == 1);
}

TEST_CASE_FIXTURE(snapshot_fixture, "a replica serves snapshot chunks, or an empty reply if it has no suitable snapshot") {
  start();
  CHECK(ask_for(other, 1, 0, 0)->getToken() == 0);
  CHECK(outside->reported("replica refused AskSnapshot: this replica has no snapshot"));
  leads(first_ballot);
  decide_below(10);
  auto first = ask_for(other, 1, 0, 0);
  REQUIRE(first->getToken() != 0);
  CHECK(first->getBytes().size() == 1024);
  auto file = disk.files().open(snapshot_path("/data/replica", first->getSlotOut()));
  CHECK(first->getFileBytes() == (*file)->size());
  auto second = ask_for(other, 1, first->getToken(), 1024);
  CHECK(second->getOffset() == 1024);
  CHECK(ask_for(other, first->getSlotOut(), 0, 0)->getToken() == 0);
}

TEST_CASE_FIXTURE(two_replicas, "a replica fetches a snapshot for truncated slots, and learns the later slots") {
  CHECK(number("slot_out") == 1);
  report_empty_logs();
  report_truncated(40);
  pass(milliseconds{2000});
  auto reached = number("slot_out");
  INFO(other_outside->logged());
  CHECK(reached > 40);
  CHECK(other_outside->logged().contains("installed a snapshot of slot " + std::to_string(reached)));
  CHECK(number("sessions") == 1);
  CHECK(other_outside->reported("replica is now looking for a snapshot: the missing slots were truncated"));
  CHECK(other_outside->reported("replica is now continuing from a snapshot"));
  auto learns_from = [&](slot_number slot) { // The second replica also sends Learn to this probe.
    auto request = false;
    while (acceptors[2]->has<message<schema::Learn>>())
      if (auto [learn] = acceptors[2]->take<message<schema::Learn>>(); !learn->getIsReminder())
        request |= learn->getFirstSlot() == slot;
    return request;
  };
  report_empty_logs();         // An acceptor gets no further request while one is open.
  leads(first_ballot, 61, 61); // The snapshot may have all slots of the other replica.
  pass(milliseconds{200});
  CHECK(learns_from(static_cast<slot_number>(reached)));
  // The session continues with the decisions after the snapshot.
  next = static_cast<slot_number>(reached);
  decide_below(61);
  CHECK(number("slot_out") == 61);
  CHECK(number("commands skipped") == 0);
  query({"GET", "k0"});
  send_highest(2, 59);
  send_highest(0, 59);
  CHECK(bulk(answers()) == std::string(1000, 'x'));
}

TEST_CASE_FIXTURE(two_replicas, "during a fetch, a replica asks acceptors to keep the later slots and redirects new sessions") {
  other_disk->waits = true;
  report_truncated(40);
  pass(milliseconds{200});
  auto report = last_durable(acceptors[0]);
  CHECK(report->getBelow() == 1);
  auto slot = report->getKeepFrom();
  CHECK(slot > 40);
  auto sends_elsewhere = [&](uint64_t number) {
    client.send(subject, open_request(number, false));
    run();
    return client->has<message<schema::Opened>>() && std::get<0>(client->take<message<schema::Opened>>())->isLagging();
  };
  CHECK(sends_elsewhere(123));
  other_disk->waits = false;
  while (!other_disk->asked.empty()) {
    other_disk->finish_one();
    run();
  }
  pass(milliseconds{1000});
  CHECK(number("slot_out") == static_cast<int64_t>(slot));
  next = slot;
  decide_below(60); // The replica has caught up.
  pass(milliseconds{1000});
  CHECK(last_durable(acceptors[0])->getKeepFrom() == 0);
  CHECK_FALSE(sends_elsewhere(124));
}

TEST_CASE_FIXTURE(two_replicas, "installing a snapshot answers performed requests and those of ended sessions") {
  ask(5, {{"SET", "k", "v"}}); // Performed, its result is kept.
  client.send(subject, request_of(99, 1, {{"SET", "k", "v"}}));
  client.send(subject, open_request(77, true));
  ask(1000, {{"SET", "k", "v"}}); // Not performed.
  report_truncated(40);
  pass(milliseconds{2000});
  std::map<uint64_t, message<schema::CommandReplies>> answered;
  while (client->has<message<schema::CommandReplies>>()) {
    auto each = response();
    answered[each->getSession()] = each;
  }
  REQUIRE(answered.contains(session));
  CHECK(answered[session]->getFirstCid() == 5);
  CHECK(std::string{answered[session]->getReplies()[0].getStatus().cStr()} == "OK");
  REQUIRE(answered.contains(99));
  CHECK(answered[99]->getSessionEnded());
  CHECK(opened() == session);
}

TEST_CASE_FIXTURE(two_replicas, "R4: a snapshot that arrives late does not undo performed slots") {
  other_disk->waits = true;
  report_truncated(40);
  pass(milliseconds{200});
  next = 1;
  decide_below(60);
  CHECK(number("slot_out") == 60);
  other_disk->waits = false;
  while (!other_disk->asked.empty()) {
    other_disk->finish_one();
    run();
  }
  pass(milliseconds{1000});
  CHECK(number("slot_out") == 60);
}

TEST_CASE_FIXTURE(single_chunk_replicas, "R4: a completely fetched snapshot is ignored if the replica has passed its slot") {
  other_disk->waits = true;
  report_truncated(40);
  pass(milliseconds{200});
  next = 1;
  decide_below(70);
  other_disk->waits = false;
  while (!other_disk->asked.empty()) {
    other_disk->finish_one();
    run();
  }
  CHECK(other_outside->reported("ignored fetched snapshot: its slots were already performed"));
  CHECK(number("slot_out") == 70);
}

namespace {

/// The replica has its digest of the slots below 21. Nodes 1 and 2 have the other replicas.
struct comparing_fixture : snapshot_fixture {
  comparing_fixture() {
    start();
    caf::anon_send(subject, peer{2, "replica", third.ptr()});
    leads(first_ballot);
    decide_below(20);
    builder<schema::Pvalue> marked;
    write(first_ballot, marked->initBallot());
    marked->setSlot(20);
    marked->initValue().setComparison(schema::Batch::Comparison::ROUTINE);
    decide(marked.finish());
    own = std::get<0>(other->take<message<schema::StateDigest>>());
  }
  ~comparing_fixture() { third->inbox.clear(); }

  void report_another_digest(probe& from, node_id node) {
    builder<schema::StateDigest> report;
    report->setSlotOut(own->getSlotOut());
    report->setFormat(own->getFormat());
    report->setNode(node);
    report->setDigest(own->getDigest() + 1);
    from.send(subject, report.finish());
    run();
  }

  probe third{*this};
  message<schema::StateDigest> own;
};

} // namespace

TEST_CASE_FIXTURE(comparing_fixture, "a replica that differs from only one other replica continues to serve") {
  CHECK(own->getSlotOut() == 21);
  report_another_digest(other, 1);
  report_another_digest(other, 2); // A replica has one vote.
  CHECK(last_durable(acceptors[0])->getBelow() > 1);
  CHECK(ask_for(other, 1, 0, 0)->getSlotOut() == 21);
}

TEST_CASE_FIXTURE(comparing_fixture, "a replica that differs from a majority serves nothing and keeps its snapshots") {
  query({"GET", "k1"});
  ask(19, {{"GET", "k1"}});
  auto in_flight = proposal();
  report_another_digest(other, 1);
  report_another_digest(third, 2);
  auto files = *disk.files().list("/data/replica");
  CHECK(read_comparison(disk.files(), "/data/replica")->is_quarantined());

  send_highest(0, 20);
  send_highest(1, 20);
  decide(in_flight);
  CHECK(number("slot_out") == 22);
  CHECK_FALSE(client->has<message<schema::QueryReplies>>());
  CHECK_FALSE(client->has<message<schema::CommandReplies>>());
  ask(19, {{"GET", "k1"}});
  CHECK(response()->getRefused());
  client.send(subject, open_request(78));
  run();
  CHECK(std::get<0>(client->take<message<schema::Opened>>())->isLagging());

  CHECK(ask_for(other, 1, 0, 0)->getToken() == 0);
  auto durable = last_durable(acceptors[0]);
  CHECK(durable->getBelow() == 1);
  CHECK(durable->getLatest() == 0);
  for (slot_number slot = 22; slot < 60; ++slot)
    decide(slot, {set_request(slot - 2, "k", std::string(1000, 'y'))});
  CHECK(*disk.files().list("/data/replica") == files);

  other.send(subject, forward_atom_v, open_request(79), uint64_t{0});
  run();
  CHECK(has_proposal()); // The other replicas depend on this one while its leader is active.
}

} // namespace synod::replica_snapshot_test
