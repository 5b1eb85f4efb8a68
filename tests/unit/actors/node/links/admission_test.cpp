#include "synod/actors/node/links/admission.hpp"

#include "string_machine.hpp"
#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/node/links/hello_exchange.hpp"

#include <doctest/doctest.h>

namespace synod::admission_test {

namespace {

/// The test is node a. The ids are 1, 2 and 3.
struct fixture {
  fixture() {
    health->setVoters({2, 3});
    health->setLeader("b");
  }

  admission::answer empty(const char* name) const { return {admission{{file, name}}.hello()}; }
  admission::answers both_empty() const { return {{"b", empty("b")}, {"c", empty("c")}}; }

  admission::answer running(node_id id, uint64_t cluster_id) {
    auto config = std::make_shared<cluster>(file);
    config->id = cluster_id;
    return {hello_exchange{config, id, known}.describing(*health, false)};
  }

  cluster file = [] {
    auto made = dev_cluster(3, 7101, test::with_strings());
    made.auto_bootstrap = true;
    return made;
  }();
  admission subject{{file, "a", 77}};
  builder<schema::Health> health;
  std::shared_ptr<peer_identities> known = std::make_shared<peer_identities>();
};

} // namespace

TEST_CASE_FIXTURE(fixture, "the bootstrap node needs two rounds with the same ids, and stores the announced addresses") {
  CHECK_FALSE(subject.on_poll(both_empty()));
  file.nodes[1].id = 22;
  file.nodes[1].address.host = "elsewhere";
  CHECK_FALSE(subject.on_poll(both_empty()));
  auto bootstrapped = subject.on_poll(both_empty());
  REQUIRE(bootstrapped);
  CHECK(bootstrapped->id == 77);
  CHECK(bootstrapped->members == file.members());
}

TEST_CASE_FIXTURE(fixture, "without auto-bootstrap, a bootstrap needs the permission on every node") {
  auto permitted = both_empty();
  file.auto_bootstrap = false;
  subject = admission{{file, "a", 77}};
  auto bootstraps = [&](const admission::answers& all) { return subject.on_poll(all) || subject.on_poll(all); };
  CHECK_FALSE(bootstraps(permitted));
  CHECK(subject.reason().ends_with("bootstrap it"));
  subject.permit_bootstrap(true);
  CHECK_FALSE(bootstraps(both_empty()));
  CHECK(bootstraps(permitted));
  file.id = 5; // The node has set its data aside.
  subject = admission{{file, "a", 77}};
  subject.permit_bootstrap(true);
  CHECK_FALSE(bootstraps(permitted));
}

TEST_CASE_FIXTURE(fixture, "different settings and equal ids found nothing, and are reported") {
  std::string expected = "has drawn the id of another node";
  SUBCASE("ids") {
    file.nodes[2].id = 1;
  }
  SUBCASE("settings") {
    file.role_options["replica"].set("window", int64_t{7});
    expected = "WINDOW 7";
  }
  for (int round = 0; round < 3; ++round)
    CHECK_FALSE(subject.on_poll(both_empty()));
  CHECK(subject.reason().contains(expected));
}

TEST_CASE_FIXTURE(fixture, "an empty node does not choose between two clusters") {
  CHECK_FALSE(subject.on_poll({{"b", running(2, 5)}, {"c", running(3, 6)}}));
  CHECK(subject.on_poll({{"b", {}}, {"c", running(3, 6)}}).value().id == 6);
}

TEST_CASE_FIXTURE(fixture, "unusable data is given up only if its own cluster serves without it") {
  uint64_t cluster_id = file.id = 5;
  subject = admission{{file, "a", 77, "a defect"}};
  auto poll = [&] { return subject.on_poll({{"b", running(2, cluster_id)}, {"c", {}}}); };
  CHECK(poll());
  SUBCASE("another cluster") {
    cluster_id = 6;
  }
  SUBCASE("no read") {
    health->setNoReads("lagging");
  }
  SUBCASE("a read under a lease") {
    health->setVoters({2});
  }
  SUBCASE("a second process") {
    health->setVoters({1, 2, 3});
  }
  SUBCASE("a clone at another address") {
    file.nodes[0].address.port = 9;
  }
  SUBCASE("a copy that has voted") {
    known->accept(1, "a", 1);
    known->note_voting_copy(1);
  }
  SUBCASE("a removal without enough snapshots") {
    file.decided = file.members();
    file.decided.add({1, {*file.decided.latest().find(2), *file.decided.latest().find(3)}, {1}}, 300);
  }
  CHECK_FALSE(poll());
}

} // namespace synod::admission_test
