#include "actors/acceptor/acceptor_fixture.hpp"

namespace synod::acceptor_test {

using namespace synod::test;
using fixture = acceptor_fixture;

namespace {

ballot first_accepted_ballot(const message<schema::P1b>& p1b) {
  auto pvalue = message<schema::Pvalue>::from(words_of(p1b->getPvalues()[0]));
  return ballot_of((*pvalue)->getBallot());
}

} // namespace

TEST_CASE_FIXTURE(fixture, "A1: an acceptor never goes back to a lower ballot") {
  CHECK(ballot_of(p1a(high)->getBallot()) == high);
  CHECK(ballot_of(p1a(low)->getBallot()) == high);
  CHECK(host->reported("refused p1a: a higher ballot was promised; ballot=<1,0.1> promised=<2,1.1>"));
  CHECK(ballot_of(p1a(high)->getBallot()) == high);
}

TEST_CASE_FIXTURE(fixture, "A1: an acceptor's ballot survives a crash") {
  p1a(high);
  crash_and_restart();
  CHECK(ballot_of(p1a(low)->getBallot()) == high);
}

TEST_CASE_FIXTURE(fixture, "A2: an acceptor accepts nothing below its ballot") {
  p1a(high);
  auto reply = p2a(value_of(low, 1, 10));
  CHECK(ballot_of(reply->getBallot()) == high);
  CHECK(reply->getSlots().size() == 0);
  CHECK(host->reported("refused p2a: a higher ballot was promised; slot=1"));
  CHECK(p1a(high)->getPvalues().size() == 0);
}

TEST_CASE_FIXTURE(fixture, "a p2a for slot 0 gets no vote") {
  p1a(low);
  CHECK(p2a(value_of(low, 0, 10))->getSlots().size() == 0);
  CHECK(p2a(value_of(high, 0, 10))->getSlots().size() == 0);
  CHECK(host->reported("refused p2a: slots start at 1"));
}

TEST_CASE_FIXTURE(fixture, "an acceptor accepts pvalues of its ballot, and of a higher ballot whose p1a it missed") {
  p1a(low);
  auto reply = p2a(value_of(low, 1, 10));
  CHECK(ballot_of(reply->getBallot()) == low);
  REQUIRE(reply->getSlots().size() == 1);
  CHECK(reply->getSlots()[0] == 1);
  CHECK(ballot_of(p2a(value_of(high, 2, 20))->getBallot()) == high);
  CHECK(ballot_of(p1a(low)->getBallot()) == high);
}

TEST_CASE_FIXTURE(fixture, "a vote carries the pvalue's ballot, even if a higher one is promised before the sync") {
  leader.send(subject, p2a_atom_v, value_of(low, 1, 10), uint64_t{1});
  builder<schema::P1a> request;
  write(high, request->initBallot());
  request->setFirstSlot(1);
  leader.send(subject, request.finish());
  leader.send(subject, p2a_atom_v, value_of(low, 2, 10), uint64_t{2});
  run();
  auto [vote] = leader->take<message<schema::P2b>>();
  CHECK(ballot_of(vote->getBallot()) == low);
  REQUIRE(vote->getSlots().size() == 1);
  CHECK(vote->getSlots()[0] == 1);
  auto [refusal] = leader->take<message<schema::P2b>>();
  CHECK(ballot_of(refusal->getBallot()) == high);
  CHECK(refusal->getSlots().size() == 0);
}

TEST_CASE_FIXTURE(fixture, "A3: every later scout receives the accepted pvalues, even after a crash") {
  p2a(value_of(low, 1, 10));
  CHECK(p1a(high)->getPvalues().size() == 1);
  crash_and_restart();
  auto reply = p1a(high);
  REQUIRE(reply->getPvalues().size() == 1);
  CHECK(first_accepted_ballot(reply) == low);
}

TEST_CASE_FIXTURE(fixture, "state reduction: an acceptor keeps the pvalue with the highest ballot of a slot") {
  p2a(value_of(low, 1, 10));
  p2a(value_of(high, 1, 10));
  auto reply = p1a(high);
  REQUIRE(reply->getPvalues().size() == 1);
  CHECK(first_accepted_ballot(reply) == high);
}

TEST_CASE_FIXTURE(fixture, "a failed write stops the process, and no vote is sent") {
  storage.waits = true;
  leader.send(subject, p2a_atom_v, value_of(low, 1, 10), uint64_t{1});
  run();
  storage.simulated_disk.behaviour().error_per_million = 1'000'000;
  finish();
  CHECK_FALSE(leader->has<message<schema::P2b>>());
  CHECK(host->ended.contains("Input/output error"));
}

TEST_CASE_FIXTURE(fixture, "one sync covers all p2a messages in the mailbox") {
  for (slot_number slot = 1; slot <= 5; ++slot)
    leader.send(subject, p2a_atom_v, value_of(low, slot, 10), slot);
  run();
  auto [reply] = leader->take<message<schema::P2b>>();
  CHECK(reply->getSlots().size() == 5);
  CHECK(reply->getAckOffset() == 5);
  CHECK_FALSE(leader->has<message<schema::P2b>>());
}

TEST_CASE_FIXTURE(fixture, "a p1b covers the requested slots in chunks of bounded size") {
  set("piece-size", static_cast<int64_t>(3 * (value_of(low, 1, 10).size_bytes() + 64)));
  for (slot_number slot = 1; slot <= 8; ++slot)
    p2a(value_of(low, slot, 10));
  auto first = p1a(high, 2);
  CHECK(first->getPvalues().size() == 3);
  CHECK(first->getNextSlot() == 5);
  auto second = p1a(high, 5);
  CHECK(second->getNextSlot() == 8);
  auto third = p1a(high, 8);
  CHECK(third->getPvalues().size() == 1);
  CHECK(third->getNextSlot() == 0);
  auto some = p1a(high, 2, 4);
  CHECK(some->getPvalues().size() == 2);
  CHECK(some->getNextSlot() == 0);
}

TEST_CASE_FIXTURE(fixture, "a p1b omits decided slots unless the scout requests a bounded range") {
  for (slot_number slot = 1; slot <= 6; ++slot)
    p2a(value_of(low, slot, 10, slot));
  auto candidate = p1a(high, 1);
  CHECK(candidate->getDecidedBelow() == 6);
  CHECK(candidate->getPvalues().size() == 1);
  CHECK(p1a(high, 1, 4)->getPvalues().size() == 3);
}

TEST_CASE_FIXTURE(fixture, "values beyond the cache are read back from the log") {
  set("cache-size", 300);
  for (slot_number slot = 1; slot <= 20; ++slot)
    p2a(value_of(low, slot, static_cast<int64_t>(100 + slot)));
  auto reply = p1a(high, 1, 21);
  REQUIRE(reply->getPvalues().size() == 20);
  for (unsigned i = 0; i < 20; ++i) {
    auto pvalue = message<schema::Pvalue>::from(words_of(reply->getPvalues()[i]));
    REQUIRE(pvalue);
    CHECK((*pvalue)->getSlot() == i + 1);
    CHECK((*pvalue)->getValue().getTime() == 101 + i);
  }
}

TEST_CASE_FIXTURE(fixture, "reads receive the highest durable slot") {
  p2a(value_of(low, 4, 10));
  p2a(value_of(low, 2, 10));
  auto reply = ask_highest(3);
  CHECK(reply->getSlot() == 4);
  CHECK(reply->getRound() == 3);
}

TEST_CASE_FIXTURE(fixture, "a replica learns ballots, and values if it asks for them") {
  p2a(value_of(low, 1, 10));
  p2a(value_of(high, 2, 20));
  for (bool with_values : {false, true}) {
    learn(replica, 1, with_values);
    auto [reply] = replica->take<message<schema::Learned>>();
    REQUIRE(reply->getAccepted().size() == 2);
    CHECK(ballot_of(reply->getAccepted()[0].getBallot()) == low);
    CHECK(ballot_of(reply->getAccepted()[1].getBallot()) == high);
    CHECK(reply->getPvalues().size() == (with_values ? 2 : 0));
    CHECK(reply->getNextSlot() == 3); // The reply does not cover slots that may be accepted later.
  }
}

// -- while disk work is in flight ---------------------------------------------

TEST_CASE_FIXTURE(fixture, "replies reveal only durable pvalues, and reads are answered during a write") {
  p2a(value_of(low, 1, 10));
  storage.waits = true;
  leader.send(subject, p2a_atom_v, value_of(low, 2, 20), uint64_t{1});
  run();
  CHECK_FALSE(leader->has<message<schema::P2b>>());
  CHECK(ask_highest()->getSlot() == 1);
  learn(replica, 1, false);
  auto [learned] = replica->take<message<schema::Learned>>();
  CHECK(learned->getAccepted().size() == 1);
  CHECK(learned->getNextSlot() == 2);
  learn(replica, 2, false);
  CHECK_FALSE(replica->has<message<schema::Learned>>());
  finish();
  CHECK(leader->has<message<schema::P2b>>());
  CHECK(std::get<0>(replica->take<message<schema::Learned>>())->getAccepted().size() == 1);
  CHECK(ask_highest()->getSlot() == 2);
}

TEST_CASE_FIXTURE(fixture, "a promise waits for its record, but preemption by a durable ballot is immediate") {
  p1a(low);
  probe another{*this};
  storage.waits = true;
  ask(leader, high);
  CHECK_FALSE(leader->has<message<schema::P1b>>());
  ask(another, ballot{0, 5, 1});
  auto [refused] = another->take<message<schema::P1b>>();
  CHECK(ballot_of(refused->getBallot()) == low);
  ask(another, low); // Preempted by a ballot that is not durable.
  CHECK_FALSE(another->has<message<schema::P1b>>());
  finish();
  CHECK(ballot_of(std::get<0>(leader->take<message<schema::P1b>>())->getBallot()) == high);
  CHECK(ballot_of(std::get<0>(another->take<message<schema::P1b>>())->getBallot()) == high);
}

TEST_CASE_FIXTURE(fixture, "pvalues that arrive during a write share the next write") {
  storage.waits = true;
  for (slot_number slot = 1; slot <= 3; ++slot) {
    leader.send(subject, p2a_atom_v, value_of(low, slot, 10), slot);
    run();
  }
  CHECK(storage.count(disk::lane::durable) == 1);
  finish();
  CHECK(std::get<0>(leader->take<message<schema::P2b>>())->getSlots().size() == 1);
  CHECK(storage.count(disk::lane::durable) == 1);
  finish();
  CHECK(std::get<0>(leader->take<message<schema::P2b>>())->getSlots().size() == 2);
  CHECK(storage.count(disk::lane::durable) == 0);
}

TEST_CASE_FIXTURE(fixture, "a retransmitted p2a is not logged again") {
  storage.waits = true;
  for (uint64_t ack_offset = 1; ack_offset <= 5; ++ack_offset) {
    leader.send(subject, p2a_atom_v, value_of(low, 1, 10), ack_offset);
    run();
  }
  finish();
  auto [vote] = leader->take<message<schema::P2b>>();
  CHECK(vote->getSlots().size() == 1);
  CHECK(vote->getAckOffset() == 5);
  CHECK(storage.count(disk::lane::durable) == 0);
  leader.send(subject, p2a_atom_v, value_of(low, 1, 10), uint64_t{6});
  run();
  CHECK(storage.count(disk::lane::durable) == 0);
  std::tie(vote) = leader->take<message<schema::P2b>>();
  REQUIRE(vote->getSlots().size() == 1);
  CHECK(vote->getSlots()[0] == 1);
  CHECK(vote->getAckOffset() == 6);
}

TEST_CASE_FIXTURE(fixture, "a later p2a neither changes nor delays a pending p1b") {
  storage.waits = true;
  ask(leader, high);
  probe another{*this};
  another.send(subject, p2a_atom_v, value_of(high, 1, 10), uint64_t{1});
  run();
  finish();
  auto [promise] = leader->take<message<schema::P1b>>();
  CHECK(ballot_of(promise->getBallot()) == high);
  CHECK(promise->getPvalues().size() == 0);
  CHECK_FALSE(another->has<message<schema::P2b>>());
}

TEST_CASE_FIXTURE(fixture, "values are read in the background, with one read per requester") {
  set("cache-size", 0);
  for (slot_number slot = 1; slot <= 3; ++slot)
    p2a(value_of(low, slot, 10));
  storage.waits = true;
  learn(replica, 1, true);
  CHECK(storage.count(disk::lane::background) == 1);
  CHECK(ask_highest()->getSlot() == 3);
  learn(replica, 1, true);
  learn(replica, 2, true);
  CHECK(host->reported("ignored learn: the reply to the same request is waiting"));
  CHECK(host->reported("ignored learn: a disk read for the same sender is in flight"));
  CHECK(storage.count(disk::lane::background) == 1);
  ask(leader, high, 1, 4);
  CHECK(storage.count(disk::lane::background) == 2);
  finish(disk::lane::background);
  auto [learned] = replica->take<message<schema::Learned>>();
  CHECK(learned->getFirstSlot() == 1);
  CHECK(learned->getPvalues().size() == 3);
  CHECK_FALSE(replica->has<message<schema::Learned>>());
  finish(disk::lane::background);
  CHECK_FALSE(leader->has<message<schema::P1b>>()); // The promise is not durable yet.
  finish();
  CHECK(std::get<0>(leader->take<message<schema::P1b>>())->getPvalues().size() == 3);
}

TEST_CASE_FIXTURE(fixture, "a Learned has the requested size, up to peer-limit") {
  auto item_bytes = static_cast<uint32_t>(value_of(low, 1, 10).size_bytes() + 64);
  set("peer-limit", 3 * int64_t{item_bytes});
  for (slot_number slot = 1; slot <= 5; ++slot)
    p2a(value_of(low, slot, 10));
  for (auto items : {2u, 5u}) {
    learn(replica, 1, true, items * item_bytes);
    CHECK(std::get<0>(replica->take<message<schema::Learned>>())->getPvalues().size() == std::min(items, 3u));
  }
}

TEST_CASE_FIXTURE(fixture, "the answer to a reminder has no values, and shows whether a Learned waits for the disk") {
  auto remind = [&] {
    builder<schema::Learn> reminder;
    reminder->setNumber(7);
    reminder->setIsReminder(true);
    replica.send(subject, reminder.finish());
    run();
    auto [answer] = replica->take<message<schema::Learned>>();
    CHECK(answer->getNumber() == 7);
    CHECK(answer->getAccepted().size() == 0);
    return answer->getKind();
  };
  storage.waits = true;
  leader.send(subject, p2a_atom_v, value_of(low, 1, 10), uint64_t{1});
  learn(replica, 1, true);
  CHECK(remind() == schema::ReplyKind::WAITS_FOR_DISK);
  finish();
  CHECK(std::get<0>(replica->take<message<schema::Learned>>())->getPvalues().size() == 1);
  CHECK(remind() == schema::ReplyKind::NOTHING_PENDING);
}

TEST_CASE_FIXTURE(fixture, "a pvalue that is lost in a crash got no vote") {
  storage.waits = true;
  leader.send(subject, p2a_atom_v, value_of(low, 1, 10), uint64_t{1});
  run();
  crash_and_restart();
  CHECK_FALSE(leader->has<message<schema::P2b>>());
  CHECK(ask_highest()->getSlot() == 0);
}

TEST_CASE_FIXTURE(fixture, "D1: an acceptor that has lost all records keeps its promise, reports its doubt, and votes") {
  p2a(value_of(low, 4, 10));
  p1a(high);
  SUBCASE("after a crash") {
    pass(std::chrono::milliseconds{100});
    storage.simulated_disk.unplug();
  }
  SUBCASE("after a clean stop") {}
  storage.simulated_disk.damage("/data/acceptor/000000000001.log", 0, simulation::simulated_disk::harm::zeroed_block);
  restart();
  CHECK(ballot_of(p1a(low)->getBallot()) == high);
  CHECK(doubt_of(p1a(high)->getDoubt()) == doubt{high, 4});
  CHECK(ask_highest()->getSlot() == 4);
  CHECK(p2a(value_of(high, 5, 10))->getSlots().size() == 1);
}

TEST_CASE_FIXTURE(acceptor_fixture, "an acceptor keeps a learned pvalue without a vote, unless it has promised a higher ballot") {
  auto keep = [this](slot_number slot) {
    builder<schema::Pvalue> learned;
    write(low, learned->initBallot());
    learned->setSlot(slot);
    replica.send(subject, keep_atom_v, learned.finish());
    run();
  };
  keep(1);
  CHECK_FALSE(replica->has<message<schema::P2b>>());
  ask(replica, high);
  keep(1);
  keep(2);
  CHECK(std::get<1>(replica->take<not_kept_atom, uint64_t>()) == 2);
  crash_and_restart();
  CHECK(ask_highest()->getSlot() == 1);
}

} // namespace synod::acceptor_test
