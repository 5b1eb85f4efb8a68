#include "synod/actors/node/health/health_probes.hpp"

#include "harness.hpp"
#include "synod/messages/facts.hpp"

#include <doctest/doctest.h>

namespace synod::health_probes_test {

using namespace std::chrono_literals;

namespace {

/// Node 1 of five nodes with all roles.
struct fixture {
  fixture() {
    for (node_id node = 1; node <= 5; ++node)
      for (auto* role : {"acceptor", "replica"})
        subject.on_peer({node, role, any_role.ptr()});
  }

  /// Sends the probes that are due. Returns the number of reads among them.
  size_t probe() {
    size_t reads = 0;
    for (auto& [to, content] : subject.due(now))
      if (content.match_elements<message<schema::Probe>>()) {
        read = content.get_as<message<schema::Probe>>(0)->getNumber();
        ++reads;
      } else {
        round = content.get_as<message<schema::AskHighest>>(0)->getRound();
      }
    return reads;
  }
  void answer(std::initializer_list<node_id> acceptors) {
    for (auto node : acceptors) {
      builder<schema::Highest> highest;
      highest->setAcceptor(node);
      highest->setRound(round);
      subject.on_highest(*highest.finish(), now);
    }
  }
  void answer_read(bool refuses = false) {
    builder<schema::QueryReplies> replies;
    replies->setNumber(read);
    replies->setRefused(refuses);
    subject.on_read(*replies.finish());
  }
  message<schema::Health> health() const { return subject.judge(members, {1, 2, 3, 4, 5}, now); }
  std::string no_reads() const { return health()->getNoReads().cStr(); }

