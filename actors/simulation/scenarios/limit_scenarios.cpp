// Scenarios about the time that service needs to return, and about the work that a fault may cause.
#include "synod/actors/simulation/scenarios/scenario.hpp"
#include "synod/actors/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

namespace {

using namespace std::chrono_literals;

/// Returns a SET in the array form, because an inline command is limited to 64 KiB.
std::string large_set(size_t value_bytes) {
  return fmt::format("*3\r\n$3\r\nSET\r\n$5\r\nlarge\r\n${}\r\n{}", value_bytes, std::string(value_bytes, 'x'));
}

// -- elections ------------------------------------------------------------------

void follower_reaches_leader_late(scripted_cluster& cluster) {
  auto [leader, follower, other] = cluster.nodes();
  cluster.kill(follower);
  cluster.wait(3s);
  cluster.cut(leader, follower);
  cluster.start(follower);
  cluster.wait(8s);
  cluster.repair(leader, follower);
  cluster.wait(10s);
  cluster.expect(follower, "INCR n", "1", 10ms);
  cluster.check(cluster.elections() == 0, "there is no election");
}

void follower_never_reaches_leader(scripted_cluster& cluster) {
  auto [leader, follower, other] = cluster.nodes();
  cluster.kill(follower);
  cluster.cut(leader, follower);
  cluster.start(follower);
  cluster.wait_until("the best connected node leads", 10200ms, [&, relay = other] { return cluster.host(relay).leads(); });
  cluster.expect(follower, "INCR n", "1", 150ms);
  cluster.wait(5s);
  cluster.check(cluster.elections() == 1, "there is one election");
}

void leader_freezes(scripted_cluster& cluster) {
  auto [leader, follower, other] = cluster.nodes();
  cluster.freeze(leader);
  cluster.expect(follower, "INCR n", "1", 850ms);
  cluster.wait(10s);
  cluster.host(leader).pause(false);
  cluster.expect(leader, "INCR n", "2", 150ms);
}

void stop_during_election(scripted_cluster& cluster) {
  auto [leader, follower, other] = cluster.nodes();
  cluster.host(leader).retire();
  cluster.wait_until_sent(follower, "p1a");
  cluster.terminate(follower);
  cluster.expect(other, "INCR n", "1", 30ms);
}

void all_nodes_are_stopped(scripted_cluster& cluster) {
  auto [leader, follower, other] = cluster.nodes();
  auto may_stop = cluster.host(leader).retire();
  cluster.terminate(follower);
  cluster.terminate(other);
  cluster.wait_until("the leader stops waiting for a successor", 30ms, [&] { return *may_stop; });
}

// -- restarts -------------------------------------------------------------------

void all_nodes_restart(scripted_cluster& cluster) {
  auto [leader, follower, other] = cluster.nodes();
  for (auto node : {leader, follower, other})
    cluster.kill(node);
  for (auto node : {leader, follower, other})
    cluster.start(node);
  cluster.expect(other, "INCR n", "1", 1s);
  cluster.expect(follower, "INCR n", "2", 400ms);
  cluster.expect(leader, "INCR n", "3", 400ms);
}

void majority_returns(scripted_cluster& cluster) {
  auto [leader, follower, other] = cluster.nodes();
  cluster.kill(follower);
  cluster.kill(other);
  cluster.expect(leader, "SET key value", "UNKNOWN", 5200ms);
  cluster.start(other);
  cluster.wait(2100ms); // Nodes retry a connection after 1.5 s at most, and gateways probe every 500 ms.
  cluster.expect(leader, "INCR n", "1", 10ms);
}

// -- clocks, slow links and slow clients ------------------------------------------

void clock_jumps(scripted_cluster& cluster) {
  auto [leader, follower, other] = cluster.nodes();
  cluster.expect(leader, "SET lock value EX 30", "OK", 10ms);
  auto expiry = cluster.now() + 30s;
  for (auto step : {60s, 3600s, -40s, 0s}) {
    cluster.expect(leader, "SET key value EX 2", "OK", 10ms);
    cluster.host(leader).set_clock(std::chrono::microseconds{step}.count(), 0);
    cluster.wait(1980ms);
    cluster.expect(follower, "GET key", "value", 10ms);
    cluster.wait(40ms);
    cluster.expect(other, "GET key", "(nil)", 10ms);
    std::chrono::milliseconds left{std::stoll(cluster.reply_to(cluster.send(leader, "PTTL lock"), 10ms))};
    cluster.check(std::chrono::abs(cluster.now() + left - expiry) <= 20ms, "PTTL is correct within 20 ms");
  }
}

void write_after_large_value(scripted_cluster& cluster) {
  auto [leader, follower, other] = cluster.nodes();
  cluster.set_bandwidth(100'000'000);
  cluster.expect(follower, large_set(8 << 20), "OK", 300ms);
  cluster.expect(other, "INCR n", "1", 100ms);
  cluster.check(cluster.elections() == 0, "there is no election");
}

void clients_read_nothing(scripted_cluster& cluster) {
  auto [leader, follower, other] = cluster.nodes();
  cluster.expect(leader, "SETRANGE large 1048575 x", "1048576");
  cluster.host(leader).slow_down(200us); // The 320 replies then take 150 ms, and a read passes the replica's mailbox three times.
  std::string pipeline = "GET large";
  for (int i = 1; i < 8; ++i)
    pipeline += "\r\nGET large";
  for (int i = 0; i < 40; ++i)
    cluster.send_without_reading(leader, pipeline);
  cluster.wait(50ms);
  auto watch = cluster.send(leader, "WATCH started");
  cluster.expect(leader, "GET started", "yes", 30ms);
  cluster.check(cluster.reply_to(watch, 30ms) == "OK", "WATCH succeeds");
}

constexpr scenario all_limit_scenarios[] = {
  {"follower-reaches-leader-late", "a restarted follower that needs 8 s to reach the leader causes no election",
   follower_reaches_leader_late},
  {"follower-never-reaches-leader", "a restarted follower that cannot reach the leader causes one election, after 10 s",
   follower_never_reaches_leader},
  {"leader-freezes", "writes resume within 850 ms after the leader has frozen", leader_freezes},
  {"stop-during-election", "a candidate that gets SIGTERM hands over too", stop_during_election},
  {"all-nodes-are-stopped", "a stopping leader waits for no successor once the other nodes have stopped", all_nodes_are_stopped},
  {"all-nodes-restart", "writes resume within a second after all nodes were killed and started", all_nodes_restart},
  {"majority-returns", "writes resume within 2.1 s after a second node has returned", majority_returns},
  {"clock-jumps", "expiry and PTTL stay correct within 20 ms while the leader's clock jumps", clock_jumps},
  {"write-after-large-value", "at 100 MB/s, a value of 8 MiB delays the next write by at most 100 ms", write_after_large_value},
  {"clients-read-nothing", "40 clients that do not read their large replies delay another client's reads by at most 30 ms",
   clients_read_nothing},
};

} // namespace

std::span<const scenario> limit_scenarios() {
  return all_limit_scenarios;
}

} // namespace synod::simulation
