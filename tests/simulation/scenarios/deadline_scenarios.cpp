// Scenarios about the deadlines of a typed state.
#include "simulation/scenarios/scenarios.hpp"
#include "simulation/session_table.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

namespace deadline_stories {

using namespace std::chrono_literals;
using node = scripted_cluster::node;

constexpr node all_nodes[] = {0, 1, 2};

slot_number slot_out_of(scripted_cluster& cluster, node at) {
  return cluster.host(at).inspect().find<replica>()->performed().state().slot_out;
}

/// The session has 4 s left. Then it must end without a further command.
void expect_rest_of_session(scripted_cluster& cluster, node at) {
  for (int tries = 0; cluster.reply_to(cluster.send(at, "set key value")) != "OK"; cluster.wait(100ms))
    cluster.check(++tries < 100, "the cluster serves again");
  cluster.wait(1s);
  cluster.expect(at, "count", "1");
  cluster.wait(4s);
  cluster.expect(at, "count", "0");
}

void sessions_end_on_time(scripted_cluster& cluster) {
  auto at = cluster.nodes().passive;
  cluster.wait(20s); // Without a deadline, a quiet time is no outage.
  cluster.expect(at, "keep short 3000", "OK");
  cluster.expect(at, "keep long 9000", "OK");
  cluster.wait(2900ms);
  cluster.expect(at, "count", "2");
  cluster.wait(200ms);
  cluster.expect(at, "count", "1");
  cluster.wait(6s);
  cluster.expect(at, "count", "0");
  cluster.expect(at, "granted", "0");
  auto slot = slot_out_of(cluster, at);
  cluster.wait(10s);
  cluster.check(slot_out_of(cluster, at) <= slot + 3, "a state without a deadline needs no batches");
}

void many_sessions_end_together(scripted_cluster& cluster) {
  auto at = cluster.nodes().leader;
  std::string commands = "keep first 2000";
  for (int i = 0; i < 2500; ++i)
    commands += fmt::format("\r\nkeep {} 2000", i);
  cluster.send(at, commands);
  cluster.wait(1500ms);
  cluster.expect(at, "count", "2501");
  cluster.wait(1500ms);
  cluster.expect(at, "count", "0");
}

void session_outlasts_power_cut(scripted_cluster& cluster) {
  cluster.expect(0, "keep client 4000", "OK");
  auto above = cluster.request_comparison(0); // The start then loads the session from a snapshot.
  cluster.wait(300ms);
  cluster.check(slot_out_of(cluster, 0) > above, "the snapshot is taken");
  for (auto one : all_nodes)
    cluster.cut_power(one);
  cluster.wait(60s);
  for (auto one : all_nodes)
    cluster.start(one);
  expect_rest_of_session(cluster, 1);
}

/// The remaining node still stamps batches with its time.
void session_outlasts_lost_majority(scripted_cluster& cluster) {
  for (auto keeps_leader : {true, false}) {
    auto [leader, passive, other_passive] = cluster.nodes();
    auto remaining = keeps_leader ? leader : passive;
    cluster.expect(remaining, "keep client 4000", "OK");
    for (auto one : all_nodes)
      if (one != remaining)
        cluster.kill(one);
    for (int i = 0; i < 30; ++i) {
      cluster.send(remaining, "set key value");
      cluster.wait(700ms);
    }
    for (auto one : all_nodes)
      if (one != remaining)
        cluster.start(one);
    expect_rest_of_session(cluster, remaining);
  }
}

void session_outlasts_restore(scripted_cluster& cluster) {
  cluster.expect(0, "keep client 4000", "OK");
  const std::vector copies{cluster.host(0).disk().copy(), cluster.host(1).disk().copy()};
  auto restored = cluster.start(cluster.restore(copies, false));
  auto alone = *cluster.host(restored).file(), with_other = alone;
  with_other.nodes.push_back({"second", 1001, {"127.0.0.9", 7001}, {}, {"acceptor"}});
  auto restart_with = [&](const synod::cluster& file) {
    cluster.kill(restored);
    cluster.host(restored).assign(std::make_shared<const synod::cluster>(file), "restored");
    cluster.start(restored);
  };
  restart_with(with_other);
  cluster.expect(restored, "keep client 4000", "NOREPLICAS");
  cluster.wait(20s);
  restart_with(alone);
  expect_rest_of_session(cluster, restored);
}

state_machine_definition with_sessions() {
  return test::sessions_machine();
}

constexpr scenario all_deadline_scenarios[] = {
  {"sessions-end-on-time",
   "a quiet cluster reaches each deadline, and takes no quiet time for an outage",
   sessions_end_on_time,
   {.machine = with_sessions}},
  {"many-sessions-end-together",
   "deadlines that exceed one batch continue in the next",
   many_sessions_end_together,
   {.machine = with_sessions}},
  {"session-outlasts-power-cut",
   "a session of 4 s keeps its time through an outage of a minute",
   session_outlasts_power_cut,
   {.machine = with_sessions}},
  {"session-outlasts-lost-majority",
   "a session keeps its time although a minority gets writes",
   session_outlasts_lost_majority,
   {.machine = with_sessions}},
  {"session-outlasts-restore",
   "a session keeps its time while a restored node refuses writes",
   session_outlasts_restore,
   {.machine = with_sessions}},
};

} // namespace deadline_stories

std::span<const scenario> deadline_scenarios() {
  return deadline_stories::all_deadline_scenarios;
}

} // namespace synod::simulation
