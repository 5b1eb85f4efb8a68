// Scenarios about large values on slow links and disks, and about bad links (explanations/liveness.md).
#include "simulation/scenarios/scenarios.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

namespace slow_stories {

using namespace std::chrono_literals;
using node = scripted_cluster::node;
using request = scripted_cluster::request;

constexpr uint64_t megabyte = 1'000'000;
constexpr uint64_t mbit_100 = 12'500'000, gbit_1 = 125'000'000; // bytes per second

/// Clients that each repeat one command as soon as they have its reply, which must be OK.
class writers {
public:
  writers(scripted_cluster& cluster, const std::vector<node>& nodes, std::string command, duration max_wait)
    : cluster_{cluster}, command_{std::move(command)}, max_wait_{max_wait} {
    for (auto at : nodes)
      clients_.push_back({cluster.send(at, command_), cluster.now()});
  }

  void continue_writing() {
    for (auto& [connection, sent_at] : clients_) {
      cluster_.check(cluster_.now() - sent_at <= max_wait_, fmt::format("no writer waits for more than {} ms", max_wait_ / 1ms));
      if (cluster_.received(connection).empty())
        continue;
      cluster_.check(cluster_.received(connection) == "+OK\r\n",
                     "a write succeeds, but returns " + cluster_.received(connection));
      ++writes_;
      cluster_.send_next(connection, command_, max_wait_);
      sent_at = cluster_.now();
    }
  }
  void run_until(const std::function<bool()>& is_done) {
    for (; !is_done(); cluster_.wait(20ms))
      continue_writing();
  }
  void run_for(duration length) {
    run_until([this, end = cluster_.now() + length] { return cluster_.now() >= end; });
  }
  uint64_t writes() const { return writes_; }

private:
  scripted_cluster& cluster_;
  std::string command_;
  duration max_wait_;
  std::vector<std::pair<request, duration>> clients_;
  uint64_t writes_ = 0;
};

void expect_elections(scripted_cluster& cluster, size_t max_count) {
  cluster.check(cluster.elections() <= max_count,
                fmt::format("there are at most {} elections, and not {}", max_count, cluster.elections()));
}

void expect_traffic(scripted_cluster& cluster, uint64_t necessary_bytes) {
  cluster.check(cluster.value_bytes() <= necessary_bytes + necessary_bytes / 10,
                fmt::format("about {} bytes are sent, and not {}", necessary_bytes, cluster.value_bytes()));
}

// -- large values -----------------------------------------------------------------

/// Sends commands while other clients write on `gateways`. No client may wait longer than `limit`.
void send_among_writers(scripted_cluster& cluster, node at, const std::string& commands, const std::string& last_reply,
                        const std::vector<node>& gateways, duration limit) {
  writers others{cluster, gateways, "SET small value", limit};
  auto large = cluster.send(at, commands);
  others.run_for(limit);
  cluster.check(cluster.received(large).ends_with(last_reply), "the large command succeeds in time");
  others.run_for(1s);
}

// The leader's uplink needs 1.28 s for two copies. A forwarded value first needs 0.64 s to reach the leader.
void large_value(scripted_cluster& cluster) {
  auto roles = cluster.nodes();
  cluster.set_uplinks(mbit_100);
  auto command = set_command("large", 8 * megabyte);
  send_among_writers(cluster, roles.leader, command, "+OK\r\n", {0, 1, 2}, 1400ms);
  expect_traffic(cluster, 2 * (8 * megabyte));
  send_among_writers(cluster, roles.passive, command, "+OK\r\n", {0, 1, 2}, 2100ms);
  expect_traffic(cluster, 5 * (8 * megabyte));
  expect_elections(cluster, 0);
}

// Two replicas, three acceptors with leaders, and a gateway. The value travels to a replica, to the proposing replica, to the
// leader, to two further acceptors, and to both replicas.
void large_value_with_separate_roles(scripted_cluster& cluster) {
  constexpr node gateway = 5;
  cluster.set_uplinks(mbit_100);
  send_among_writers(cluster, gateway, set_command("large", 8 * megabyte), "+OK\r\n", {0, 1, gateway}, 5s);
  expect_traffic(cluster, 7 * (8 * megabyte));
  expect_elections(cluster, 0);
}

// The leader has chosen one of the two replicas to propose. Each replica gets each fault, so the chosen one does too.
void proposing_replica_fails(scripted_cluster& cluster) {
  auto writes_resume = [&](node at, std::chrono::milliseconds limit) { cluster.expect(at, "SET key value", "OK", limit); };
  for (node victim : {0, 1}) {
    cluster.kill(victim);
    writes_resume(1 - victim, 30ms);
    cluster.start(victim);
    cluster.wait(3s);
  }
  for (node victim : {0, 1}) {
    for (node other : {2, 3, 4})
      cluster.cut(victim, other, true);
    writes_resume(1 - victim, 750ms);
    for (node other : {2, 3, 4})
      cluster.repair(victim, other);
    cluster.wait(3s);
  }
  cluster.cut(0, 1, true);
  std::array idle{cluster.send(0, "PING"), cluster.send(1, "PING")};
  cluster.wait(5s);
  for (auto connection : idle) {
    cluster.send_next(connection, "SET key value");
    cluster.check(cluster.reply_to(connection, 10ms) == "OK", "replicas without a link between them keep their clients");
  }
  expect_elections(cluster, 0);
}

void large_transaction(scripted_cluster& cluster) {
  cluster.set_uplinks(gbit_1);
  std::string commands = "MULTI\r\n", replies = "*30\r\n";
  for (int i = 0; i < 30; ++i) {
    commands += set_command(std::to_string(i), megabyte) + "\r\n";
    replies += "+OK\r\n";
  }
  send_among_writers(cluster, cluster.nodes().leader, commands + "EXEC", replies, {0, 1, 2}, 600ms);
  expect_traffic(cluster, 2 * (30 * megabyte));
  expect_elections(cluster, 0);
}

void many_large_writers(scripted_cluster& cluster) {
  cluster.set_uplinks(mbit_100);
  writers large{cluster, std::vector<node>(30, cluster.nodes().leader), set_command("large", megabyte), 6s};
  large.run_for(10s);
  cluster.check(large.writes() >= 56, fmt::format("the writers reach 90 % of what the uplink allows, not {} MB", large.writes()));
  expect_elections(cluster, 0);
}

// One acceptor has the value, so the next leader fetches it in phase 1, or sends it in phase 2.
void leader_fails_with_large_value(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.set_uplinks(mbit_100);
  cluster.context.net->between(leader, passive).bytes_per_second = 2 * megabyte;
  cluster.context.net->between(other, leader).latency = 300ms;
  cluster.send(leader, set_command("large", 8 * megabyte));
  cluster.wait(900ms);
  cluster.kill(leader);
  cluster.expect(other, "SET small value", "OK", 2s);
  cluster.expect(passive, "STRLEN large", "8000000", 1s);
  expect_elections(cluster, 1);
}

// -- slow disks -------------------------------------------------------------------

void all_disks_are_slow(scripted_cluster& cluster) {
  for (node at : {0, 1, 2})
    cluster.host(at).disk_jobs.log_bytes_per_second = 20 * megabyte;
  auto leader = cluster.nodes().leader;
  writers large{cluster, std::vector<node>(8, leader), set_command("large", 4 * megabyte), 2500ms};
  large.run_for(5s);
  for (node at : {0, 1, 2})
    cluster.check(cluster.problems(at).contains("disk-slow: "), "the status names each disk");
  expect_elections(cluster, 0);
}

void one_disk_freezes(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  for (auto victim : {leader, passive, other}) {
    writers all{cluster, {0, 1, 2}, "SET key value", 300ms};
    all.run_for(2s);
    cluster.host(victim).disk_jobs.log_bytes_per_second = 1;
    all.run_for(3s);
    cluster.host(victim).disk_jobs.log_bytes_per_second = 0;
    cluster.wait(1500ms);
  }
  expect_elections(cluster, 0);
}

// The leader misses its deadline, and cannot know that no other leader reaches the third acceptor.
void needed_disk_is_slow(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.kill(other);
  for (auto victim : {leader, passive}) {
    cluster.host(victim).disk_jobs.log_bytes_per_second = 40'000;
    cluster.expect(leader, set_command("key", 100'000), "OK", 3s);
    cluster.host(victim).disk_jobs.log_bytes_per_second = 0;
    cluster.wait(2s);
  }
  expect_elections(cluster, 0);
}

// -- bad links --------------------------------------------------------------------

// With a fifth of the packets lost, each stream stalls for TCP's timeouts, which double.
void passive_node_loses_packets(scripted_cluster& cluster) {
  auto [leader, victim, other] = cluster.nodes();
  auto& context = cluster.context;
  random_stream random{context.drawn.options.seed, "lost packets"};
  for (auto [from, to] : {std::pair{victim, leader}, {leader, victim}, {victim, other}, {other, victim}})
    for (duration start{0}; start < 55s; start += random.around(300ms)) {
      context.time.after(start, [&context, from = from, to = to] { context.net->cut(from, to, true); });
      start += random.of<int>({1, 1, 1, 1, 3, 3, 7}) * 200ms;
      context.time.after(start, [&context, from = from, to = to] { context.net->repair(from, to); });
    }
  writers others{cluster, {leader, other}, "SET key value", 300ms};
  others.run_for(58s);
  expect_elections(cluster, 1);
}

// Heartbeats still pass, so only the progress deadline can notice this fault.
void leader_trickles(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.context.net->uplink_of(leader).bytes_per_second = 800'000;
  auto large = cluster.send(passive, set_command("large", 8 * megabyte));
  cluster.wait(100ms);
  cluster.expect(other, "SET small value", "OK", 9500ms);
  cluster.reply_to(large, 9700ms); // The new leader may decide the small value first.
  cluster.expect(other, "STRLEN large", "8000000", 100ms);
  cluster.check(cluster.nodes().leader != leader, "another node leads");
  expect_elections(cluster, 2);
}

// The message travels in pages of 1 MiB. They delay the probes, so that the other replicas seem to answer faster.
void large_message_reaches_gateway(scripted_cluster& cluster) {
  constexpr node gateway = 3;
  auto subscriber = cluster.send(gateway, "SUBSCRIBE news");
  cluster.wait(1s);
  for (node from : {0, 1, 2})
    cluster.context.net->between(from, gateway).bytes_per_second = 1'200'000;
  cluster.reply_to(cluster.send(0, "*3\r\n$7\r\nPUBLISH\r\n$4\r\nnews\r\n$6000000\r\n" + std::string(6 * megabyte, 'x')), 1s);
  cluster.wait(5200ms);
  cluster.check(cluster.received(subscriber).size() > 6 * megabyte, "the subscriber has the message");
  cluster.expect(gateway, "SET small value", "OK", 100ms);
}

// A chunk needs 0.8 s, and the pongs wait for it. Flows that share an uplink can be that unequal.
void one_link_trickles(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.context.net->between(leader, passive).bytes_per_second = 80'000;
  send_among_writers(cluster, leader, set_command("large", megabyte), "+OK\r\n", {leader, other}, 300ms);
  cluster.wait(15s);
  cluster.expect(passive, "STRLEN large", "1000000", 100ms);
  expect_elections(cluster, 0);
}

// In some runs, the leader transfers its leadership to the node that still lacks the large value.
void lease_holder_lags(scripted_cluster& cluster) {
  auto [leader, lagging, other] = cluster.nodes();
  for (auto from : {leader, other})
    cluster.context.net->between(from, lagging).bytes_per_second = 1'200'000;
  cluster.expect(leader, set_command("large", 4 * megabyte), "OK", 300ms);
  cluster.expect(leader, "SET small value", "OK", 300ms);
  cluster.terminate(leader);
  cluster.nodes();
  cluster.wait(10ms); // A later read would wait for the node's probe, which has started without the lease.
  cluster.expect(lagging, "STRLEN large", "4000000", 4s);
}

// Each copy needs 10 s, but the first leader gets only 4.5 s. Each election queues further copies.
void all_links_trickle(scripted_cluster& cluster) {
  cluster.set_bandwidth(400'000);
  cluster.send(cluster.nodes().leader, set_command("large", 4 * megabyte));
  cluster.wait(150s);
  for (node at : {0, 1, 2})
    cluster.expect(at, "SET small value", "OK", 10ms);
  expect_elections(cluster, 4);
}

constexpr scenario all_slow_scenarios[] = {
  {"large-value-on-slow-links", "8 MB cross each link of 100 Mbit/s once, without an election", large_value},
  {"large-value-with-separate-roles",
   "8 MB cause no election and no further copy if the roles are on six nodes",
   large_value_with_separate_roles,
   {.full_nodes = 2, .witnesses = 3, .gateways = 1, .full_nodes_vote = false, .full_nodes_lead = false}},
  {"proposing-replica-fails",
   "if the leader's node has no replica, another replica proposes within 30 ms after a kill, and 750 ms after a cut",
   proposing_replica_fails,
   {.full_nodes = 2, .witnesses = 3, .full_nodes_vote = false, .full_nodes_lead = false}},
  {"large-transaction", "30 MB cross each link of 1 Gbit/s once, without an election", large_transaction},
  {"many-large-writers", "thirty writers of 1 MB fill an uplink of 100 Mbit/s, without an election", many_large_writers},
  {"leader-fails-with-large-value", "one election suffices although its phases carry 8 MB", leader_fails_with_large_value},
  {"all-disks-are-slow", "disks of 20 MB/s under writers of 4 MB cause no election, and the status names them",
   all_disks_are_slow},
  {"one-disk-freezes", "one frozen disk delays writes by at most 300 ms, and causes no election", one_disk_freezes},
  {"needed-disk-is-slow", "a slow disk causes no election while another node is down", needed_disk_is_slow},
  {"passive-node-loses-packets",
   "a passive node with a bad link delays the others by at most 300 ms, and causes at most one election",
   passive_node_loses_packets},
  {"leader-trickles", "a leader that needs 20 s for 8 MB is replaced within 9.5 s", leader_trickles},
  {"large-message-reaches-gateway",
   "a published message crosses the slow link to a gateway once",
   large_message_reaches_gateway,
   {.gateways = 1}},
  {"one-link-trickles", "a passive node whose pongs are late asks for no election while bytes arrive", one_link_trickles},
  {"lease-holder-lags",
   "a read under a lease waits for a large value that the new leader's replica lacks",
   lease_holder_lags,
   {.options = "[leader]\nlease = \"300ms\""}},
  {"all-links-trickle", "if all links are too slow, the deadline grows, and the elections stop", all_links_trickle},
};

} // namespace slow_stories

std::span<const scenario> slow_scenarios() {
  return slow_stories::all_slow_scenarios;
}

} // namespace synod::simulation
