#include "synod/messages/configuration.hpp"

#include "synod/messages/message.hpp"

#include <doctest/doctest.h>

namespace synod::configuration_test {

TEST_CASE("a set of nodes is sorted and holds each once") {
  node_set subject{5, 2, 9, 2};
  CHECK(std::vector<node_id>(subject.begin(), subject.end()) == std::vector<node_id>{2, 5, 9});
  CHECK(subject.size() == 3);
  CHECK(subject.contains(5));
  CHECK_FALSE(subject.contains(4));
  CHECK_FALSE(subject.insert(5));
  CHECK(subject.insert(4));
  CHECK(subject == node_set{2, 4, 5, 9});
  subject.clear();
  CHECK(subject.empty());
}

TEST_CASE("a quorum is a majority of the acceptors, and other nodes do not count") {
  configuration three{{1, 2, 3}, {1, 2}, {10, 20, 30}};
  auto subject = three.quorum();
  CHECK(subject.needed() == 2);
  CHECK_FALSE(subject.satisfied_by({}));
  CHECK_FALSE(subject.satisfied_by({20}));
  CHECK_FALSE(subject.satisfied_by({1, 2, 3, 20}));
  CHECK(subject.satisfied_by({10, 30}));
  CHECK(subject.satisfied_by({10, 20, 30}));
  CHECK(configuration{node_set{}, node_set{}, node_set{1, 2, 3, 4}}.quorum().needed() == 3);
  CHECK(configuration{node_set{}, node_set{}, node_set{7}}.quorum().needed() == 1);
}

TEST_CASE("a configuration without acceptors has no quorum") {
  CHECK_FALSE(configuration{}.quorum().satisfied_by({1, 2, 3}));
}

TEST_CASE("a single configuration applies to all slots") {
  configurations subject{configuration{node_set{1, 2}, node_set{3}, node_set{4, 5, 6}}};
  for (slot_number slot : {1u, 1000u}) {
    CHECK(subject.for_slot(slot).replicas() == node_set{1, 2});
    CHECK(subject.for_slot(slot).leaders() == node_set{3});
    CHECK(subject.for_slot(slot).acceptors() == node_set{4, 5, 6});
    CHECK(subject.quorum(slot).satisfied_by({4, 6}));
  }
}

TEST_CASE("a configuration applies from its first slot until the next configuration starts") {
  configurations subject{configuration{node_set{}, node_set{}, node_set{1, 2, 3}}};
  subject.add(configuration{node_set{}, node_set{}, node_set{2, 3, 4}, 1}, 10);
  subject.add(configuration{node_set{}, node_set{}, node_set{4, 5, 6}, 2}, 20);
  CHECK(subject.for_slot(1).number() == 0);
  CHECK(subject.for_slot(9).number() == 0);
  CHECK(subject.for_slot(10).number() == 1);
  CHECK(subject.for_slot(19).number() == 1);
  CHECK(subject.for_slot(20).number() == 2);
  CHECK(subject.for_slot(1000).number() == 2);
  CHECK(subject.latest_from() == 20);
  CHECK(subject.acceptors(1, 10) == node_set{1, 2, 3});
  CHECK(subject.acceptors(9, 11) == node_set{1, 2, 3, 4});
  CHECK(subject.acceptors(15, configurations::no_end) == node_set{2, 3, 4, 5, 6});
}

TEST_CASE("a range of slots needs promises from a quorum of each of its configurations") {
  configurations subject{configuration{node_set{}, node_set{}, node_set{1, 2, 3}}};
  subject.add(configuration{node_set{}, node_set{}, node_set{4, 5, 6}, 1}, 10);
  CHECK(subject.promised(1, 10, {1, 2}));
  CHECK_FALSE(subject.promised(1, 11, {1, 2}));
  CHECK_FALSE(subject.promised(9, configurations::no_end, {1, 2, 4}));
  CHECK(subject.promised(9, configurations::no_end, {1, 2, 4, 6}));
  CHECK_FALSE(subject.promised(9, configurations::no_end, {4, 5, 6}));
  CHECK(subject.promised(10, configurations::no_end, {4, 5}));
}

TEST_CASE("old configurations are dropped, and their slots have no quorum") {
  configurations subject{configuration{node_set{}, node_set{}, node_set{1}}};
  for (uint64_t number = 1; number <= configurations::max_size; ++number)
    subject.add(configuration{node_set{}, node_set{}, node_set{1}, number}, 100 * number);
  CHECK(subject.first_slot() == 100);
  CHECK_FALSE(subject.promised(99, configurations::no_end, {1}));
  CHECK(subject.promised(100, configurations::no_end, {1}));
  CHECK_FALSE(configurations{}.promised(1, 2, {1}));
}

TEST_CASE("configurations are decoded only if their numbers are consecutive and their slots ascend") {
  configurations subject{configuration{4, {{1, "a", "h", 7, {"acceptor", "leader", "replica"}, 2}}}, 50};
  subject.add(configuration{5, {{1, "a", "h", 7, {"acceptor", "leader", "replica"}, 2}, {2, "b", "i", 8, {"acceptor"}, 5}}}, 90);
  builder<schema::Configurations> built;
  write(subject, *built);
  CHECK(configurations_of(*built) == subject);
  built->getList()[1].getConfiguration().setNumber(7);
  CHECK(configurations_of(*built).empty());
  built->getList()[1].getConfiguration().setNumber(5);
  built->getList()[1].setFirstSlot(50);
  CHECK(configurations_of(*built).empty());
}

TEST_CASE("an invalid next configuration is refused with the reason") {
  std::vector<member> nodes{{1, "a", "h", 7, {"acceptor", "leader", "replica"}, 0}};
  configuration now{3, nodes};
  CHECK_FALSE(check_successor({4, nodes}, now));
  CHECK(check_successor({3, nodes}, now).value().contains("followed by number 4, not 3"));
  auto with = [&](member node) {
    auto all = nodes;
    all.push_back(std::move(node));
    return check_successor({4, all}, now).value_or("");
  };
  CHECK(with({2, "b", "h", 8, {"gateway"}, 4}).empty());
  CHECK(with({2, "a", "h", 8, {"gateway"}, 4}).contains("named twice"));
  CHECK(with({1, "b", "h", 8, {"gateway"}, 4}).contains("id of another one"));
  CHECK(with({2, "", "h", 8, {"gateway"}, 4}).contains("no name"));
  CHECK(with({2, "b", "h", 0, {"gateway"}, 4}).contains("no name"));
  nodes[0].roles = {"leader", "replica"};
  CHECK(check_successor({4, nodes}, now).value().contains("must be left"));
}

TEST_CASE("a set of acceptors intersects every quorum if the other acceptors are too few") {
  configuration five{{0, 1}, {0}, {0, 1, 2, 3, 4}};
  CHECK_FALSE(five.quorum().needs_one_of({0, 1}));
  CHECK(five.quorum().needs_one_of({0, 1, 2}));
  CHECK_FALSE(five.quorum().needs_one_of({0, 1, 7, 8}));
}

TEST_CASE("a set of acceptors blocks elections only if it intersects the promise quorums of every configuration") {
  configurations members{{{0, 1}, {0}, {0, 1, 2}}};
  members.add({{0, 1}, {0}, {0, 1, 2, 3, 4}, 1}, 10);
  CHECK_FALSE(members.promises_need_one_of({0, 3, 4}, 9));
  CHECK(members.promises_need_one_of({0, 3, 4}, 10));
  CHECK(members.promises_need_one_of({0, 1, 2}, 1));
  CHECK_FALSE(members.promises_need_one_of({0, 1, 2}, 0)); // The slot precedes all known configurations.
}

} // namespace synod::configuration_test
