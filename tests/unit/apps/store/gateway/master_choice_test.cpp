#include "synod/apps/store/gateway/master_choice.hpp"

#include <doctest/doctest.h>

namespace synod::master_choice_test {

/// The subject is the gateway of node 2. Node 3 leads.
struct fixture {
  fixture() {
    health->setLastLeader(3);
    health->initRound().setCountsSilence(true);
    health->getRound().setMaxSilentRounds(10);
    set_active({1, 2, 3});
  }

  static master_choice::candidate candidate_of(node_id node) { return {node, {std::to_string(node), 1}}; }
  static master_choice::appointment appointing(node_id node, uint64_t term = 1) { return {term, candidate_of(node)}; }

  void set_active(std::initializer_list<node_id> nodes) {
    health->getRound().setActiveNodes(kj::arrayPtr(nodes.begin(), nodes.size()));
  }
  node_id master() const { return subject.master() ? subject.master()->node : 0; }
  /// Returns the master after these rounds, or 0.
  node_id pass(unsigned rounds = 1) {
    for (; rounds > 0; --rounds)
      subject.on_health(health->asReader());
    return master();
  }
  /// Returns the master after the replica has reported these owners of sessions, or 0.
  node_id own(std::initializer_list<node_id> nodes) {
    builder<schema::SessionOwners> owners;
    owners->setNodes(kj::arrayPtr(nodes.begin(), nodes.size()));
    owners->setSlotOut(50);
    subject.on_session_owners(owners->asReader());
    return master();
  }
  message<schema::Alive> requests() const {
    builder<schema::Alive> alive;
    subject.write(*alive);
    return alive.finish();
  }

