#include "config_directory.hpp"
#include "harness.hpp"

#include "string_machine.hpp"
#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/node/storage/membership.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

namespace synod::membership_test {

using namespace synod::test;

namespace {

struct fixture {
  fixture() {
    auto known = test::with_strings();
    auto read = read_cluster(test::config_directory / "three-nodes.conf", known);
    REQUIRE(read);
    file = *read;
    subject.begin(file.members(), id("a"));
    REQUIRE(!files->make_directory("/data"));
  }

  node_id id(const std::string& name) const { return file.find(name)->id; }

  /// Returns configurations in which d replaces c.
  configurations later() const {
    auto nodes = file.members().latest().nodes();
    std::erase_if(nodes, [](auto& node) { return node.name == "c"; });
    nodes.push_back({77, "d", "host-d", 7309, {"acceptor", "leader", "replica"}, 1});
    auto all = file.members();
    all.add({1, nodes}, 300);
    return all;
  }

  membership read() {
    membership found;
    REQUIRE(!found.read(*files, "/data", file.id));
    return found;
  }

  simulation::simulated_disk on{1, 0};
  std::unique_ptr<disk> files = on.plug();
  cluster file;
  membership subject;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "the decided and the initial configuration are stored") {
  CHECK_FALSE(subject.learn(file.members()));
  CHECK(subject.learn(later()));
  CHECK_FALSE(subject.learn(later()));
  REQUIRE(!subject.remember(*files, "/data", file.id)());
  auto found = read();
  CHECK(found.all() == later());
  CHECK(found.now(file, id("a")).initial_members() == file.members());
  CHECK_FALSE(found.has_left());
  found.leave();
  REQUIRE(!found.remember(*files, "/data", file.id)());
  CHECK(read().has_left());
}

TEST_CASE_FIXTURE(fixture, "only a file of its own cluster shows that a node has left") {
  file.id = 7;
  REQUIRE(!data_directory("/data", file.name, "a").enter(*files, file, id("a")));
  subject.leave();
  for (uint64_t cluster_id : {0u, 7u, 9u}) {
    REQUIRE(!subject.remember(*files, "/data", cluster_id)());
    CHECK(membership::has_left(*files, "/data") == (cluster_id == 7));
  }
}

TEST_CASE_FIXTURE(fixture, "a node that joined has no initial configuration") {
  membership joined;
  joined.begin(file.members(), 77);
  REQUIRE(!joined.remember(*files, "/data", file.id)());
  CHECK(read().all() == file.members());
  CHECK(read().now(file, id("a")).initial_members().empty());
}

TEST_CASE_FIXTURE(fixture, "peers come from the decided configuration, the local node from the cluster file") {
  subject.learn(later());
  auto now = subject.now(file, id("a"));
  REQUIRE(now.find("d"));
  CHECK(to_string(now.find("d")->address) == "host-d:7309");
  CHECK_FALSE(now.find("c"));
  CHECK(now.find("a")->port("resp"));
  CHECK(now.members() == later());
  CHECK(now.initial_members() == file.members());
  CHECK(subject.now(file, id("c")).find("c")); // A removed node still finds itself.
}

TEST_CASE_FIXTURE(fixture, "differences between the cluster file and the decided configuration are reported") {
  subject.learn(later());
  CHECK(subject.contradiction(file).value().contains("names node 'c', which is not in configuration 1"));
  std::erase_if(file.nodes, [](auto& node) { return node.name == "c"; });
  CHECK(subject.contradiction(file).value().contains("has node 'd', which the cluster file does not name"));
  file.nodes[0].address.port = 1;
  auto moved = subject.address_mismatches(file, 0);
  REQUIRE(moved.size() == 1);
  CHECK(moved[0].starts_with("node a is at 127.0.0.1:1 in this node's settings, and at 127.0.0.1:7301 in configuration 1"));
  CHECK(subject.address_mismatches(file, file.find("a")->id).at(0).ends_with("add the node with its new address"));
}

TEST_CASE_FIXTURE(fixture, "a removed node may leave when enough members have snapshots that cover its slots") {
  CHECK_FALSE(subject.was_removed(id("c")));
  CHECK_FALSE(subject.was_removed(77)); // Never a member.
  subject.learn(later());
  CHECK(subject.was_removed(id("c")));
  CHECK_FALSE(subject.was_removed(id("a")));
  subject.note_durable(id("c"), 1000); // Not a member.
  subject.note_durable(id("a"), 299);
  subject.note_durable(77, 300);
  CHECK_FALSE(subject.may_leave(id("c")));
  subject.note_durable(id("a"), 300);
  CHECK(subject.may_leave(id("c")));
  CHECK_FALSE(subject.may_leave(id("a")));
}

TEST_CASE_FIXTURE(fixture, "a node that has moved trusts only addresses that were decided since") {
  auto all = later();
  auto move = [&](const char* name) {
    auto nodes = all.latest().nodes();
    std::find_if(nodes.begin(), nodes.end(), [&](auto& node) { return node.name == name; })->host = "staging";
    all.add({all.latest().number() + 1, nodes}, all.latest_from() + 300);
  };
  endpoint moved_a{"staging", 7301};
  CHECK(trusts_stored_address(all, id("a"), file.find("a")->address, id("b")));
  CHECK_FALSE(trusts_stored_address(all, id("a"), moved_a, id("b")));
  move("a");
  CHECK_FALSE(trusts_stored_address(all, id("a"), moved_a, id("b")));
  CHECK(trusts_stored_address(all, id("b"), file.find("b")->address, id("a")));
  move("b");
  CHECK(trusts_stored_address(all, id("a"), moved_a, id("b")));
  CHECK_FALSE(trusts_stored_address(all, id("a"), moved_a, 77));
}

TEST_CASE_FIXTURE(fixture, "the file of another cluster is refused, and so is a file without an id") {
  REQUIRE(!subject.remember(*files, "/data", 7)());
  membership found;
  CHECK(found.read(*files, "/data", 9) == caf::sec::invalid_argument);
  CHECK(found.empty());
  CHECK_FALSE(found.read(*files, "/data", 7));
  REQUIRE(!subject.remember(*files, "/data", 0)());
  CHECK(found.read(*files, "/data", 9) == caf::sec::invalid_argument);
}

TEST_CASE_FIXTURE(fixture, "a damaged file is refused") {
  REQUIRE(files->create("/data/configurations"));
  membership found;
  CHECK(found.read(*files, "/data", file.id));
}

TEST_CASE_FIXTURE(fixture, "a cluster file that changes the node's Paxos roles is an error") {
  subject.learn(later());
  CHECK_FALSE(subject.role_mismatch(file, id("a")));
  for (auto& node : file.nodes)
    node.roles = {"replica", "leader", "gateway"};
  CHECK(subject.role_mismatch(file, id("a")).value().contains("has no role acceptor in its settings"));
}

TEST_CASE_FIXTURE(fixture, "a node stays removed after its last configuration has been dropped") {
  subject.learn(later());
  auto all = subject.all();
  for (uint64_t number = 2; number <= configurations::max_size + 2; ++number)
    all.add({number, all.latest().nodes(), {id("c")}}, 300 * number);
  CHECK_FALSE(all.knows(id("c")));
  subject.learn(all);
  CHECK(subject.was_removed(id("c")));
  CHECK_FALSE(subject.was_removed(4711));
}

} // namespace synod::membership_test