  test::actor_world in;
  test::probe any_role{in};
  configuration members = test::nodes_of({1, 2, 3, 4, 5});
  health_probes subject{
    {"node-1", 1, {}, {client_port{"resp", "gateway", {}}}, {"acceptor", "leader", "replica", "gateway"}}, timing{}, 0ms};
  health_probes::time_point now{1h};
  uint64_t round = 0, read = 0;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a role's reason makes the node unready, but not busy, until that role withdraws it") {
  probe();
  answer({1, 2, 3});
  answer_read();
  subject.on_readiness({"tally", "drained"});
  subject.on_readiness({"other", ""});
  CHECK(why_unready(*health()) == "role tally: drained");
  CHECK(no_reads().empty()); // Healing and quorums still count on the node.
  CHECK_FALSE(health()->getIsBusy());
  subject.on_readiness({"tally", ""});
  CHECK(why_unready(*health()).empty());
}

TEST_CASE_FIXTURE(fixture, "a node is ready only after a majority and its replica have answered") {
  probe();
  answer({1, 2});
  CHECK(no_reads() == "no majority: 2 of 5 acceptors answer");
  answer({3});
  CHECK(no_reads().starts_with("no recent read"));
  SUBCASE("an answer") {
    answer_read();
    CHECK(no_reads().empty());
    CHECK(health()->getNoWrites().startsWith("no leader"));
  }
  SUBCASE("a refusal") {
    answer_read(true);
    CHECK(no_reads().starts_with("no recent read"));
  }
}

TEST_CASE_FIXTURE(fixture, "an answer counts from the time of its probe, so a late one proves nothing") {
  probe();
  now += timing{}.probe_lifetime() - 1ms;
  answer({1, 2, 3});
  answer_read();
  CHECK(no_reads().empty());
  now += 1ms;
  CHECK(no_reads().starts_with("no majority"));
}

TEST_CASE_FIXTURE(fixture, "a node without a replica and a port learns the leader from its peers") {
  health_probes monitor{{"node-6", 6, {}, {}, {"monitor"}}, timing{}, 0ms};
  auto leader_after = [&](node_id node, slot_number slot_out, const char* leader) {
    monitor.on_peer({node, "replica", any_role.ptr()});
    builder<schema::Health> of_peer;
    of_peer->initRound().setNode(node);
    of_peer->setSlotOut(slot_out);
    of_peer->setLagMs(0);
    of_peer->setLeader(leader);
    monitor.on_health_of_peer(of_peer->asReader());
    return std::string{monitor.judge(members, {1, 2}, now)->getLeader().cStr()};
  };
  CHECK(leader_after(1, 10, "old") == "old");
  CHECK(leader_after(2, 11, "new") == "new");
  CHECK(leader_after(1, 12, "") == "new");
  CHECK(leader_after(2, 12, "").empty());
}

TEST_CASE_FIXTURE(fixture, "the front is the slot that more than half of the other serving replicas have reached") {
  auto front_after = [this](node_id node, slot_number slot_out, schema::ReplicaCondition condition = {}, uint32_t lag_ms = 0) {
    builder<schema::Health> of_peer;
    of_peer->initRound().setNode(node);
    of_peer->setSlotOut(slot_out);
    of_peer->setCondition(condition);
    of_peer->setLagMs(lag_ms);
    subject.on_health_of_peer(of_peer->asReader());
    return subject.end_round(members, {1, 2, 3, 4, 5}, now)->getRound().getFront();
  };
  CHECK(front_after(1, 90) == 0);
  CHECK(front_after(2, 50) == 50);
  CHECK(front_after(3, 40) == 40);
  CHECK(front_after(4, 30) == 40);
  CHECK(front_after(5, 20) == 30);
  CHECK(front_after(5, 20, schema::ReplicaCondition::BEHIND) == 40);
  CHECK(front_after(5, 20, schema::ReplicaCondition::CURRENT, unknown_lag_ms) == 40);
  CHECK(front_after(5, 25, schema::ReplicaCondition::CURRENT, 800) == 40); // Node 5 serves, but has not caught up yet.
}

TEST_CASE_FIXTURE(fixture, "late answers make a node busy, and only silent links cut it off") {
  for (int i = 0; i < 50; ++i)
    CHECK(subject.end_round(members, {1, 2, 3}, now += timing::probe_interval)->getIsBusy());
  for (int i = 1; i <= 10; ++i)
    CHECK(subject.end_round(members, {1, 2}, now += 1h)->getIsCutOff() == (i == 10));
  CHECK_FALSE(health()->getIsBusy());
}

TEST_CASE_FIXTURE(fixture, "a node without a replica takes the leader from the most up-to-date replica that has one") {
  subject = {{"node-6", 6, {}, {client_port{"resp", "gateway", {}}}, {"gateway"}}, timing{}, 0ms};
  for (auto [node, below] : {std::pair{1u, 19u}, {2u, 32u}, {3u, 20u}, {4u, 33u}}) {
    subject.on_peer({node, "replica", any_role.ptr()});
    probe();
    answer_read();
    builder<schema::Performed> report;
    report->setNode(node);
    report->setBelow(below);
    report->setHasLeader(node != 4);
    report->setLeader(node);
    subject.on_report(report.finish());
  }
  CHECK(health()->getLastLeader() == 2);
}

TEST_CASE_FIXTURE(fixture, "reads do not pile up at a replica that cannot answer") {
  size_t reads = 0;
  for (auto end = now + 3 * health_probes::retry_pause; now < end; now += timing::probe_interval)
    reads += probe();
  CHECK(reads == 3);
}

TEST_CASE_FIXTURE(fixture, "the answer to a read counts as the latest read, even if a further one was sent meanwhile") {
  probe();
  auto [first, sent] = std::pair{read, now};
  now += health_probes::retry_pause;
  REQUIRE(probe() == 1);
  auto second = std::exchange(read, first);
  answer_read();
  CHECK(subject.last_read() == sent);
  read = second;
  answer_read();
  CHECK(subject.last_read() == now);
}

TEST_CASE_FIXTURE(fixture, "the tolerated failures count neither silent nor stopping nodes, and need a replica too") {
  probe();
  answer({1, 2, 3, 4});
  CHECK(health()->getFailuresTolerated() == 1);
  answer({5});
  CHECK(health()->getFailuresTolerated() == 2);
  subject.on_stopping(5);
  CHECK(health()->getFailuresTolerated() == 1);
  members = {{1}, {1, 2}, {1, 2, 3}};
  CHECK(health()->getFailuresTolerated() == 0);
}

} // namespace synod::health_probes_test
