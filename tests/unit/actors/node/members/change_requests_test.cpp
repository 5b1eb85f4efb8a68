#include "synod/actors/node/members/change_requests.hpp"

#include "member_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::change_requests_test {

using namespace std::chrono_literals;
using outcome = schema::ChangeState::Outcome;

namespace {

struct fixture : test::member_fixture {
  outcome remove(const char* name) {
    builder<schema::Change> goal;
    goal->setRemoveNode(name);
    auto step = answer_change(*poller.next(*goal, node.now), node);
    poller.on_reply(step.reply);
    proposals += !step.to_send.empty();
    return step.reply->getOutcome();
  }

  change_poller poller;
  int proposals = 0;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a change without a majority is not proposed, and is refused after 5 s") {
  CHECK(remove("c") == outcome::WAITS);
  node.now += 5s;
  CHECK(remove("c") == outcome::REFUSED);
  CHECK(proposals == 0);
}

TEST_CASE_FIXTURE(fixture, "a change that may still be decided is not refused") {
  connect(named("b"));
  remove("c");
  links.set_down(named("b").id, node.now);
  for (int i = 0; i < 3; ++i, node.now += 5s)
    CHECK(remove("c") == outcome::WAITS);
  CHECK(proposals == 1);
}

TEST_CASE_FIXTURE(fixture, "a removal is done only with a fresh read and enough snapshots") {
  decide(without_member(node.latest(), named("c")));
  node.last_read = node.now;
  CHECK(remove("c") == outcome::WAITS);
  for (auto replica : node.latest().replicas())
    members.note_durable(replica, 10);
  node.now += 1s;
  CHECK(remove("c") == outcome::WAITS);
  node.last_read = node.now;
  CHECK(remove("c") == outcome::DONE);
}

TEST_CASE_FIXTURE(fixture, "a change that waits for snapshots names the replicas that do not answer") {
  decide(without_member(node.latest(), named("c")));
  node.last_read = node.now;
  remove("c");
  CHECK(poller.state().getText().endsWith("start or remove the nodes that do not answer: b"));
  connect(named("b"));
  remove("c");
  CHECK(!std::string{poller.state().getText().cStr()}.contains("do not answer"));
}

TEST_CASE_FIXTURE(fixture, "a removal spares a node that has taken the name afterwards") {
  connect(named("b"));
  auto namesake = named("c");
  remove("c");
  decide(without_member(node.latest(), namesake));
  namesake.id = 99;
  decide(with_member(node.latest(), namesake));
  CHECK(remove("c") == outcome::REFUSED);
  CHECK(proposals == 1);
}

TEST_CASE_FIXTURE(fixture, "a node that does not know the version in use refuses to raise it while the releases differ") {
  node.newest = {1, 2};
  for (auto* name : {"b", "c"})
    connect(named(name), {1, 1});
  builder<schema::Change> goal;
  goal->setRaiseVersion();
  auto step = answer_change(*poller.next(*goal, node.now), node);
  CHECK(step.reply->getOutcome() == outcome::REFUSED);
  CHECK(step.reply->getText().endsWith("node c supports only up to version 1 (rules 1)"));
}

TEST_CASE_FIXTURE(fixture, "a version is proposed only after a fresh read") {
  node.newest = {1, 2};
  for (auto* name : {"b", "c"})
    connect(named(name), node.newest);
  builder<schema::Change> goal;
  goal->setRaiseVersion();
  CHECK(answer_change(*poller.next(*goal, node.now), node).to_send.empty());
  node.last_read = node.now;
  CHECK(!answer_change(*poller.next(*goal, node.now), node).to_send.empty());
}

TEST_CASE_FIXTURE(fixture, "raise-version names the replicas whose versions it does not know") {
  node.newest = {1, 1};
  node.engine = 3'040'001;
  connect(named("c"), node.newest);
  links.set_down(named("c").id, node.now);
  builder<schema::Performed> report;
  node.newest.write(*report);
  engine_choice{1, node.engine}.write(*report);
  node.report = report.finish();
  node.last_read = node.now;
  builder<schema::Change> goal;
  goal->setRaiseVersion();
  poller.next(*goal, node.now);
  auto step = answer_change(*poller.next(*goal, node.now += 5s), node);
  CHECK(step.reply->getOutcome() == outcome::DONE);
  CHECK(std::string{step.reply->getText().cStr()}
        == "writes use engine version 3.40.1; version 1 (rules 1) stays in use; node c does not answer");
}

TEST_CASE_FIXTURE(fixture, "a new address must be unused, and without a secret a loopback address") {
  connect(named("b"));
  auto refusal_at = [&](const char* host) {
    auto nodes = node.latest().nodes();
    auto& moved = *std::ranges::find(nodes, "c", &member::name);
    moved.host = host;
    moved.port = named("b").port;
    return refusal_of({node.latest().number() + 1, nodes}, node, node.now).value_or(change_refusal{}).text;
  };
  CHECK(refusal_at("127.0.0.2").empty());
  CHECK(refusal_at("127.0.0.1").ends_with("remove node b first"));
  CHECK(refusal_at("10.0.0.1").starts_with("others can reach"));
  file.node_tls.emplace();
  CHECK(refusal_at("10.0.0.1").empty());
  CHECK(refusal_at("0.0.0.0").starts_with("expected an address"));
}

} // namespace synod::change_requests_test
