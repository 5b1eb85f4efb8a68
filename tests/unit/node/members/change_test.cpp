#include "synod/actors/node/members/change.hpp"

#include "harness.hpp"

#include <doctest/doctest.h>

namespace synod::change_test {

using namespace synod::test;

namespace {

struct fixture {
  changed_configuration ask(void (*what)(schema::Change::Builder)) {
    builder<schema::Change> request;
    what(*request);
    auto built = request.finish();
    return change(now, *built,
                  [this](const std::string& name) { return std::vector<member>(joiner.name == name ? joiners : 0, joiner); });
  }

  size_t joiners = 1;
  configuration now = nodes_of({0, 1, 2}, 4);
  member joiner{9, "new", "host", 7309, {"acceptor", "leader", "replica"}, 0};
};

bool has(const std::optional<std::string>& text, const std::string& part) {
  return text && text->find(part) != std::string::npos;
}

} // namespace

TEST_CASE_FIXTURE(fixture, "a joined node is added with the address from its hello") {
  auto made = ask([](schema::Change::Builder change) { change.setAddNode("new"); });
  REQUIRE_FALSE(made.refusal);
  CHECK(made.next.number() == 5);
  CHECK(made.next.nodes().size() == 4);
  REQUIRE(made.next.find(9));
  CHECK(made.next.find(9)->host == "host");
  CHECK(made.next.find(9)->since == 5);
  CHECK(made.next.acceptors() == node_set{0, 1, 2, 9});
}

TEST_CASE_FIXTURE(fixture, "an invalid change is refused with the reason") {
  CHECK(has(ask([](schema::Change::Builder change) { change.setAddNode("other"); }).refusal, "node 'other' has not joined"));
  CHECK(has(ask([](schema::Change::Builder change) { change.setAddNode("node-1"); }).refusal, "is already a member"));
  CHECK(has(ask([](schema::Change::Builder change) { change.setRemoveNode("new"); }).refusal,
            "unknown node 'new'; members are: node-0, node-1, node-2"));
  CHECK(has(ask([](schema::Change::Builder change) { change.setMoveLeader(); }).refusal, "not a configuration change"));
  joiners = 2;
  CHECK(has(ask([](schema::Change::Builder change) { change.setAddNode("new"); }).refusal, "2 nodes named 'new' have joined"));
  joiners = 1;
  joiner.id = 2;
  CHECK(has(ask([](schema::Change::Builder change) { change.setAddNode("new"); }).refusal, "has id 2, like node 'node-2'"));
}

TEST_CASE_FIXTURE(fixture, "a node replaces another node in one configuration") {
  auto made = ask([](schema::Change::Builder change) {
    change.initReplaceNode().setNode("node-1");
    change.getReplaceNode().setBy("new");
  });
  REQUIRE_FALSE(made.refusal);
  CHECK(made.next.acceptors() == node_set{0, 2, 9});
  CHECK(made.next.removed() == node_set{1});
  now = made.next;
  joiner.id = 1;
  joiner.name = "again";
  joiner.port = 7310;
  CHECK(has(ask([](schema::Change::Builder change) { change.setAddNode("again"); }).refusal, "of a node that was removed"));
}

TEST_CASE_FIXTURE(fixture, "a node's address can change to a valid, unused address") {
  auto to = [](schema::Change::Builder change) {
    auto moved = change.initSetAddress();
    moved.setNode("node-1");
    moved.setHost("elsewhere");
    moved.setPort(7);
  };
  auto made = ask(to);
  REQUIRE_FALSE(made.refusal);
  CHECK(made.next.find(1)->host == "elsewhere");
  now = made.next;
  CHECK(has(ask(to).refusal, "is already at elsewhere:7"));
  CHECK(has(ask([](schema::Change::Builder change) {
              auto moved = change.initSetAddress();
              moved.setNode("node-2");
              moved.setHost("elsewhere");
              moved.setPort(7);
            }).refusal,
            "node 'node-1' is at elsewhere:7"));
  CHECK(has(ask([](schema::Change::Builder change) {
              auto moved = change.initSetAddress();
              moved.setNode("node-2");
              moved.setHost("0.0.0.0");
              moved.setPort(7);
            }).refusal,
            "expected an address"));
  CHECK(
    has(ask([](schema::Change::Builder change) { change.initSetAddress().setNode("node-1"); }).refusal, "expected an address"));
}

TEST_CASE_FIXTURE(fixture, "a decided change is recognized although the earlier configuration has other addresses") {
  auto request = [](const char* name) {
    builder<schema::Change> built;
    built->setRemoveNode(name);
    return built.finish();
  };
  auto own_view = now.nodes();
  own_view[0].host = "as-seen-from-here";
  configurations members{configuration{4, own_view}};
  members.add(change(now, *request("node-1"), {}).next, 300);
  CHECK(as_decided(members, *request("node-1"), 5));
  CHECK_FALSE(as_decided(members, *request("node-2"), 5));
}

TEST_CASE("the last acceptor cannot be removed") {
  configuration one{0, {{1, "a", "h", 1, {"acceptor"}, 0}, {2, "b", "h", 2, {"leader", "replica"}, 0}}};
  builder<schema::Change> request;
  request->setRemoveNode("a");
  auto built = request.finish();
  CHECK(has(change(one, *built, [](auto&) { return std::vector<member>{}; }).refusal,
            "a replica, a leader and an acceptor must be left"));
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
