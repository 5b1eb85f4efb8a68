#include "synod/apps/control/explain.hpp"

#include "apps/control/node_reports.hpp"
#include "synod/actors/role/descriptions/slot_description.hpp"

#include <doctest/doctest.h>
#include <nlohmann/json.hpp>

namespace synod::explain_test {

using namespace synod::test;

namespace {

constexpr int64_t noon = 1'764'158'400'000; // 2025-11-26 12:00:00

constexpr ballot deciding{3, 1, 1};

void set_pvalue(schema::SlotFacts::Builder to, ballot under) {
  write(under, to.initBallot());
  to.setProposer(2);
  to.getValue().setRequests(1);
  to.getValue().setBytes(200);
}

role_report acceptor(ballot under, const char* commands = "SET 2") {
  builder<schema::SlotFacts> facts;
  set_pvalue(*facts, under);
  facts->getValue().setCommands(commands);
  facts->getAcceptor().setVote(schema::SlotFacts::Vote::DURABLE);
  write(under, facts->getAcceptor().initLastBallot());
  facts->getAcceptor().setAcceptedAt(noon + 1);
  facts->getAcceptor().setDurableAt(noon + 3);
  return slot_status("acceptor", *facts);
}

role_report restarted_acceptor(schema::SlotFacts::Vote vote, slot_number first_kept) {
  builder<schema::SlotFacts> facts;
  facts->getAcceptor().setVote(vote);
  facts->getAcceptor().setFirstKept(first_kept);
  if (vote == schema::SlotFacts::Vote::DURABLE)
    write(deciding, facts->initBallot());
  return slot_status("acceptor", *facts);
}

role_report replica() {
  builder<schema::SlotFacts> facts;
  set_pvalue(*facts, deciding);
  facts->getReplica().setReceivedAt(noon + 4);
  facts->getReplica().setPerformedAt(noon + 5);
  facts->getReplica().setSlotOut(50);
  return slot_status("replica", *facts);
}

role_report replica_without_times(slot_number slot_out) {
  builder<schema::SlotFacts> facts;
  facts->getReplica().setSlotOut(slot_out);
  return slot_status("replica", *facts);
}

role_report leader() {
  builder<schema::SlotFacts> facts;
  write(deciding, facts->initBallot());
  facts->setProposer(2);
  facts->getLeader().setProposedAt(noon);
  facts->getLeader().setDecidedAt(noon + 3);
  return slot_status("leader", *facts);
}

} // namespace

TEST_CASE("explain lists the events of a slot in chronological order") {
  auto text = ctl::explain_text(
    42, {reached("a", 1, {acceptor(deciding), leader(), replica()}), reached("b", 2, {acceptor(deciding), replica()})});
  CHECK(text.starts_with("Slot 42: chosen under ballot 3a, proposed by node b.\n1 request, 200 bytes: SET 2\n"));
  CHECK(has(text, "2025-11-26 12:00:00.000            a     leader    starts a commander under 3a, for the proposal of b\n"
                  "2025-11-26 12:00:00.001            a     acceptor  accepts under 3a\n"));
  CHECK(text.find("decided: a quorum has accepted") < text.find("receives the decision"));
  CHECK(text.find("receives the decision") < text.find("performs the commands"));
  CHECK_FALSE(has(text, "not"));
  CHECK(text.ends_with("performs the commands\n")); // No remarks about missing information follow.
}

TEST_CASE("explain shows the value of the ballot that decided the slot") {
  auto x =
    ctl::explain_json(42, {reached("a", 1, {acceptor({2, 1, 1}, "DEL")}), reached("b", 2, {replica(), acceptor(deciding)})});
  CHECK(x["chosen"]["ballot"] == "<3,1.1>");
  CHECK(x["chosen"]["commands"] == "SET 2");
  CHECK(x["chosen"]["proposer"] == "b");
  CHECK(x["nodes"][0]["roles"]["acceptor"]["commands"] == "DEL");
}

TEST_CASE("explain gives the reason for missing information") {
  auto truncated = restarted_acceptor(schema::SlotFacts::Vote::TRUNCATED, 900);
  auto from_log = restarted_acceptor(schema::SlotFacts::Vote::DURABLE, 1);
  auto by_snapshot = replica_without_times(1000);
  auto text = ctl::explain_text(42, {reached("a", 1, {truncated, by_snapshot}),
                                     reached("b", 2, {from_log, replica_without_times(42)}), not_reached("c", 3, "it is gone")});
  CHECK(text.starts_with("Slot 42: no queried node has a record of a decision.\n"));
  CHECK(has(text, "The acceptor of node a has truncated the slot (its first kept slot is 900)"));
  CHECK(
    has(text, "The replica of node a has performed the slot or loaded a later snapshot; it keeps times only for the last 4096 "));
  CHECK(has(text, "The acceptor of node b has a vote under 3a in its log"));
  CHECK(has(text, "The replica of node b has not performed the slot: its slot_out is 42.\n"));
  CHECK(has(text, "Node c at 127.0.0.1:7303 is unreachable: it is gone.\n"));
  CHECK(has(text, "No leader has a record of the slot"));
  auto json = ctl::explain_json(42, {reached("a", 1, {truncated, by_snapshot})});
  CHECK(json["chosen"].is_null());
  CHECK(json["not known"].size() == 3);
}

TEST_CASE("explain reports that the commands of a truncated slot are unknown") {
  auto truncated = restarted_acceptor(schema::SlotFacts::Vote::TRUNCATED, 900);
  auto text = ctl::explain_text(42, {reached("a", 1, {truncated, leader(), replica()})});
  CHECK(text.starts_with("Slot 42: chosen under ballot 3a, proposed by node id 2.\n1 request, 200 bytes\n"));
  CHECK(has(text, "The commands are unknown, because no acceptor reported the decided value.\n"));
}

} // namespace synod::explain_test
