// Scenarios about readiness, rolling restarts and the limit of the store.
#include "simulation/scenarios/scenarios.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

namespace health_stories {

using namespace std::chrono_literals;
using node = scripted_cluster::node;

constexpr node a = 0, b = 1, c = 2, d = 3;

void expect_start(scripted_cluster& cluster, const std::string& what, const std::string& found, const std::string& expected) {
  cluster.check(found.starts_with(expected), fmt::format("{} says '{}' (it has said '{}')", what, expected, found));
}

void expect_readiness(scripted_cluster& cluster, node at, const std::string& expected, bool for_writes = false) {
  expect_start(cluster, "/readyz of " + cluster.host(at).name(), cluster.readiness(at, for_writes), expected);
}

void expect_ok_to_stop(scripted_cluster& cluster, node victim, const std::string& expected) {
  expect_start(cluster, "ok-to-stop " + cluster.host(victim).name(), cluster.ok_to_stop(victim), expected);
}

void expect_tolerated(scripted_cluster& cluster, node at, uint32_t count) {
  auto found = cluster.status(at)->getHealth().getFailuresTolerated();
  cluster.check(found == count, fmt::format("the cluster survives {} more failures (the node says {})", count, found));
}

bool info_has(scripted_cluster& cluster, node at, const std::string& line) {
  return cluster.reply_to(cluster.send(at, "INFO"), 10ms).contains(line + "\r\n");
}

// -- readiness --------------------------------------------------------------------

/// The leader is the harder case, because it may hold a lease.
void expect_unready_when_alone(scripted_cluster& cluster, const std::function<void(node)>& lose,
                               const std::function<void(node)>& regain) {
  auto [leader, passive, other] = cluster.nodes();
  expect_readiness(cluster, leader, "ok", true);
  expect_tolerated(cluster, leader, 1);
  lose(passive);
  cluster.wait(2210ms);
  expect_readiness(cluster, leader, "ok", true);
  expect_tolerated(cluster, leader, 0);
  lose(other);
  cluster.wait(2210ms);
  expect_readiness(cluster, leader, "no majority: 1 of 3");
  cluster.check(info_has(cluster, leader, "synod_majority:no"), "INFO shows the lost majority");
  cluster.wait(6s);
  cluster.check(cluster.problems(leader).contains("no-majority: no majority of acceptors answers node"),
                "the node reports no-majority");
  regain(other);
  cluster.wait(1710ms); // The longest pause between two connection attempts, and one round of probes.
  expect_readiness(cluster, leader, "ok");
  cluster.check(info_has(cluster, leader, "synod_majority:yes"), "INFO shows the majority");
}

void peers_are_killed(scripted_cluster& cluster) {
  expect_unready_when_alone(cluster, [&](node peer) { cluster.kill(peer); }, [&](node peer) { cluster.start(peer); });
}

void peers_freeze(scripted_cluster& cluster) {
  expect_unready_when_alone(
    cluster, [&](node peer) { cluster.freeze(peer); }, [&](node peer) { cluster.host(peer).pause(false); });
}

void ready_during_election(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.send(other, "INCR n");
  cluster.wait_until_sent(passive, "p2b");
  cluster.cut_power(leader); // Reads now wait for a slot that no replica knows to be decided.
  for (int i = 0; i < 600; ++i) {
    expect_readiness(cluster, i % 2 == 0 ? passive : other, "ok", true);
    cluster.wait(10ms);
  }
  cluster.check(cluster.elections() > 0, "there is an election");
}

void probes_take_no_slot(scripted_cluster& cluster) {
  auto before = cluster.host(a).inspect().slot_out();
  size_t asked = 0;
  cluster.on_message = [&](node from, const caf::message& content) {
    asked += from == a && content.match_elements<message<schema::Probe>>();
  };
  for (int i = 0; i < 1000; ++i) {
    expect_readiness(cluster, a, "ok", true);
    cluster.wait(4ms);
  }
  cluster.check(cluster.host(a).inspect().slot_out() == before, "no slot is decided");
  cluster.check(asked >= 19 && asked <= 21, fmt::format("the node reads every 200 ms (it has read {} times)", asked));
}

void ready_with_full_disks(scripted_cluster& cluster) {
  cluster.host(a).disk().fill(0);
  cluster.wait(2s);
  expect_readiness(cluster, a, "ok", true);
  expect_tolerated(cluster, b, 0);
  expect_ok_to_stop(cluster, a, "yes");
  expect_ok_to_stop(cluster, b, "1 of 3 acceptors would be left, and a majority is 2; node a has a full or stalled disk");
  cluster.host(b).disk().fill(0);
  cluster.wait(4s);
  for (auto at : {a, b, c}) {
    expect_readiness(cluster, at, "ok");
    expect_readiness(cluster, at, "disks full", true);
  }
  cluster.host(a).disk().fill(std::nullopt);
  cluster.wait(2s);
  expect_readiness(cluster, c, "ok", true);
}

void disk_stalls(scripted_cluster& cluster) {
  cluster.host(c).disk_jobs.stall = 1h;
  for (int i = 0; i < 100; ++i) { // A fifth of the writes stall.
    cluster.expect(a, "SET key value", "OK");
    cluster.wait(20ms);
  }
  cluster.wait(2s);
  cluster.check(cluster.problems(c).contains("disk-silent: the acceptor of node c has waited"), "node c reports its disk");
  expect_tolerated(cluster, a, 0);
  expect_ok_to_stop(cluster, b, "1 of 3 acceptors would be left");
}

void one_disk_is_slow(scripted_cluster& cluster) {
  const std::string refusal = "1 of 3 acceptors would be left, and a majority is 2; node c has a slow disk";
  cluster.host(c).slow_down_disk(650ms);
  cluster.wait(12s); // No client writes.
  expect_ok_to_stop(cluster, a, refusal);
  expect_ok_to_stop(cluster, c, "yes");
  cluster.kill(c);
  cluster.start(c);
  cluster.host(c).slow_down_disk(650ms);
  for (int i = 0; i < 30; ++i) {
    cluster.wait(100ms);
    expect_ok_to_stop(cluster, a, "1 of 3 acceptors would be left");
  }
  cluster.host(c).slow_down_disk(0ms);
  cluster.wait(5s);
  expect_ok_to_stop(cluster, a, "yes");

  auto write = [&] {
    for (auto end = cluster.now() + 4s; cluster.now() < end; cluster.wait(200ms))
      cluster.expect(a, "SET key value", "OK");
  };
  cluster.host(c).slow_down_disk(400ms);
  write();
  expect_ok_to_stop(cluster, b, refusal);
  for (auto at : {a, b})
    cluster.host(at).slow_down_disk(400ms);
  write();
  for (auto at : {a, b, c})
    expect_ok_to_stop(cluster, at, "yes");
}

void unready_until_caught_up(scripted_cluster& cluster) {
  cluster.kill(c);
  for (int i = 0; i < 40; ++i)
    cluster.expect(a, fmt::format("SET key{} {}", i, std::string(16u << 10, 'x')), "OK");
  cluster.wait(1s);
  cluster.start(c);
  cluster.wait(3s); // The snapshot takes longer.
  expect_readiness(cluster, c, "lagging");
  expect_ok_to_stop(cluster, a, "1 of 3 acceptors would be left, and a majority is 2; node c is not ready (lagging");
  cluster.wait(12s);
  expect_readiness(cluster, c, "ok");
  cluster.join();
  cluster.wait(15s);
  expect_readiness(cluster, d, "joining");
  cluster.ctl("apply d");
  cluster.wait(1s);
  expect_readiness(cluster, d, "ok");
}

void nodes_without_replica(scripted_cluster& cluster) {
  constexpr node witness = 2, gateway = 3;
  expect_readiness(cluster, witness, "ok", true);
  expect_readiness(cluster, gateway, "ok", true);
  for (auto frozen : {a, b}) { // The gateway uses one of them.
    cluster.freeze(frozen);
    cluster.wait(2250ms);
    expect_readiness(cluster, gateway, "ok", true);
    cluster.expect(gateway, "SET key value", "OK", 30ms);
    cluster.host(frozen).pause(false);
    cluster.wait(2s);
  }
  cluster.freeze(a);
  cluster.freeze(b);
  cluster.wait(2210ms);
  expect_readiness(cluster, gateway, "no majority");
  expect_readiness(cluster, witness, "ok");
}

// -- stopping ---------------------------------------------------------------------

void rolling_restart(scripted_cluster& cluster) {
  int count = 0;
  for (auto victim : {a, b, c, a, b, c}) {
    expect_ok_to_stop(cluster, victim, "yes");
    auto in_flight = cluster.send(d, "INCR n");
    cluster.wait_until_sent(d, "request");
    cluster.host(victim).announce_stop();
    expect_readiness(cluster, victim, "stopping");
    expect_ok_to_stop(cluster, (victim + 1) % 3, "1 of 3 acceptors would be left");
    expect_start(cluster, "INCR", cluster.reply_to(in_flight, 30ms), std::to_string(++count));
    for (auto at : {victim, d})
      cluster.expect(at, "INCR n", std::to_string(++count), 30ms);
    in_flight = cluster.send(d, "INCR n");
    cluster.wait_until_sent(d, "request");
    cluster.terminate(victim);
    expect_start(cluster, "INCR", cluster.reply_to(in_flight, 30ms), std::to_string(++count));
    expect_ok_to_stop(cluster, (victim + 1) % 3, "1 of 3 acceptors would be left");
    cluster.start(victim);
    cluster.wait(1500ms);
  }
}

void stop_answers_all(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  auto count_of = [](const std::string& replies, char kind) { return std::count(replies.begin(), replies.end(), kind); };
  std::string commands = "INCR n";
  for (int i = 1; i < 3000; ++i) // A connection starts only some at a time.
    commands += "\r\nINCR n";
  auto sent = cluster.send(passive, commands);
  cluster.wait_until_sent(passive, "request");
  cluster.host(passive).stop_gateway();
  cluster.check(count_of(cluster.all_replies_to(sent, 100ms), ':') == 3000, "each command gets its result");
  cluster.freeze(passive);
  cluster.freeze(leader);
  sent = cluster.send(other, commands);
  cluster.wait_until_sent(other, "request");
  cluster.host(other).stop_gateway();
  cluster.check(count_of(cluster.all_replies_to(sent, 3200ms), '-') == 3000, "without a majority, each command gets an error");
}

// -- the limit of the store ---------------------------------------------------------

/// Restarts a node with another store-limit in its cluster file.
void restart_with_limit(scripted_cluster& cluster, node at, int64_t bytes) {
  auto file = *cluster.host(at).file();
  file.machine_options.set("store-limit", bytes);
  cluster.terminate(at);
  cluster.host(at).assign(std::make_shared<const synod::cluster>(std::move(file)), cluster.host(at).node_name());
  cluster.start(at);
}

void store_limit_is_replicated(scripted_cluster& cluster) {
  cluster.expect(a, "SETRANGE large 1100000 x", "1100001");
  cluster.expect(a, "SET refused yes", "OOM");
  cluster.wait(1s);
  expect_readiness(cluster, b, "ok");
  expect_readiness(cluster, b, "store full", true);
  restart_with_limit(cluster, c, 1 << 30); // The replica has no snapshot, so it performs the refused command again.
  cluster.expect(c, "GET refused", "(nil)");
  cluster.expect(b, "CONFIG SET maxmemory 0", "ERR CONFIG SET failed");
  cluster.expect(b, "CONFIG SET maxmemory 2mb", "OK");
  for (int i = 0; i < 24; ++i) { // These writes cause two snapshots.
    cluster.expect(a, "SET filler " + std::string(32u << 10, 'x'), "OK");
    cluster.wait(100ms);
  }
  for (auto at : {a, b, c, d})
    restart_with_limit(cluster, at, (at + 3) << 20);
  cluster.wait(3s); // The nodes choose a new master for Sentinel, which disconnects the clients of the previous one.
  for (auto at : {a, b, c, d}) {
    cluster.expect(at, "SET key value", "OK");
    cluster.check(info_has(cluster, at, "maxmemory:2097152"), "every node has the new limit");
  }
}

constexpr scenario all_health_scenarios[] = {
  {"peers-are-killed", "an idle node turns unready within 2.2 s after its last peer was killed", peers_are_killed},
  {"peers-freeze", "an idle node turns unready within 2.2 s after its last peer has frozen", peers_freeze},
  {"peers-of-lease-holder-freeze",
   "a node turns unready within 2.2 s although its lease lasts longer",
   peers_freeze,
   {.options = "[leader]\nlease = \"5s\""}},
  {"ready-during-election", "the other nodes stay ready, also for writes, when the leader loses power", ready_during_election},
  {"ready-during-long-election",
   "the other nodes stay ready while they wait for the lease of a lost leader",
   ready_during_election,
   {.options = "[leader]\nlease = \"3s\""}},
  {"probes-take-no-slot", "1,000 requests for readiness cause neither a slot nor a read", probes_take_no_slot},
  {"ready-with-full-disks", "full disks make nodes unready only for writes, and count as failures", ready_with_full_disks},
  {"disk-stalls", "a disk that completes no write counts as a failure", disk_stalls},
  {"one-disk-is-slow", "ok-to-stop notices a slow disk within 12 s even without writes, and accepts equally slow disks",
   one_disk_is_slow},
  {"unready-until-caught-up",
   "a node is unready while it lags or joins, and no other node may stop meanwhile",
   unready_until_caught_up,
   {.options = "[replica]\nsnapshot-after = \"64KiB\"\nsnapshot-rate = \"64KiB\"\nsnapshot-chunk = \"16KiB\""}},
  {"nodes-without-replica",
   "a gateway-only node leaves a frozen replica within 2.25 s; a witness is ready without peers",
   nodes_without_replica,
   {.full_nodes = 2, .witnesses = 1, .gateways = 1}},
  {"rolling-restart",
   "clients of a gateway-only node get no error and wait at most 30 ms while all other nodes restart",
   rolling_restart,
   {.gateways = 1}},
  {"stop-answers-all", "a gateway that stops answers every command that it has read", stop_answers_all},
  {"store-limit-is-replicated",
   "CONFIG SET raises the limit of a full store, and changed cluster files have no effect",
   store_limit_is_replicated,
   {.options = "[replica]\nsnapshot-after = \"64KiB\"\n[state-machine]\nstore-limit = \"1MiB\"", .gateways = 1}},
};

} // namespace health_stories

std::span<const scenario> health_scenarios() {
  return health_stories::all_health_scenarios;
}

} // namespace synod::simulation
