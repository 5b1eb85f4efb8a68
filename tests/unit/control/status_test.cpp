#include "synod/actors/control/status.hpp"

#include "control/node_reports.hpp"
#include "synod/actors/control/table.hpp"
#include "synod/messages/facts.hpp"

#include <doctest/doctest.h>
#include <nlohmann/json.hpp>

namespace synod::status_test {

using namespace synod::test;

namespace {

role_report leader(leader_state state, slot_number decided_below, lease_state lease = lease_state::OFF) {
  builder<schema::RoleStatus> status;
  status->setRole("leader");
  auto facts = status->initLeader();
  facts.setState(state);
  write(ballot{3, 1, 1}, facts.initBallot());
  facts.setDecidedBelow(decided_below);
  facts.setLease(lease);
  return status.finish();
}

role_report replica(slot_number slot_out) {
  builder<schema::RoleStatus> status;
  status_entries{}.gauge("slot_out", slot_out, "").write("replica", *status);
  auto facts = status->initReplica();
  facts.setSlotOut(slot_out);
  facts.setDurableBelow(100);
  facts.setSnapshotBytes(3 << 19);
  facts.setCommandsPerformed(7);
  facts.setSessions(2);
  return status.finish();
}

} // namespace

TEST_CASE("table columns fit their widest cell, and numbers are right-aligned") {
  ctl::table subject{{{"node", false}, {"slots"}, {"state", false}}};
  CHECK(subject.empty());
  subject.add({"a", "1000000", "active"});
  subject.add({"beta", "7", ""});
  CHECK(subject.text()
        == "node    slots  state\n"
           "a     1000000  active\n"
           "beta        7  -\n");
}

TEST_CASE("bytes, durations and times are formatted in readable units") {
  CHECK(ctl::mib(3 << 19) == "1.5");
  CHECK(ctl::mib(std::nullopt).empty());
  CHECK(ctl::duration_text(59'999) == "59 s");
  CHECK(ctl::duration_text(61'000) == "1 min 1 s");
  CHECK(ctl::duration_text(3'723'000) == "1 h 2 min");
  CHECK(ctl::duration_text(90'000'000) == "1 d 1 h");
  CHECK(ctl::time_text(1'764'200'310'042) == "2025-11-26 23:38:30.042");
}

TEST_CASE("a cluster's status is a table for each role, and a line for each node") {
  auto text = ctl::status_text({reached("a", 1, {leader(leader_state::ACTIVE, 120), replica(120)}, {{"b", "up"}}),
                                reached("b", 2, {leader(leader_state::PASSIVE, 120), replica(110)}, {{"a", "up"}})},
                               256);
  CHECK(text.starts_with("Node a leads: state active, ballot <3,1.1>.\n"));
  CHECK(has(text, "node  address         version     uptime  memory MiB  connected with\n"
                  "a     127.0.0.1:7301  0.1.0    1 h 2 min       150.0  b\n"));
  CHECK(has(text, "replica  slot_out  lag  durable below  snapshots MiB  commands  sessions\n"
                  "a             120    0            100            1.5         7         2\n"
                  "b             110   10            100            1.5         7         2\n"));
  CHECK_FALSE(has(text, "acceptor  "));
  CHECK_FALSE(has(text, "PROBLEM"));
}

TEST_CASE("status shows whether the active leader holds its lease, if leases are on") {
  auto with = [](auto lease) { return ctl::status_text({reached("a", 1, {leader(leader_state::ACTIVE, 1, lease)})}, 256); };
  CHECK(with(lease_state::HELD).starts_with("Node a leads: state active, ballot <3,1.1>, lease held.\n"));
  CHECK(with(lease_state::NOT_HELD).starts_with("Node a leads: state active, ballot <3,1.1>, lease not held.\n"));
  CHECK(with(lease_state::OFF).starts_with("Node a leads: state active, ballot <3,1.1>.\n"));
}

TEST_CASE("a node that has just started may still be connecting") {
  auto problem_count = [](uint64_t uptime_ms) {
    auto a = reached("a", 1, {leader(leader_state::ACTIVE, 1)}, {{"b", "down"}});
    builder<schema::NodeStatus> status;
    status.setRoot(*a.status);
    status.getRoot<schema::NodeStatus>().setUptimeMs(uptime_ms);
    a.status = status.finish();
    return problems_of({a}, 256).size();
  };
  CHECK(problem_count(4999) == 0);
  CHECK(problem_count(5000) == 1);
}

TEST_CASE("status states each problem and what to do") {
  auto a = reached("a", 1, {leader(leader_state::PASSIVE, 1000), replica(1000)}, {{"b", "down"}, {"c", "down"}});
  a.node.roles.push_back("gateway");
  auto text =
    ctl::status_text({a, reached("b", 2, {replica(744)}, {{"a", "no, thanks"}}), not_reached("c", 3, "connection refused")}, 256);
  CHECK(has(text, "PROBLEM: role gateway of node a is not running or does not answer; check the node's log\n"));
  CHECK(has(text, "PROBLEM: node b refuses node a: no, thanks; check the logs of both nodes\n"));
  CHECK(has(text, "PROBLEM: node a is not connected to node b; check the network and firewalls between them\n"));
  CHECK_FALSE(has(text, "connected to node c")); // Node c is reported as unreachable instead.
  CHECK(has(text, "PROBLEM: the replica of node b lags by 256 slots; wait for it to catch up"));
  CHECK(has(text, "PROBLEM: node c at 127.0.0.1:7303 is unreachable: connection refused; check the node's process"));
  CHECK(has(text, "PROBLEM: no reachable leader is active; check that a majority of acceptors is running and connected\n"));
  CHECK(has(text, "c     127.0.0.1:7303  -                -           -  unreachable\n"));
}

TEST_CASE("status adds the problems that a node knows, unless the reports of all nodes show them better") {
  auto b = reached("b", 2, {replica(1)}, {},
                   {{"disk-full", "full"}, {"replica-behind", "lags"}, {"no-leader", "none"}, {"not-connected", "cut"}});
  auto found = problems_of({reached("a", 1, {leader(leader_state::ACTIVE, 1000), replica(1000)}), b}, 256);
  REQUIRE(found.size() == 2);
  CHECK(found[0].text.starts_with("the replica of node b lags by 999 slots"));
  CHECK(found[1].code + " " + found[1].node + " " + found[1].text == "disk-full b full");
  CHECK(problems_of({b}, 256, false).size() == 3);
}

TEST_CASE("status reports unperformed decisions") {
  auto found = problems_of({reached("a", 1, {leader(leader_state::ACTIVE, 356), replica(100)})}, 256);
  REQUIRE(found.size() == 1);
  CHECK(found[0].text == "slots below 356 are decided, but no replica has performed slot 100; check the logs of the replicas");
  CHECK(problems_of({reached("a", 1, {leader(leader_state::ACTIVE, 355), replica(100)})}, 256).empty());
}

TEST_CASE("status lists all entries of a user-defined role") {
  auto text =
    ctl::status_text({reached("a", 1, {role_status("auditor", {{"slots", int64_t{7}}, {"mood", std::string{"fine"}}})})}, 256);
  CHECK(has(text, "auditor of node a: slots 7, mood fine\n"));
}

TEST_CASE("status tolerates missing facts and unknown states") {
  auto bare = [](const char* role) { return role_status(role, status_entries{}); };
  auto strange = leader(leader_state{99}, UINT64_MAX, lease_state{99});
  auto text = ctl::status_text({reached("a", 1, {strange, bare("acceptor"), bare("replica"), bare("gateway")})}, 256);
  CHECK(has(text, "PROBLEM: no reachable leader is active"));
}

TEST_CASE("the JSON status contains roles, connections and problems") {
  auto json = ctl::status_json({reached("a", 1, {replica(120)}, {{"b", "why not"}}), not_reached("c", 3, "it is gone")}, 256);
  CHECK(json[0]["roles"]["replica"]["slot_out"] == 120);
  CHECK(json[0]["connections"]["b"] == false);
  CHECK(json[0]["problems"]
        == nlohmann::json{{{"code", "node-refused"}, {"text", "node a refuses node b: why not; check the logs of both nodes"}}});
  CHECK(json[0]["resident bytes"] == 150 << 20);
  CHECK(json[0]["uptime ms"] == 3'723'000);
  CHECK(json[1]["reached"] == false);
  CHECK(json[1]["problem"] == "it is gone");
  CHECK(json[1]["problems"][0]["code"] == "not-reached");
}

} // namespace synod::status_test
