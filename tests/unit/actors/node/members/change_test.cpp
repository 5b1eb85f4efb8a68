#include "synod/actors/node/members/change.hpp"

#include "harness.hpp"

#include <doctest/doctest.h>

namespace synod::change_test {

using namespace synod::test;

namespace {

const std::vector<std::string> all_roles{"acceptor", "leader", "replica"};
const configuration three{4, {{1, "a", "h", 1, all_roles}, {2, "b", "h", 2, all_roles}, {3, "c", "h", 3, all_roles}}, {7}};

std::string plan_for(const std::vector<member>& wanted) {
  std::string text;
  for (auto& step : plan_changes(three, wanted))
    text += step.text + ";";
  return text;
}

bool has(const std::optional<std::string>& text, const std::string& part) {
  return text && text->contains(part);
}

} // namespace

TEST_CASE("a plan moves, then replaces, then adds") {
  CHECK(plan_for({{9, "d", "h", 4, all_roles}, {8, "c", "h", 3, {"acceptor"}}, {2, "b", "far", 2, all_roles}})
        == "move node b to far:2;replace node c with the new node at h:3;add node d at h:4;");
}

TEST_CASE("members can swap their addresses") {
  CHECK(plan_for({{1, "a", "h", 2, all_roles}, {2, "b", "h", 1, all_roles}}) == "move node a to h:2;move node b to h:1;");
}

TEST_CASE("a member that is down, unlisted, or has a new gateway needs no change") {
  CHECK(plan_for({{0, "a", "h", 1, all_roles}, {2, "b", "h", 2, {"gateway", "replica", "leader", "acceptor"}}}).empty());
}

TEST_CASE("a node that cannot become a member stops a plan before it adds any node") {
  auto with = [](const member& node) { return plan_for({{9, "d", "h", 4, all_roles}, node}); };
  CHECK(with({0, "e", "h", 5, all_roles}).starts_with("node e does not answer at h:5"));
  CHECK(with({0, "a", "far", 1, all_roles}).starts_with("node a does not answer at far:1"));
  CHECK(with({7, "e", "h", 5, all_roles}).starts_with("node e at h:5 was removed"));
  CHECK(with({1, "a", "h", 1, {"acceptor"}}).starts_with("node a has other roles"));
}

TEST_CASE("a node replaces the member of its name in one configuration") {
  auto replaced = with_member(three, {9, "b", "h", 2, all_roles});
  CHECK_FALSE(check_successor(replaced, three));
  CHECK(replaced.acceptors() == node_set{1, 3, 9});
  CHECK(replaced.removed() == std::vector<node_id>{7, 2});
  CHECK(*replaced.find(9) == member{9, "b", "h", 2, all_roles, 5});
  CHECK(has(check_successor(with_member(replaced, {2, "again", "h", 8, all_roles}), replaced), "of a node that was removed"));
}

TEST_CASE("replacements continue beyond max_removed, and drop the oldest ids") {
  auto current = three;
  for (node_id id = 5000; id > 5000 - configuration::max_removed - 2; --id) {
    auto next = with_member(current, {id, "c", "h", 3, all_roles});
    REQUIRE_FALSE(check_successor(next, current));
    current = next;
  }
  builder<schema::Configuration> stored;
  write(current, *stored);
  CHECK(configuration_of(*stored).removed().front() == 4999);
}

TEST_CASE("the last acceptor cannot be removed") {
  configuration one{0, {{1, "a", "h", 1, {"acceptor"}, 0}, {2, "b", "h", 2, {"leader", "replica"}, 0}}};
  CHECK(has(check_successor(without_member(one, *one.find(1)), one), "a replica, a leader and an acceptor must be left"));
}

TEST_CASE("missing_quorum names the role of which too few are reachable") {
  auto next = nodes_of({1, 2, 3});
  CHECK_FALSE(missing_quorum(next, {1, 3, 7}));
  CHECK(has(missing_quorum(next, {1, 7}), "1 of 3 acceptors are reachable, but 2 are needed"));
  configuration apart{0, {{1, "a", "h", 1, {"acceptor"}, 0}, {2, "b", "h", 2, {"leader"}, 0}, {3, "c", "h", 3, {"replica"}, 0}}};
  CHECK(has(missing_quorum(apart, {1, 3}), "no leader is reachable"));
  CHECK(has(missing_quorum(apart, {1, 2}), "no replica is reachable"));
}

} // namespace synod::change_test
