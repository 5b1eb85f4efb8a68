#include "synod/apps/control/status.hpp"

#include "apps/control/node_reports.hpp"
#include "synod/apps/control/table.hpp"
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

TEST_CASE("a cluster's status is a verdict and a line for each node, and a table for each role on request") {
  std::vector reports{reached("a", 1, {leader(leader_state::ACTIVE, 120), replica(120)}, {{"b", "up"}}),
                      reached("b", 2, {leader(leader_state::PASSIVE, 120), replica(110)}, {{"a", "up"}})};
  CHECK(ctl::status_text(reports, 256)
        == "The cluster is healthy, and survives 0 more failures.\n"
           "node  address            uptime  state\n"
           "a     127.0.0.1:7301  1 h 2 min  ready, leads under ballot 3a\n"
           "b     127.0.0.1:7301  1 h 2 min  ready\n");
  auto text = ctl::status_tables(reports);
  CHECK(has(text, "process  version  memory MiB  connected with\n"
                  "a        0.1.0         150.0  b\n"));
  CHECK(has(text, "replica  slot_out  lag  durable below  snapshots MiB  commands  sessions\n"
                  "a             120    0            100            1.5         7         2\n"
                  "b             110   10            100            1.5         7         2\n"));
  CHECK_FALSE(has(text, "acceptor  "));
  CHECK_FALSE(has(text, "PROBLEM"));
}

TEST_CASE("status shows whether the active leader holds its lease, if leases are on") {
  auto with = [](auto lease) { return ctl::status_text({reached("a", 1, {leader(leader_state::ACTIVE, 1, lease)})}, 256); };
  CHECK(with(lease_state::HELD).ends_with("leads under ballot 3a, lease held\n"));
  CHECK(with(lease_state::NOT_HELD).ends_with("leads under ballot 3a, lease not held\n"));
  CHECK(with(lease_state::OFF).ends_with("leads under ballot 3a\n"));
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

TEST_CASE("a cluster that cannot serve always has a problem") {
  auto ready = reached("a", 1, {leader(leader_state::ACTIVE, 1), replica(1)});
  auto unready = ready;
  builder<schema::NodeStatus> status;
  status.setRoot(*ready.status);
  status.getRoot<schema::NodeStatus>().getHealth().setNoReads("starting");
  unready.status = status.finish();
  CHECK(ctl::status_json({unready}, 256)[0]["problems"][0]["code"] == "not-serving");
  CHECK(has(ctl::status_text({unready}, 256), "PROBLEM: no node is ready for clients (node a: starting); "));
  CHECK(status_problems({unready, ready}, 256).empty());
  CHECK(status_problems({unready}, 256, false).empty());
  CHECK_FALSE(has(ctl::status_text({unready, not_reached("b", 2, "connection refused")}, 256), "not-serving"));
}

TEST_CASE("a node that has just started is a problem until it is ready") {
  auto problem_count = [](const char* no_reads) {
    auto ready = reached("a", 1, {leader(leader_state::ACTIVE, 1), replica(1)}), started = ready;
    builder<schema::NodeStatus> status;
    status.setRoot(*ready.status);
    status.getRoot<schema::NodeStatus>().setUptimeMs(100);
    status.getRoot<schema::NodeStatus>().getHealth().setNoReads(no_reads);
    started.status = status.finish();
    return status_problems({ready, started}, 256).size();
  };
  CHECK(problem_count("starting") == 1);
  CHECK(problem_count("") == 0);
}

TEST_CASE("status states each cause and what to do, and omits the consequences") {
  auto a = reached("a", 1, {leader(leader_state::PASSIVE, 1000), replica(1000)}, {{"b", "down"}, {"c", "down"}});
  a.node.roles.push_back("gateway");
  std::vector reports{a, reached("b", 2, {replica(744)}, {{"a", "no, thanks"}}, {{"replica-behind", "lags"}}),
                      not_reached("c", 3, "connection refused")};
  CHECK(
    ctl::status_text(reports, 256)
      .ends_with("unreachable\n\n"
                 "PROBLEM: role gateway of node a is not running or does not answer; check the node's log [role-silent]\n\n"
                 "PROBLEM: node b cannot work with node a: no, thanks [node-refused]\n\n"
                 "PROBLEM: node c at 127.0.0.1:7303 is unreachable: connection refused; check the node's process, its address "
                 "and the network [not-reached]\n"));
  CHECK(problems_of(reports, 256).size() == 6);
}

TEST_CASE("a node that is cut off is one problem") {
  auto found = problems_of(
    {reached("a", 1, {leader(leader_state::ACTIVE, 1000), replica(1000)}, {{"c", "down"}}, {{"truncation-blocked", "x"}}),
     reached("b", 2, {replica(1000)}, {{"c", "down"}}),
     reached("c", 3, {replica(1)}, {{"a", "down"}, {"b", "down"}}, {{"no-majority", "y"}})},
    256);
  std::erase_if(found, std::mem_fn(&cluster_problem::is_consequence));
  REQUIRE(found.size() == 1);
  CHECK(found[0].text.starts_with("node c is not connected to nodes a, b; "));
}

TEST_CASE("status adds the problems that a node knows, unless the reports of all nodes show them better") {
  auto b = reached("b", 2, {replica(1)}, {},
                   {{"disk-full", "full"}, {"replica-behind", "lags"}, {"no-leader", "none"}, {"not-connected", "cut"}});
  auto found = problems_of({reached("a", 1, {leader(leader_state::ACTIVE, 1000), replica(1000)}), b}, 256);
  REQUIRE(found.size() == 2);
  CHECK(found[0].code + " " + found[0].node + " " + found[0].text == "disk-full b full");
  CHECK(found[1].code == "replica-behind");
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
    ctl::status_tables({reached("a", 1, {role_status("auditor", {{"slots", int64_t{7}}, {"mood", std::string{"fine"}}})})});
  CHECK(has(text, "auditor of node a: slots 7, mood fine\n"));
}

TEST_CASE("status tolerates missing facts and unknown states") {
  auto bare = [](const char* role) { return role_status(role, status_entries{}); };
  auto strange = leader(leader_state{99}, UINT64_MAX, lease_state{99});
  std::vector reports{reached("a", 1, {strange, bare("acceptor"), bare("replica"), bare("gateway")})};
  auto text = ctl::status_text(reports, 256) + ctl::status_tables(reports);
  CHECK(has(text, "PROBLEM: no reachable leader is active"));
}

TEST_CASE("the JSON status contains roles, connections and problems") {
  auto json = ctl::status_json({reached("a", 1, {replica(120)}, {{"b", "why not"}}), not_reached("c", 3, "it is gone")}, 256);
  CHECK(json[0]["roles"]["replica"]["slot_out"] == 120);
  CHECK(json[0]["connections"]["b"] == false);
  CHECK(json[0]["problems"] == nlohmann::json{{{"code", "node-refused"}, {"text", "node a cannot work with node b: why not"}}});
  CHECK(json[0]["resident bytes"] == 150 << 20);
  CHECK(json[0]["uptime ms"] == 3'723'000);
  CHECK(json[1]["reached"] == false);
  CHECK(json[1]["problem"] == "it is gone");
  CHECK(json[1]["problems"][0]["code"] == "not-reached");
}

} // namespace synod::status_test
