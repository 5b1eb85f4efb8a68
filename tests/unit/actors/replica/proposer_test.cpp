#include "actors/replica/fresh_state.hpp"
#include "harness.hpp"

#include "synod/actors/replica/proposer.hpp"

#include <doctest/doctest.h>

namespace synod::proposer_test {

using namespace synod::test;

namespace {

struct fixture {
  explicit fixture(proposer::limits bounds = {4, 1024, 3}) : subject{bounds, requests} {
    test::state_of(performed).sessions.open(7, 70, false, 0);
  }

  message<schema::Request> add(uint64_t cid) {
    auto x = request_of(70, cid, {{"INCR", "n"}});
    auto before = requests.queued();
    requests.add(x, nullptr, true, true);
    CHECK(requests.queued() == before + 1);
    return x;
  }
  message<schema::Pvalue> propose(bool even_empty = false) {
    return subject.propose({{2, 1, 1}, decided_below, decisions, performed, 1234, now, 6}, even_empty);
  }
  void perform_below(slot_number slot) { test::state_of(performed).slot_out = slot; }

  runner running;
  execution performed{fresh(), running};
  request_table requests{performed, 1 << 20};
  proposer subject;
  pvalue_map decisions;
  slot_number decided_below = 1;
  proposer::time_point now{std::chrono::hours{1}};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a proposal puts the queued requests into the first free slot, under the leader's ballot") {
  add(1);
  add(2);
  decisions.emplace(3, pvalue_of({1, 0, 1}, 3));
  decided_below = 3;
  auto x = propose();
  REQUIRE(x);
  CHECK(x->getSlot() == 4);
  CHECK(ballot_of(x->getBallot()) == ballot{2, 1, 1});
  CHECK(x->getValue().getTime() == 1234);
  CHECK(x->getValue().getRequests().size() == 2);
  CHECK(x->getDecidedBelow() == 1);
  CHECK(x->getProposer() == 6);
  CHECK(subject.last_proposed() == 4);
}

TEST_CASE_FIXTURE(fixture, "R5: a proposer that lags by WINDOW slots waits, although it has no proposal in flight") {
  add(1);
  decided_below = 5;
  CHECK_FALSE(propose());
  perform_below(2);
  CHECK(propose());
  CHECK(subject.last_proposed() == 5);
}

TEST_CASE_FIXTURE(fixture, "a proposer that knows no version in use waits for the earlier slots") {
  test::state_of(performed).version = {};
  add(1);
  decided_below = 2;
  CHECK_FALSE(propose());
  perform_below(2);
  CHECK(propose());
}

TEST_CASE_FIXTURE(fixture, "requests that arrive while a slot is in flight form the next batch") {
  add(1);
  REQUIRE(propose());
  add(2);
  CHECK_FALSE(propose());
  subject.on_decided(pvalue_of({2, 1, 1}, 1), now);
  CHECK(propose()->getSlot() == 2);
}

TEST_CASE("a large batch is proposed even while other slots are in flight, up to WINDOW (R5)") {
  fixture of{{4, 1 << 20, 1000}};
  of.add(1);
  REQUIRE(of.propose());
  for (uint64_t cid = 2; cid < 10000 && of.subject.in_flight() < 4; ++cid) {
    of.add(cid);
    auto waited = of.requests.queued_bytes();
    if (of.propose())
      CHECK(waited >= 24 << 10);
  }
  CHECK(of.subject.in_flight() == 4);
}

TEST_CASE_FIXTURE(fixture, "a request waits for a slot at most max_wait while others are in flight, up to WINDOW (R5)") {
  add(1);
  REQUIRE(propose());
  for (uint64_t cid = 2; cid <= 4; ++cid) {
    CHECK_FALSE(subject.next_proposal_time());
    add(cid);
    CHECK_FALSE(propose());
    REQUIRE(subject.next_proposal_time() == now + proposer::max_wait);
    now += proposer::max_wait;
    CHECK(propose());
  }
  CHECK(subject.in_flight() == 4);
  add(5);
  now += proposer::max_wait;
  CHECK_FALSE(propose());
  CHECK_FALSE(subject.next_proposal_time());
}

TEST_CASE_FIXTURE(fixture, "the requests of a proposal that lost its slot are proposed again, before the others") {
  add(1);
  add(2);
  auto mine = propose();
  add(3);
  subject.on_decided(pvalue_of({2, 1, 1}, mine->getSlot(), {open_request(9)}), now);
  CHECK(subject.collisions() == 1);
  auto retry = propose()->getValue().getRequests();
  REQUIRE(retry.size() == 3);
  for (unsigned i = 0; i < 3; ++i)
    CHECK(retry[i].getCommands().getFirstCid() == i + 1);
}

TEST_CASE_FIXTURE(fixture, "a decision with an equal value in another message is not a collision") {
  add(1);
  auto mine = propose();
  builder<schema::Pvalue> decided;
  write({3, 0, 1}, decided->initBallot());
  decided->setSlot(mine->getSlot());
  decided->setValue(mine->getValue());
  subject.on_decided(decided.finish(), now);
  CHECK(requests.queued() == 0);
  CHECK(subject.collisions() == 0);
}

TEST_CASE_FIXTURE(fixture, "a sent proposal causes reminders with backoff") {
  add(1);
  auto mine = propose();
  CHECK(subject.unsent().size() == 1);
  CHECK(subject.take_reminders(now).empty());
  subject.sent(mine->getSlot(), now);
  for (int due_ms : {300, 900, 2100, 3300}) {
    CHECK(subject.take_reminders(now + std::chrono::milliseconds{due_ms - 1}).empty());
    CHECK(subject.take_reminders(now + std::chrono::milliseconds{due_ms}).size() == 1);
  }
  CHECK(subject.unsent().empty());
}

TEST_CASE_FIXTURE(fixture, "an empty batch is proposed only to advance log time") {
  CHECK_FALSE(propose());
  auto empty = propose(true);
  REQUIRE(empty);
  CHECK(empty->getValue().getRequests().size() == 0);
}

TEST_CASE_FIXTURE(fixture, "after a leader change, proposals are dropped and slot_in restarts at the leader's free slot") {
  add(1);
  propose();
  subject.restart(3);
  CHECK(subject.in_flight() == 0);
  requests.queue_all(true);
  add(1); // The forwarding replica sends the request again.
  CHECK(propose()->getSlot() == 3);
}

TEST_CASE_FIXTURE(fixture, "proposals for slots that an installed snapshot covers are not retransmitted") {
  for (uint64_t cid = 1; cid <= 2; ++cid) {
    add(cid);
    REQUIRE(propose());
    now += proposer::max_wait;
  }
  subject.jump_to(2);
  auto remaining = subject.unsent();
  REQUIRE(remaining.size() == 1);
  CHECK(remaining[0]->getSlot() == 2);
}

} // namespace synod::proposer_test
