// Scenarios about scripts that take seconds.
#include "simulation/scenarios/library_client.hpp"
#include "simulation/scenarios/scenarios.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"
#include "synod/apps/store/protocol/store_contract.hpp"

namespace synod::simulation {

namespace script_stories {

using namespace std::chrono_literals;
using node = scripted_cluster::node;

constexpr int near_limit = 950, endless = INT32_MAX;

/// Returns a script that increments n before and after its steps. A step counts 2 million units, but needs little real time.
std::string source_of(int steps) {
  return fmt::format("redis.call('incr', 'n') local s = ('x'):rep(5e5) for i = 1, {} do s:find('y', 1, true) end "
                     "return redis.call('incr', 'n')",
                     steps);
}

std::string eval_of(int steps) {
  return "EVAL \"" + source_of(steps) + "\" 0";
}

/// Sets the time of a unit of work, and returns the nodes.
scripted_cluster::assignment with_speeds(scripted_cluster& cluster, duration leader, duration passive, duration other) {
  auto nodes = cluster.nodes();
  cluster.context.checks->time_per_work = {{nodes.leader, leader}, {nodes.passive, passive}, {nodes.other_passive, other}};
  return nodes;
}

const execution& execution_at(scripted_cluster& cluster, node at) {
  return cluster.host(at).inspect().find<replica>()->performed();
}

void wait_for_pause(scripted_cluster& cluster, node at) {
  cluster.wait_until("the replica is within the script", 3s, [&] { return execution_at(cluster, at).is_paused(); });
}

/// Runs a script near the limit, while all four nodes have writers, readers and waiters.
void expect_only_waits(scripted_cluster& cluster, duration length, size_t max_transfers = 0) {
  constexpr node all[] = {0, 1, 2, 3};
  auto [leader, passive, other] = cluster.nodes();
  std::vector<std::pair<scripted_cluster::request, std::string>> expected;
  for (auto at : all)
    expected.emplace_back(cluster.send(at, "BLMOVE jobs done LEFT LEFT 0"), "job");
  cluster.wait(100ms);
  auto sessions = execution_at(cluster, leader).sessions().all();
  for (auto at : {leader, passive, other})
    cluster.host(at).slow_down_disk(30ms); // The following writes fill the window.
  expected.emplace_back(cluster.send(passive, eval_of(near_limit)), "2");
  for (int i = 0; i < 30; ++i) {
    cluster.wait(2ms);
    expected.emplace_back(cluster.send(leader, "SET key value"), "OK");
  }
  for (auto end = cluster.now() + length; cluster.now() < end; cluster.wait(300ms))
    for (auto at : all) {
      expected.emplace_back(cluster.send(at, "SET key value"), "OK");
      expected.emplace_back(cluster.send(at, "GET started"), "yes");
      auto state = cluster.readiness(at);
      cluster.check(state == "ok" || (at == other && state.starts_with("lagging")), "the node is ready: " + state);
    }
  cluster.expect(leader, "RPUSH jobs job job job job", "4");
  for (auto& [sent, reply] : expected)
    cluster.check(cluster.reply_to(sent, length + 2s) == reply, "each command only waits: " + cluster.received(sent));
  cluster.check(cluster.elections() <= max_transfers, "there is no needless election");
  if (cluster.elections() > 0)
    cluster.check(cluster.nodes().leader == passive, "the fastest node leads");
  for (auto& [id, session] : sessions)
    cluster.check(execution_at(cluster, leader).sessions().known(id), "all sessions stay open");
}

void long_script(scripted_cluster& cluster) {
  with_speeds(cluster, 1ns, 1ns, 1ns);
  expect_only_waits(cluster, 2s);
}

void long_script_on_slow_hosts(scripted_cluster& cluster) {
  with_speeds(cluster, 4ns, 1ns, 8ns);
  expect_only_waits(cluster, 16s, 1); // The leader's window is full while the fastest replica could propose.
}

void election_during_script(scripted_cluster& cluster) {
  auto [leader, passive, other] = with_speeds(cluster, 1ns, 1ns, 1ns);
  auto script = cluster.send(passive, eval_of(near_limit));
  wait_for_pause(cluster, passive);
  cluster.wait(500ms);
  cluster.kill(leader);
  cluster.check(cluster.reply_to(script, 2100ms) == "2", "the client gets the result");
  cluster.expect(other, "INCR n", "3");
}

void endless_script(scripted_cluster& cluster) {
  auto [leader, passive, other] = with_speeds(cluster, 1ns, 1ns, 1ns);
  auto script = cluster.send(passive, eval_of(endless));
  wait_for_pause(cluster, other);
  cluster.terminate(other);
  cluster.check(cluster.reply_to(script, 2200ms).ends_with("synod-script-limit; nothing was changed"), "the script ends");
  cluster.expect(leader, "INCR n", "1");
  cluster.kill(leader);
  cluster.kill(passive);
  for (auto stopped : {leader, passive, other})
    cluster.start(stopped);
  // The replay delays the gateways' sessions by two seconds, after which they may close their connections.
  for (auto restarted : {leader, passive, other}) {
    cluster.wait_until("the node is ready", 3s, [&] { return cluster.readiness(restarted, true) == "ok"; });
    cluster.expect(restarted, "GET n", "1");
  }
}

void expect_problem(scripted_cluster& cluster, node at, const std::string& code, int steps) {
  auto problems = cluster.problems(at);
  auto line = problems.substr(std::min(problems.size(), problems.find(code)));
  cluster.check(line.find("script " + redis::sha1_of(source_of(steps))) < line.find('\n'),
                fmt::format("{} names the script (status has '{}')", code, problems));
}

/// `command_of` gets the number of the call. `name` is how the status names the first call.
void retry_and_leave(scripted_cluster& cluster, const std::function<std::string(int)>& command_of, const std::string& name) {
  auto [leader, passive, other] = with_speeds(cluster, 1ns, 1ns, 1ns);
  for (int attempt = 0; attempt < 5; ++attempt) {
    std::vector<scripted_cluster::request> sent;
    for (node client = 0; client < 10; ++client)
      sent.push_back(cluster.send(client % 3, command_of(10 * attempt + static_cast<int>(client))));
    cluster.wait(1s);
    for (auto request : sent)
      cluster.give_up(request);
  }
  cluster.expect(passive, "INCR n", "1", 500ms);
  cluster.check(cluster.problems(leader).contains("script-at-limit: " + name), "the status names the cause");
  for (auto at : {leader, passive, other}) {
    cluster.kill(at);
    cluster.start(at);
  }
  cluster.expect(other, "GET n", "1", 5s);
  cluster.wait(60s);
  cluster.check(cluster.problems(leader).empty(), "the restriction ends in an idle cluster");
}

void clients_retry_endless_script(scripted_cluster& cluster) {
  retry_and_leave(cluster, [](int) { return eval_of(endless); }, "script " + redis::sha1_of(source_of(endless)));
}

void clients_retry_varying_script(scripted_cluster& cluster) {
  retry_and_leave(cluster, [](int call) { return eval_of(endless - call); }, "script ");
}

// Each operand counts a million units, but needs little real time.
void clients_retry_long_command(scripted_cluster& cluster) {
  cluster.expect(0, "EVAL \"return redis.call('zadd', 'z', 1, ('x'):rep(1e6))\" 0", "1");
  std::string command = "ZUNIONSTORE united 2500";
  for (int i = 0; i < 2500; ++i)
    command += " z";
  retry_and_leave(cluster, [&](int) { return command; }, "command zunionstore");
}

void slow_scripts_queue_up(scripted_cluster& cluster) {
  auto [leader, passive, other] = with_speeds(cluster, 1ns, 1ns, 1ns);
  for (int i = 0; i < 13; ++i)
    cluster.send(passive, eval_of(near_limit));
  cluster.wait(1s);
  auto waiting = cluster.send(other, "SET key value");
  cluster.wait(4200ms); // The second slot is decided after the first script, and has then waited for 3 s.
  expect_problem(cluster, other, "replica-busy", near_limit);
  cluster.wait(10s);
  cluster.check(!cluster.problems(other).contains("--fail-slot"), "a backlog is no reason for a restore");
  cluster.check(cluster.reply_to(waiting, 20'200ms).starts_with("UNKNOWN"), "other clients do not wait for the whole queue");
  cluster.wait(8s);
  cluster.expect(leader, "GET n", "26");
  expect_problem(cluster, other, "script-near-limit", near_limit);
  cluster.expect(leader, "CONFIG SET synod-script-limit 8000000000", "OK");
  cluster.wait(2s);
  cluster.check(cluster.elections() == 0 && cluster.problems(other).empty(), "the cluster has no election and no problem");
}

void script_publishes_much(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  auto subscriber = cluster.send(passive, "SUBSCRIBE quiet");
  cluster.wait(10ms);
  cluster.expect(leader, "EVAL \"local s = ('x'):rep(1e5) for i = 1, 500 do redis.call('publish', 'loud', s) end return 1\" 0",
                 "1");
  cluster.send(other, "PUBLISH quiet hello");
  cluster.wait_until("the subscriber gets the next message", 1s,
                     [&] { return cluster.received(subscriber).ends_with("hello\r\n"); });
}

void truncate_log(scripted_cluster& cluster, node at) {
  for (int i = 0; i < 6; ++i) {
    cluster.expect(at, set_command("filler", 8000), "OK");
    cluster.wait(30ms);
  }
}

void truncation_during_script(scripted_cluster& cluster) {
  auto [leader, passive, other] = with_speeds(cluster, 0ns, 3ns, 0ns);
  auto script = cluster.send(passive, eval_of(near_limit));
  wait_for_pause(cluster, passive);
  truncate_log(cluster, leader);
  cluster.check(cluster.reply_to(script) == "2", "the client gets the result");
}

// While the passive node reads the fetched file, the decision of the script arrives after all.
void snapshot_overtakes_script(scripted_cluster& cluster) {
  auto [leader, passive, other] = with_speeds(cluster, 0ns, 3ns, 0ns);
  cluster.cut(leader, passive, true);
  cluster.cut(other, passive, true);
  cluster.expect(leader, eval_of(near_limit), "2");
  truncate_log(cluster, leader);
  cluster.host(passive).slow_down_disk(40ms);
  cluster.repair(other, passive);
  auto read = cluster.send(passive, "GET n");
  cluster.wait_until_sent(other, "snapshot chunk");
  cluster.wait(60ms);
  cluster.repair(leader, passive);
  wait_for_pause(cluster, passive);
  cluster.check(cluster.reply_to(read, 3s) == "2", "the node has the whole effect, before it could have finished the script");
}

void client_switches_during_script(scripted_cluster& cluster) {
  auto first = with_speeds(cluster, 2ns, 2ns, 2ns).passive;
  library_client subject{cluster};
  cluster.context.time.after(500ms, [&cluster, first] { cluster.host(first).pause(true); });
  subject.expect({"EVAL", source_of(near_limit), "0"}, "2", 4s);
  subject.expect({"INCR", "n"}, "3", 100ms);
  subject.stop();
}

void long_commands_during_snapshots(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.expect(leader, "EVAL \"for i = 1, 40000 do redis.call('zadd', 'z', i, ('x'):rep(30) .. i) end return 1\" 0", "1");
  with_speeds(cluster, 20ns, 20ns, 20ns); // Without pauses, each command would outlast the timeouts of elections.
  for (auto at : {leader, passive, other})
    cluster.host(at).slow_down_disk(20ms);
  cluster.request_comparison(leader);
  cluster.expect(passive, "ZUNIONSTORE z 2 z z", "40000");
  cluster.expect(leader, "ZINTERCARD 3 z z z", "40000");
  cluster.request_comparison(leader);
  cluster.expect(passive, "ZREMRANGEBYRANK z 100 25099", "25000");
  cluster.wait(2s);
  cluster.check(cluster.elections() == 0, "there is no election");
  auto trim = cluster.send(passive, "ZREMRANGEBYRANK z 0 9998");
  wait_for_pause(cluster, other);
  cluster.kill(other);
  cluster.check(cluster.reply_to(trim) == "9999", "the client gets the result");
  cluster.start(other);
  cluster.expect(other, "ZCARD z", "5001");
}

constexpr scenario_cluster with_snapshots{.options = "[replica]\nsnapshot-after = \"4KiB\""};
constexpr scenario_cluster with_small_window{.options = "[replica]\nwindow = 4", .gateways = 1};

constexpr scenario all_script_scenarios[] = {
  {"long-script", "a script of 2 s only makes other commands wait", long_script, with_small_window},
  {"long-script-on-slow-hosts", "a script that takes 2, 8 and 15 s on three hosts causes no error and closes no session",
   long_script_on_slow_hosts, with_small_window},
  {"election-during-script", "a script's client gets its result although the leader is killed meanwhile", election_during_script},
  {"endless-script", "an endless script ends within 2.2 s and changes nothing, also in a replay", endless_script},
  {"clients-retry-endless-script", "after ten clients have retried an endless script for 5 s, a write takes at most 0.5 s",
   clients_retry_endless_script},
  {"clients-retry-varying-script", "the same holds if each endless script has another text", clients_retry_varying_script},
  {"clients-retry-long-command", "the same holds for a ZUNIONSTORE that fails at its limit", clients_retry_long_command},
  {"slow-scripts-queue-up", "a queue of slow scripts is a problem that names the script, and other clients time out after 20 s",
   slow_scripts_queue_up},
  {"script-publishes-much", "a script that publishes 50 MB disconnects no subscriber of another channel", script_publishes_much},
  {"snapshot-overtakes-script", "a slow replica abandons a script for a fetched snapshot", snapshot_overtakes_script,
   with_snapshots},
  {"truncation-during-script", "a slow replica finishes a script whose slot the others have truncated", truncation_during_script,
   with_snapshots},
  {"long-commands-during-snapshots", "commands that combine or trim a large sorted set stay whole, and cause no election",
   long_commands_during_snapshots},
  {"client-switches-during-script", "a library client that switches to a replica within its script gets one result",
   client_switches_during_script},
};

} // namespace script_stories

std::span<const scenario> script_scenarios() {
  return script_stories::all_script_scenarios;
}

} // namespace synod::simulation
