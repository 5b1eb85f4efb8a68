// Scenarios about replicas that lag, that are distant, or that have been absent.
#include "simulation/scenarios/library_client.hpp"
#include "simulation/scenarios/scenarios.hpp"
#include "synod/actors/leader/thrifty_quorum.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

namespace lag_stories {

using namespace std::chrono_literals;
using node = scripted_cluster::node;
using request = scripted_cluster::request;

// -- a slow link ------------------------------------------------------------------

/// Limits each link to the node. 0 means unlimited.
void limit_links_to(scripted_cluster& cluster, node slow, uint64_t bytes_per_second = 1'250'000) {
  for (node from = 0; from < cluster.context.drawn.initial_config->nodes.size(); ++from)
    if (from != slow)
      cluster.context.net->between(from, slow).bytes_per_second = bytes_per_second;
}

/// Writes 17 Mbit/s at `writer`. Checks that each command at `reader` ends within 12 s.
void outpace(scripted_cluster& cluster, node writer, node reader, duration length) {
  std::deque<std::pair<request, duration>> waiting;
  for (auto end = cluster.now() + length; cluster.now() < end;) {
    auto next = cluster.now() + 470ms;
    cluster.expect(writer, set_command("large", 1'000'000), "OK", 470ms);
    for (auto* command : {"GET small", "SET small value"})
      waiting.emplace_back(cluster.send(reader, command), cluster.now());
    cluster.wait(next - cluster.now());
    for (; cluster.now() - waiting.front().second > 11s; waiting.pop_front())
      cluster.check(cluster.reply_to(waiting.front().first, 12s) != "(connection closed)", "no client is disconnected");
  }
}

void expect_behind(scripted_cluster& cluster, node slow) {
  auto readiness = cluster.readiness(slow);
  cluster.check(readiness.starts_with("lagging"), "the node is unready, and reports: " + readiness);
  cluster.check(cluster.problems(slow).contains("replica-behind: "), "the status names the lag");
}

void expect_recovery(scripted_cluster& cluster, node slow) {
  limit_links_to(cluster, slow, 125'000'000);
  cluster.wait(3s);
  cluster.check(cluster.readiness(slow, true) == "ok" && cluster.problems(slow).empty(), "the node is well again");
  cluster.expect(slow, "STRLEN large", "1000000", 10ms);
  cluster.check(cluster.elections() == 0, "there is no election");
}

void replica_falls_behind(scripted_cluster& cluster) {
  auto [leader, slow, other] = cluster.nodes();
  limit_links_to(cluster, slow);
  outpace(cluster, leader, slow, 4s);
  cluster.check(cluster.ok_to_stop(other).contains("lags by"), "ok-to-stop refuses before the node is unready");
  outpace(cluster, leader, slow, 4s);
  expect_behind(cluster, slow);
  outpace(cluster, leader, slow, 16s);
  expect_behind(cluster, slow);
  cluster.check(cluster.ok_to_stop(leader) != "yes" && cluster.ok_to_stop(slow) == "yes", "only the slow node may stop");
  auto move = cluster.start_ctl("move-leader", slow);
  cluster.wait_until("move-leader ends", 1s, [&] { return !move->is_waiting(); });
  cluster.check(!move->is_done() && move->text().contains("lags by"), "move-leader refuses the node");
  cluster.expect(slow, "SET small value", "OK", 100ms); // Its gateway uses another replica.
  expect_recovery(cluster, slow);
}

void leader_moves_to_restarted_node(scripted_cluster& cluster) {
  auto [leader, slow, other] = cluster.nodes();
  cluster.kill(slow);
  outpace(cluster, leader, leader, 10s);
  limit_links_to(cluster, slow, 100'000);
  cluster.start(slow);
  cluster.wait_until("the replica is behind", 9s,
                     [&, slow = slow] { return cluster.problems(slow).contains("replica-behind: "); });
  cluster.wait(500ms);
  auto move = cluster.start_ctl("move-leader", slow);
  cluster.wait(500ms);
  cluster.check(move->is_waiting(), "move-leader waits, and reports: " + move->text());
  limit_links_to(cluster, slow, 125'000'000);
  cluster.wait_until("move-leader ends", 14s, [&] { return !move->is_waiting(); });
  cluster.check(move->is_done(), "move-leader succeeds, and reports: " + move->text());
}

void two_of_five_fall_behind(scripted_cluster& cluster) {
  auto [leader, slow, second] = cluster.nodes();
  library_client subject{cluster}; // The client tries the two slow replicas first.
  subject.expect({"INCR", "n"}, "1", 150ms);
  for (auto at : {slow, second})
    limit_links_to(cluster, at);
  outpace(cluster, leader, slow, 12s);
  subject.expect({"INCR", "n"}, "2", 150ms);
  subject.stop();
  for (node at = 0; at < 5; ++at) {
    auto is_slow = at == slow || at == second;
    cluster.check((cluster.readiness(at) != "ok") == is_slow, "only the slow nodes are unready");
    cluster.check((cluster.ok_to_stop(at) == "yes") == is_slow, "only the slow nodes may stop");
  }
}

// The leader has chosen the first replica to propose. A slow link to that one would slow down all writes, and cause no lag.
void separate_replica_falls_behind(scripted_cluster& cluster) {
  constexpr node proposer = 0, slow = 1, gateway = 5;
  cluster.wait(1s);
  limit_links_to(cluster, slow);
  outpace(cluster, proposer, slow, 14s);
  expect_behind(cluster, slow);
  cluster.check(cluster.ok_to_stop(proposer) != "yes", "the only current replica must not stop");
  for (auto at : {slow, gateway})
    cluster.expect(at, "SET small value", "OK", 100ms);
  expect_recovery(cluster, slow);
}

void most_replicas_fall_behind(scripted_cluster& cluster) {
  constexpr node proposer = 0, slow = 1, second = 2;
  cluster.wait(1s);
  for (auto at : {slow, second})
    limit_links_to(cluster, at);
  outpace(cluster, proposer, slow, 14s);
  for (auto at : {slow, second}) {
    expect_behind(cluster, at);
    cluster.expect(at, "SET small value", "OK", 100ms);
  }
  cluster.check(cluster.readiness(proposer, true) == "ok", "the current replica stays ready");
  cluster.check(cluster.ok_to_stop(proposer) != "yes", "the only current replica must not stop");
  limit_links_to(cluster, second, 125'000'000);
  for (auto at : {slow, second})
    expect_recovery(cluster, at);
}

void client_leaves_lagging_replica(scripted_cluster& cluster) {
  auto [leader, slow, other] = cluster.nodes();
  library_client subject{cluster};
  subject.expect({"INCR", "n"}, "1", 150ms);
  limit_links_to(cluster, slow);
  outpace(cluster, leader, leader, 9s);
  subject.expect({"INCR", "n"}, "2", 150ms);
  subject.stop();
}

void leader_dies_while_replica_lags(scripted_cluster& cluster) {
  auto [leader, slow, other] = cluster.nodes();
  limit_links_to(cluster, slow);
  outpace(cluster, leader, leader, 30s);
  cluster.kill(leader);
  for (auto end = cluster.now() + 40s; cluster.now() < end; cluster.wait(100ms))
    cluster.expect(other, "SET small value", "OK", 5s);
  cluster.check(cluster.readiness(slow, true) == "ok", "the slow node has caught up");
}

// -- regions ----------------------------------------------------------------------

void reads_use_nearest_majority(scripted_cluster& cluster) {
  std::array<node, 3> order{0, 1, 2};
  do {
    auto [east, middle, west] = order;
    cluster.set_latency(east, middle, 15ms);
    cluster.set_latency(middle, west, 35ms);
    cluster.set_latency(east, west, 50ms);
    cluster.wait(1s);
    for (auto [at, round_trip] : {std::pair{east, 30ms}, {middle, 30ms}, {west, 70ms}})
      for (int i = 0; i < 10; ++i)
        cluster.expect(at, "GET started", "yes", round_trip + 3ms);
  } while (std::ranges::next_permutation(order).found);
}

// -- the log of a returned node ---------------------------------------------------

/// Restores from a node that has missed 100 of 300 writes, and has then served them. Returns its number of snapshots.
uint64_t restore_from_returned(scripted_cluster& cluster, bool has_election) {
  constexpr node absent = 0; // The first name connects to both peers at once, so the acceptors can prove the missed values.
  constexpr node leader = 1, other = 2;
  cluster.start_election(leader);
  cluster.wait(1s);
  auto count_to = [&, count = 0](int last) mutable {
    while (count < last)
      cluster.expect(leader, "INCR n", std::to_string(++count));
  };
  count_to(100);
  cluster.kill(absent);
  count_to(200);
  if (has_election)
    cluster.start_election(other);
  cluster.wait(6s);
  for (auto peer : {leader, other}) // The node gets a p2a of the latest ballot before it learns the older pvalues.
    cluster.set_latency(absent, peer, 20ms);
  cluster.start(absent);
  for (int i = 0; i < 100; ++i, cluster.wait(10ms))
    cluster.expect(other, "SET other value", "OK");
  cluster.expect(absent, "GET n", "200");
  count_to(300);
  cluster.expect(absent, "GET n", "300");
  cluster.wait(2s);
  cluster.expect(cluster.start(cluster.restore({cluster.host(absent).disk().copy()}, false)), "GET n", "300");
  return cluster.host(absent).inspect().find<replica>()->parts().snapshots.taken();
}

void returned_node_has_all(scripted_cluster& cluster) {
  cluster.check(restore_from_returned(cluster, false) == 0, "the node needs no snapshot");
}

/// With rare seeds, one link comes up so late that the leader decides the missed slots again. The node then needs no snapshot.
void returned_node_missed_election(scripted_cluster& cluster) {
  cluster.check(restore_from_returned(cluster, true) <= 1, "the node needs at most one snapshot");
}

/// The node connects during phase 2 of a slot. The decision is faster than the node's answer to a reminder. The node keeps
/// running and misses no other slot, because a replica that catches up would pass the value to its acceptor.
void node_returns_before_decision(scripted_cluster& cluster) {
  auto [leader, absent, other] = cluster.nodes();
  auto is_connected = [&, at = leader] { return !cluster.problems(at).contains("not connected"); };
  auto await_link = [&](bool is_up) { // `wait_until` cannot ask for a status, because the request itself waits.
    for (auto end = cluster.now() + 1s; is_connected() != is_up; cluster.wait(1ms))
      cluster.check(cluster.now() < end, is_up ? "the node returns" : "the leader loses the node");
  };
  cluster.set_latency(leader, absent, 10ms);
  cluster.reset_connection(leader, absent);
  await_link(false);
  cluster.cut(leader, other, true);
  auto write = cluster.send(leader, "INCR n");
  cluster.wait_until_sent(leader, "p2a");
  await_link(true);
  cluster.repair(leader, other);
  cluster.check(cluster.reply_to(write) == "1" && cluster.elections() == 0, "the write succeeds without an election");
  cluster.wait(2s);
  cluster.expect(absent, "GET n", "1");
  cluster.expect(cluster.start(cluster.restore({cluster.host(absent).disk().copy()}, false)), "GET n", "1");
}

// -- the logs after a leadership transfer -----------------------------------------

/// Writes before, during and after `transfer`. The leader defers the p2a's to `far` meanwhile. Then restores from that node
/// alone.
void restore_after_transfer(scripted_cluster& cluster, node writer, node far, const std::function<void()>& transfer) {
  int count = 0;
  auto write_for = [&](duration length) {
    for (auto end = cluster.now() + length; cluster.now() < end; cluster.wait(1ms))
      cluster.expect(writer, "INCR n", std::to_string(++count));
  };
  cluster.set_latency(cluster.nodes().leader, far, 2ms);
  write_for(2s);
  cluster.wait(2 * thrifty_quorum::max_delay); // The transfer then comes in the middle of a delay, with every seed.
  write_for(thrifty_quorum::max_delay / 3);
  transfer();
  write_for(300ms);
  cluster.check(cluster.elections() == 1, "there is one election");
  cluster.expect(far, "GET n", std::to_string(count));
  cluster.wait(1s);
  cluster.check(cluster.host(far).inspect().find<replica>()->parts().snapshots.taken() == 0, "the node needs no snapshot");
  cluster.expect(cluster.start(cluster.restore({cluster.host(far).disk().copy()}, false)), "GET n", std::to_string(count));
}

template <bool MovesToFarNode>
void moved_leader_leaves_no_gap(scripted_cluster& cluster) {
  auto [leader, near, far] = cluster.nodes();
  std::shared_ptr<change_command> move;
  restore_after_transfer(cluster, leader, far,
                         [&, to = MovesToFarNode ? far : near] { move = cluster.start_ctl("move-leader", to); });
}

void stopped_leader_leaves_no_gap(scripted_cluster& cluster) {
  auto [leader, near, far] = cluster.nodes();
  restore_after_transfer(cluster, near, far, [&, leader = leader] { cluster.terminate(leader); });
}

constexpr scenario all_lag_scenarios[] = {
  {"replica-falls-behind", "a node that receives 10 of 17 Mbit/s is unready within 9 s, and its clients wait at most 12 s",
   replica_falls_behind},
  {"leader-moves-to-restarted-node", "move-leader waits while the replica catches up after a restart",
   leader_moves_to_restarted_node},
  {"two-of-five-fall-behind",
   "two equally slow nodes of five are both unready, and no other node may stop",
   two_of_five_fall_behind,
   {.full_nodes = 5}},
  {"separate-replica-falls-behind",
   "with the roles apart, a replica on a slow link is unready, and all gateways use the other one",
   separate_replica_falls_behind,
   {.full_nodes = 2, .witnesses = 3, .gateways = 1, .full_nodes_vote = false, .full_nodes_lead = false}},
  {"most-replicas-fall-behind",
   "two equally slow replicas of three are both unready if their nodes have no acceptor",
   most_replicas_fall_behind,
   {.witnesses = 3, .full_nodes_vote = false, .full_nodes_lead = false}},
  {"client-leaves-lagging-replica", "a library's client leaves a replica that is behind", client_leaves_lagging_replica},
  {"leader-dies-while-replica-lags", "if the majority needs a node that lags on a link of 10 Mbit/s, writes wait at most 5 s",
   leader_dies_while_replica_lags},
  {"reads-use-nearest-majority", "with round trips of 30, 70 and 100 ms, reads take 30, 30 and 70 ms, for every order of ids",
   reads_use_nearest_majority},
  {"returned-node-has-all", "the log of a node that was absent has all writes that the node has served", returned_node_has_all},
  {"returned-node-missed-election", "a snapshot covers the missed writes that an acceptor cannot keep after its promise",
   returned_node_missed_election},
  {"node-returns-before-decision", "a returning node gets the p2a of a slot whose decision it gets",
   node_returns_before_decision},
  {"move-leaves-no-gap", "after move-leader under steady writes, a node outside the thrifty quorum has all writes in its log",
   moved_leader_leaves_no_gap<false>},
  {"move-to-far-node-leaves-no-gap", "the same holds if that node becomes the leader", moved_leader_leaves_no_gap<true>},
  {"stop-leaves-no-gap", "the same holds after a clean stop of the leader", stopped_leader_leaves_no_gap},
};

} // namespace lag_stories

std::span<const scenario> lag_scenarios() {
  return lag_stories::all_lag_scenarios;
}

} // namespace synod::simulation