  master_choice subject{2, {"2", 1}};
  builder<schema::Health> health;
};

TEST_CASE_FIXTURE(fixture, "a gateway names a master when its node is ready, and continues while the node is only busy") {
  subject.on_report(1, {candidate_of(1), appointing(1), true});
  health->setNoReads("no recent read");
  health->setIsBusy(true);
  CHECK(pass() == 0);
  subject.on_health({});
  CHECK_FALSE(subject.take_change()); // The first master replaces none.
  CHECK(pass() == 1);
  health->setIsBusy(false);
  CHECK(pass() == 0);
  CHECK_FALSE(subject.take_change());
}

TEST_CASE_FIXTURE(fixture, "the first master is appointed when each owner of a session has reported") {
  CHECK(pass() == 0);
  CHECK(subject.expects_master());
  CHECK(own({0, 1, 2, 3}) == 0);
  subject.on_report(1, {candidate_of(1)});
  CHECK(master() == 0);
  SUBCASE("the leader's node is preferred") {
    subject.on_report(3, {candidate_of(3)});
    CHECK(master() == 3);
  }
  SUBCASE("the lowest id follows if that node stays unready") {
    subject.on_report(3, {});
    CHECK(master() == 0);
    CHECK(pass(master_choice::grace_rounds) == 1);
  }
  SUBCASE("clients do not wait for long") {
    CHECK(pass(master_choice::grace_rounds) == 0);
    CHECK_FALSE(subject.expects_master());
    CHECK(pass(10) == 1);
  }
}

/// Node 1 is the master.
struct serving_fixture : fixture {
  serving_fixture() {
    for (node_id other : {1, 3})
      subject.on_report(other, {candidate_of(other), appointing(1), true});
    REQUIRE(pass() == 1);
    subject.take_change();
  }
  void let_third_distrust() { subject.on_report(3, {candidate_of(3), appointing(1), false}); }
};

TEST_CASE_FIXTURE(serving_fixture, "a silent master stays until its session is closed, and the change is reported once") {
  set_active({2, 3});
  let_third_distrust();
  CHECK(pass(master_choice::max_trusted_silence) == 1);
  CHECK(requests()->getWantsOwners());
  CHECK(own({1, 2, 3}) == 1);
  health->setNoWrites("no leader");
  CHECK(pass(100) == 1);
  CHECK(requests()->getEvicted() == 0);
  CHECK(own({0, 2, 3}) == 1); // The master may have opened another session.
  CHECK_FALSE(subject.take_change());
  CHECK(own({2, 3}) == 3);
  auto change = subject.take_change();
  REQUIRE(change);
  CHECK(change->from.host == "1");
  CHECK(change->to.host == "3");
  CHECK_FALSE(subject.take_change());
  CHECK_FALSE(requests()->getWantsOwners());
}

TEST_CASE_FIXTURE(serving_fixture, "a master whose connection closes is evicted when no other gateway trusts it") {
  subject.on_disconnect(1);
  CHECK(requests()->getEvicted() == 0);
  CHECK(own({2, 3}) == 1);
  let_third_distrust();
  CHECK(requests()->getEvicted() == 1);
  CHECK(subject.expects_master());
  health->getRound().setCountsSilence(false); // All links of this node may have closed.
  pass();
  CHECK(requests()->getEvicted() == 0);
}

TEST_CASE_FIXTURE(serving_fixture,
                  "without a third gateway, a closed connection evicts only a master that then loses its leadership") {
  subject.on_disconnect(3);
  auto has_led = false;
  SUBCASE("another node leads") {}
  SUBCASE("the master leads") {
    health->setLastLeader(1);
    pass();
    has_led = true;
  }
  subject.on_disconnect(1);
  CHECK(requests()->getEvicted() == 0);
  health->setLastLeader(2);
  pass();
  CHECK(requests()->getEvicted() == (has_led ? 1 : 0));
}

TEST_CASE_FIXTURE(serving_fixture, "a master that cannot serve gets no new clients, and is evicted after a grace period") {
  subject.on_report(1, {.latest = appointing(1)});
  let_third_distrust();
  pass(master_choice::grace_rounds - 1);
  CHECK(requests()->getEvicted() == 0);
  CHECK(pass() == 0);
  CHECK(subject.expects_master());
  CHECK(requests()->getEvicted() == 1);
  CHECK_FALSE(subject.take_change());
  CHECK(own({2, 3}) == 3);
  CHECK(subject.take_change());
}

TEST_CASE_FIXTURE(serving_fixture, "a master is replaced after twice the silence only if full disks keep its session open") {
  subject.on_disconnect(1);
  let_third_distrust();
  SUBCASE("no replica reports the sessions") {
    CHECK(pass(30) == 1);
  }
  SUBCASE("the disks are full") {
    health->setHasMajority(true);
    health->setAcceptQuorum(2);
    health->initVoters(1);
    own({1, 2, 3});
    CHECK(pass(20) == 1);
    CHECK(pass() == 3);
  }
}

TEST_CASE_FIXTURE(serving_fixture, "a higher term wins, and between equal terms the lower id") {
  subject.on_report(3, {candidate_of(3), appointing(3), true});
  CHECK(master() == 1);
  subject.on_report(3, {candidate_of(3), appointing(3, 2), true});
  CHECK(master() == 3);
  subject.on_report(1, {candidate_of(1), appointing(1, 2), true});
  CHECK(master() == 1);
}

TEST_CASE_FIXTURE(fixture, "a first master that another gateway has confirmed stays when a rival appears") {
  subject.on_report(3, {candidate_of(3), appointing(2), true});
  subject.on_report(1, {candidate_of(1), appointing(1), true});
  CHECK(pass() == 2);
}

TEST_CASE_FIXTURE(serving_fixture, "a link that has closed earlier does not evict a master that falls silent") {
  subject.on_disconnect(1);
  pass(master_choice::grace_rounds + 1);
  let_third_distrust();
  CHECK(requests()->getEvicted() == 0);
}

TEST_CASE_FIXTURE(serving_fixture, "a gateway announces no change that has happened while it was unready") {
  health->setNoReads("no majority");
  pass();
  subject.take_change();
  subject.on_report(3, {candidate_of(3), appointing(3, 2), true});
  health->setNoReads("");
  CHECK(pass() == 3);
  CHECK_FALSE(subject.take_change());
}

TEST_CASE_FIXTURE(serving_fixture, "an unready master stays while it serves, and does not announce its own replacement") {
  subject.on_report(3, {candidate_of(3), appointing(2, 2), true});
  subject.take_change();
  SUBCASE("its replica is loading") {
    health->setNoReads("loading");
    subject.on_health(health->asReader(), true);
    CHECK(master() == 2);
    CHECK(pass() == 0);
  }
  SUBCASE("a role keeps clients away") {
    health->setUnreadyReason("role x");
    subject.on_health(health->asReader(), true);
    CHECK(master() == 0);
  }
  SUBCASE("it stops") {
    health->setNoReads("stopping");
    health->setIsStopping(true);
    CHECK(pass() == 2);
    subject.hand_over();
    builder<schema::GatewayFacts> facts;
    subject.write(*facts);
    CHECK(facts->getAppointment().getNode() == 3);
  }
  SUBCASE("another gateway has replaced it") {
    subject.on_report(3, {candidate_of(3), appointing(3, 3), true});
  }
  CHECK_FALSE(subject.take_change());
}

} // namespace synod::master_choice_test
