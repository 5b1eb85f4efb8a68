#include "synod/actors/redis/gateway/master_choice.hpp"

#include <doctest/doctest.h>

namespace synod::master_choice_test {

struct fixture {
  /// Returns the master after another report, or 0.
  node_id report() {
    subject.on_health(health->asReader());
    return subject.master() ? subject.master()->node : 0;
  }

  master_choice subject{2, {"b", 2}};
  builder<schema::Health> health;
};

TEST_CASE_FIXTURE(fixture, "a gateway names a master when its node is ready, and continues while the node is only busy") {
  health->setNoReads("no recent read");
  health->setIsBusy(true);
  CHECK(report() == 0);
  subject.on_health({});
  CHECK_FALSE(subject.take_change()); // The first master replaces none.
  CHECK(report() == 2);
  health->setIsBusy(false);
  CHECK(report() == 0);
  CHECK_FALSE(subject.take_change());
}

TEST_CASE_FIXTURE(fixture, "the master is the node of the leader, or else the candidate with the lowest id") {
  subject.add({1, {"a", 1}});
  subject.add({3, {"c", 3}});
  health->setLastLeader(3);
  CHECK(report() == 3);
  subject.remove(3);
  CHECK(report() == 1);
}

TEST_CASE_FIXTURE(fixture, "a master that works follows the leader after a delay, which grows with each move") {
  health->initRound().initActiveNodes(1).set(0, 1);
  health->getRound().setCountsSilence(true);
  auto rounds_to_move = [&] {
    health->setLastLeader(1);
    report();
    subject.add({1, {"a", 1}}, true);
    CHECK(report() == 1);
    health->setLastLeader(2);
    unsigned rounds = 1;
    while (report() != 2)
      ++rounds;
    return rounds;
  };
  CHECK(rounds_to_move() == master_choice::min_delay_rounds);
  CHECK(rounds_to_move() == master_choice::min_delay_rounds * master_choice::delay_growth * master_choice::delay_growth);
}

TEST_CASE_FIXTURE(fixture, "a master that returns from a cut names its successor, even if a third node leads") {
  health->setLastLeader(2);
  CHECK(report() == 2);
  health->setIsCutOff(true);
  report();
  health->setIsCutOff(false);
  health->setLastLeader(1);
  report();
  subject.add({1, {"a", 1}});
  subject.add({3, {"c", 3}}, true);
  CHECK(report() == 3);
}

TEST_CASE_FIXTURE(fixture, "a silent master is replaced, and the change is reported once") {
  subject.add({1, {"a", 1}});
  health->initRound().setMaxSilentRounds(5);
  for (int i = 0; i < 6; ++i) {
    CHECK_FALSE(subject.take_change());
    report();
  }
  auto change = subject.take_change();
  REQUIRE(change);
  CHECK(change->from.host == "a");
  CHECK(change->to.host == "b");
  CHECK_FALSE(subject.take_change());
}

} // namespace synod::master_choice_test
