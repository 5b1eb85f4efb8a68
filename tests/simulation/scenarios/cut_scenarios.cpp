// Scenarios about nodes that are cut off, and about slow nodes that must not be mistaken for them.
#include "simulation/scenarios/library_client.hpp"
#include "simulation/scenarios/scenarios.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"
#include "synod/apps/simulation/workloads/local_readers.hpp"

namespace synod::simulation {

namespace cut_stories {

using namespace std::chrono_literals;
using node = scripted_cluster::node;
using request = scripted_cluster::request;

constexpr node a = 0, b = 1, c = 2, d = 3;
constexpr auto closed = "(connection closed)";

enum class direction { both, outgoing, incoming };

/// As with TCP, the messages arrive after the repair.
void cut_off(scripted_cluster& cluster, node victim, direction blocked = direction::both) {
  for (node other = 0; other < cluster.context.drawn.initial_config->nodes.size(); ++other)
    if (other != victim && blocked == direction::both)
      cluster.cut(victim, other, true);
    else if (other != victim) {
      if (blocked == direction::outgoing)
        cluster.context.net->cut(victim, other, true);
      else
        cluster.context.net->cut(other, victim, true);
    }
}

void heal(scripted_cluster& cluster, node victim) {
  for (node other = 0; other < cluster.context.drawn.initial_config->nodes.size(); ++other)
    if (other != victim)
      cluster.repair(victim, other);
}

std::set<uint64_t> sessions_at(scripted_cluster& cluster, node at) {
  std::set<uint64_t> ids;
  for (auto& [id, session] : cluster.host(at).inspect().find<replica>()->performed().sessions().all())
    ids.insert(id);
  return ids;
}

node master_at(scripted_cluster& cluster, node at) {
  auto reply = cluster.reply_to(cluster.send(at, "SENTINEL GET-MASTER-ADDR-BY-NAME any"));
  auto port = reply.find("720");
  cluster.check(port != reply.npos, "the node names a master");
  return static_cast<node>(reply[port + 3] - '1');
}

// -- late commands ----------------------------------------------------------------

/// Call it at the start of a fault. The cluster stays idle at first, so that no new slot displaces the victim's pvalues.
void expect_no_late_commands(scripted_cluster& cluster, node victim, duration length, const std::function<void()>& repair) {
  auto other = (victim + 1) % 3;
  auto end = cluster.now() + length;
  std::vector<request> late;
  for (auto* command : {"BRPOP jobs 2", "DEL lock", "SET session old"}) {
    late.push_back(cluster.send(victim, command));
    cluster.wait(10ms); // A leader proposes each one for another slot.
  }
  cluster.wait(end - cluster.now() - 30ms);
  cluster.expect(other, "MSET lock second session new", "OK", 30ms);
  cluster.expect(other, "LPUSH jobs job", "1", 30ms);
  repair();
  cluster.wait(4s);
  cluster.expect(victim, "GET lock", "second");
  cluster.expect(victim, "GET session", "new");
  cluster.expect(victim, "LPOP jobs", "job");
  for (auto sent : late)
    cluster.check(cluster.all_replies_to(sent, 0s).empty(), "the clients are disconnected without an error");
}

void cut_with_commands(scripted_cluster& cluster, node victim, duration length, direction blocked = direction::both) {
  cut_off(cluster, victim, blocked);
  expect_no_late_commands(cluster, victim, length, [&] { heal(cluster, victim); });
}

void late_commands_of_passive_node(scripted_cluster& cluster) {
  for (auto length : {2500ms, 3000ms, 5000ms})
    cut_with_commands(cluster, cluster.nodes().passive, length);
}

void late_commands_of_leader(scripted_cluster& cluster) {
  for (auto length : {2500ms, 3000ms, 5000ms})
    cut_with_commands(cluster, cluster.nodes().leader, length);
}

void late_commands_of_gateway(scripted_cluster& cluster) {
  cut_with_commands(cluster, d, 3s);
}

void late_commands_one_way(scripted_cluster& cluster) {
  cut_with_commands(cluster, cluster.nodes().passive, 3500ms, direction::outgoing);
  cut_with_commands(cluster, cluster.nodes().leader, 3500ms, direction::outgoing);
  for (auto blocked : {direction::outgoing, direction::incoming}) {
    auto victim = cluster.nodes().passive;
    cut_off(cluster, victim, blocked);
    cluster.expect(victim, "GET key", closed, 2410ms);
    cluster.wait(610ms);
    cluster.expect(victim, "SET key late", "TRYAGAIN", 10ms);
    heal(cluster, victim);
    cluster.wait(2s);
  }
}

void late_pvalues_are_adopted(scripted_cluster& cluster) {
  auto old = cluster.nodes().leader, other = (old + 1) % 3;
  cut_off(cluster, old);
  for (int i = 0; i < 8; ++i) {
    cluster.send(old, "INCR n");
    cluster.wait(10ms);
  }
  cluster.wait(3s);
  auto next = cluster.host(other).inspect().leads() ? std::exchange(other, (old + 2) % 3) : (old + 2) % 3;
  cluster.kill(next); // The third leader needs the acceptor of the first one.
  heal(cluster, old);
  cluster.wait(4s);
  cluster.expect(other, "INCR n", "1");
  cluster.check(cluster.host(other).inspect().find<replica>()->performed().commands_skipped() > 0, "late commands are decided");
}

/// The commands are sent at different times, so their retransmissions arrive up to 3 s after the pause.
void suspend_with_commands(scripted_cluster& cluster, node victim, duration length) {
  auto other = (victim + 1) % 3;
  std::vector<request> clients(4);
  for (auto& client : clients)
    cluster.await_reply(client = cluster.send(victim, "PING"));
  auto& host = cluster.host(victim);
  auto end = cluster.now() + length;
  host.suspend();
  host.clocks.set_wall_clock(0, -1'000'000);
  for (auto client : clients) {
    cluster.send_next(client, "SET key old");
    cluster.wait(625ms);
    cluster.give_up(client);
  }
  cluster.expect(other, "SET key new", "OK", 30ms);
  cluster.wait(end - cluster.now());
  host.pause(false);
  cluster.wait(7s);
  host.clocks.set_wall_clock(0, 0);
  cluster.expect(victim, "GET key", "new");
}

void host_is_suspended(scripted_cluster& cluster) {
  for (auto length : {2600ms, 4000ms}) { // Only the longer pause breaks the links.
    suspend_with_commands(cluster, cluster.nodes().passive, length);
    suspend_with_commands(cluster, cluster.nodes().leader, length);
    suspend_with_commands(cluster, d, length);
  }
}

/// The cluster has no session to close, but a command may still wait in an earlier connection.
void node_starts_cut_off(scripted_cluster& cluster) {
  auto victim = cluster.nodes().passive;
  cluster.kill(victim);
  cut_off(cluster, victim);
  cluster.start(victim);
  cluster.wait(2s);
  auto early = cluster.send(victim, "SET key first");
  cluster.check(cluster.await_reply(early, 3010ms).starts_with("TRYAGAIN"), "the node gives up 5 s after its start");
  cluster.send_next(early, "PING");
  cluster.check(cluster.await_reply(early) == "PONG", "the connection stays open during the cut");
  cluster.expect((victim + 1) % 3, "SET key new", "OK");
  heal(cluster, victim);
  cluster.wait(3s);
  cluster.send_next(early, "SET key old");
  cluster.wait(100ms);
  cluster.expect(victim, "GET key", "new");
}

/// Sends a command that waits for the gateway's first session, and repairs the fault after the client has given up.
void expect_no_command_after_wait(scripted_cluster& cluster, node victim, node other, const std::function<void()>& repair) {
  cluster.wait(500ms);
  auto early = cluster.send(victim, "SET key old");
  cluster.wait(3s);
  cluster.expect(other, "SET key new", "OK");
  repair();
  cluster.wait(3s);
  cluster.expect(victim, "GET key", "new");
  cluster.check(cluster.all_replies_to(early, 0s).empty(), "the client is disconnected without an error");
}

void node_starts_late(scripted_cluster& cluster) {
  auto victim = cluster.nodes().passive;
  cluster.kill(victim);
  cut_off(cluster, victim);
  cluster.start(victim);
  expect_no_command_after_wait(cluster, victim, (victim + 1) % 3, [&] { heal(cluster, victim); });
}

void gateway_reaches_no_replica(scripted_cluster& cluster) {
  constexpr node gateway = 5;
  cluster.kill(gateway);
  for (auto replica : {a, b})
    cluster.cut(gateway, replica, true);
  cluster.start(gateway);
  expect_no_command_after_wait(cluster, gateway, a, [&] {
    for (auto replica : {a, b})
      cluster.repair(gateway, replica);
  });
}

void passive_node_stalls(scripted_cluster& cluster) {
  auto victim = cluster.nodes().passive;
  auto writer = cluster.send(victim, "SET key first");
  cluster.await_reply(writer);
  cluster.freeze(victim);
  cluster.send_next(writer, "INCR late");
  auto connect_briefly = [&](const char* command) {
    auto visitor = cluster.send(victim, command);
    cluster.wait(100ms);
    cluster.give_up(visitor);
  };
  for (int i = 0; i < 25; ++i)
    connect_briefly("INCR late");
  cluster.host(victim).pause(false);
  cluster.check(cluster.reply_to(writer, 2520ms) == closed, "the writer is disconnected");
  writer = cluster.send(victim, "SET key second");
  for (int i = 0; i < 15; ++i) {
    cluster.check(cluster.await_reply(writer, 30ms) == "OK", "one reconnect suffices");
    connect_briefly("PING");
    cluster.send_next(writer, "SET key third");
  }
  cluster.expect(victim, "EXISTS late", "0");
}

void sessions_of_killed_gateways(scripted_cluster& cluster) {
  auto expect_sessions = [&](node at, size_t count) {
    cluster.wait(2500ms);
    cluster.check(sessions_at(cluster, at).size() == count, "only running gateways have sessions");
  };
  auto [leader, passive, other] = cluster.nodes();
  cluster.kill(leader);
  expect_sessions(other, 2);
  cluster.start(leader);
  expect_sessions(other, 3);
  for (auto at : {a, b, c})
    cluster.kill(at);
  for (auto at : {a, b, c})
    cluster.start(at);
  expect_sessions(other, 3);
}

void old_opening_is_repeated(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  std::vector<caf::message> sent;
  cluster.on_message = [&, victim = passive](node from, const caf::message& content) {
    if (from == victim && content.match_elements<message<schema::Request>>())
      sent.push_back(content);
  };
  cluster.kill(passive);
  cluster.start(passive);
  cluster.expect(passive, "INCR n", "1");
  cut_off(cluster, passive);
  cluster.send(passive, "INCR n");
  cluster.wait(500ms);
  cluster.kill(passive);
  cluster.wait(2s);
  for (auto& again : sent)
    cluster.host(leader).ask(again, [](auto&) {});
  cluster.wait(100ms);
  cluster.check(sessions_at(cluster, leader).size() == 3, "the repetition opens another session");
  cluster.wait(2400ms);
  cluster.check(sessions_at(cluster, leader).size() == 2, "that session is closed too");
  cluster.expect(other, "GET n", "1");
}

// -- failover -----------------------------------------------------------------------

/// Acts like a client that asks the other sentinels when its connection is closed.
void expect_failover(scripted_cluster& cluster, duration limit) {
  auto old = master_at(cluster, a);
  auto sentinel = old == a ? b : a;
  auto end = cluster.now() + limit;
  cut_off(cluster, old);
  cluster.expect(old, "SET key old", closed, 2210ms);
  while (master_at(cluster, sentinel) == old) {
    cluster.check(cluster.now() < end, "another master is named in time");
    cluster.expect(old, "SET key old", closed, 210ms);
  }
  cluster.expect(master_at(cluster, sentinel), "SET key new", "OK", end - cluster.now());
  cluster.wait(5s);
  heal(cluster, old);
}

// The master may disconnect its clients one round before its session is closed, and they return once.
void clients_leave_master(scripted_cluster& cluster) {
  expect_failover(cluster, 2450ms);
}

void clients_leave_lease_holder(scripted_cluster& cluster) {
  expect_failover(cluster, 2900ms);
}

void late_client_leaves(scripted_cluster& cluster) {
  cut_off(cluster, a);
  cluster.wait(3s);
  auto monitor = cluster.send(a, "PING");
  for (auto* command : {"SET key late", "GET key", "BRPOP jobs 0", "SUBSCRIBE news"}) {
    auto late = cluster.send(a, command);
    cluster.check(cluster.all_replies_to(late, 2210ms).starts_with("-TRYAGAIN"), "the client gets an error first");
  }
  cluster.send_next(monitor, "ECHO connected");
  cluster.check(cluster.reply_to(monitor) == "connected", "a client that needs no majority stays connected");
  heal(cluster, a);
}

void second_node_is_cut_off(scripted_cluster& cluster) {
  for (auto second : {b, c}) {
    cut_off(cluster, a);
    for (int i = 0; i < 20; ++i) {
      cluster.send(a, "SET key old");
      cluster.expect(second, set_command("large", 16 << 10), "OK");
      cluster.wait(400ms);
    }
    heal(cluster, a);
    for (int i = 0; i < 250; ++i) { // The gateway is busy while it returns to its own replica.
      cluster.send(a, "SET key busy");
      cluster.wait(20ms);
    }
    cut_off(cluster, second);
    cluster.expect(a, "SET key new", "OK", 1s);
    heal(cluster, second);
    cluster.wait(5s);
  }
}

void client_leaves_stopping_replica(scripted_cluster& cluster) {
  auto nodes = cluster.nodes();
  library_client subject{cluster};
  subject.expect({"INCR", "n"}, "1", 150ms);
  cluster.host(nodes.passive).announce_stop();
  cluster.wait(460ms);
  cluster.freeze(nodes.passive);
  subject.expect({"INCR", "n"}, "2", 150ms);
  subject.stop();
}

// The first cut causes a takeover, so the leaders refuse another one for a minute.
void gateway_leaves_replica_without_leader(scripted_cluster& cluster) {
  auto [first, victim, second] = cluster.nodes();
  cluster.cut(first, victim);
  cluster.wait(3s);
  cluster.repair(first, victim);
  cluster.wait(5s);
  cluster.check(cluster.nodes().leader == second, "the third node has taken over");
  cluster.cut(second, victim);
  for (int i = 0; i < 42; ++i) { // Answered reads must not keep the gateway at its replica.
    cluster.send(victim, "GET key");
    cluster.wait(100ms);
  }
  for (int i = 0; i < 20; ++i) {
    cluster.expect(victim, "SET key value", "OK", 30ms);
    cluster.wait(500ms);
  }
  cluster.check(cluster.nodes().leader == second, "the leader stays");
}

// -- no false alarms ----------------------------------------------------------------

/// After a cut or an election, a fence may replace a session without a loss.
enum class links : uint8_t { stay, are_cut };

/// Repeats `step` for 20 s. Checks that no session and no connection is closed, and that no node announces another master.
void expect_no_election(scripted_cluster& cluster, const std::function<void()>& step, links during_steps = links::stay) {
  std::map<node, request> subscribers;
  for (auto at : {a, b, c, d})
    subscribers[at] = cluster.send(at, "SUBSCRIBE +switch-master");
  cluster.wait(100ms);
  auto sessions = sessions_at(cluster, a);
  for (auto end = cluster.now() + 20s; cluster.now() < end;)
    step();
  cluster.wait(3s);
  for (auto [at, subscriber] : subscribers) {
    auto moves = std::ranges::count(cluster.received(subscriber), '*') - 1;
    cluster.check(moves == 0,
                  fmt::format("the master stays (it has moved {} times in {} elections)", moves, cluster.elections()));
    cluster.check(cluster.host(at).inspect().find<gateway>()->dropped_connections() == 0, "no client is disconnected");
  }
  // The gateway-only node may move to a faster replica, which replaces its session without a loss.
  auto open = sessions_at(cluster, a);
  if (during_steps == links::stay && cluster.elections() == 0)
    cluster.check(std::ranges::count_if(sessions, [&](auto id) { return open.contains(id); }) >= 3, "the sessions stay open");
  for (auto id : sessions)
    cluster.check(!cluster.context.checks->expected().history_of(id).was_silent, "no session counts as silent");
}

void write_everywhere(scripted_cluster& cluster) {
  for (auto at : {a, b, c, d})
    cluster.send(at, "INCR n");
  cluster.wait(500ms);
}

// The victim wins an election when it returns, and loses the next one.
void no_election_with_short_cuts(scripted_cluster& cluster) {
  auto victim = cluster.nodes().passive;
  auto step = [&] {
    for (auto length : {500ms, 800ms, 1600ms}) {
      cut_off(cluster, victim);
      auto write = cluster.send(victim, "SET key value");
      cluster.wait(length);
      heal(cluster, victim);
      cluster.check(cluster.reply_to(write) == "OK", "the write only waits");
      cluster.wait(730ms);
    }
  };
  expect_no_election(cluster, step, links::are_cut);
}

// After a loss of packets for 1.2 s, TCP stays silent for up to 1.6 s.
void no_election_with_short_outages(scripted_cluster& cluster) {
  auto step = [&] {
    std::vector<request> writes;
    for (auto at : {a, b, c, d}) {
      cut_off(cluster, at);
      writes.push_back(cluster.send(at, "SET key value"));
    }
    cluster.wait(1600ms);
    for (auto at : {a, b, c, d})
      heal(cluster, at);
    for (auto write : writes)
      cluster.check(cluster.reply_to(write, 2600ms) == "OK", "the write only waits");
    cluster.wait(2730ms);
  };
  expect_no_election(cluster, step, links::are_cut);
}

void no_election_with_slow_network(scripted_cluster& cluster) {
  expect_no_election(cluster, [&] {
    cluster.set_latency(100ms);
    write_everywhere(cluster);
  });
}

void no_election_with_congested_link(scripted_cluster& cluster) {
  auto leader = cluster.nodes().leader;
  expect_no_election(cluster, [&] {
    for (auto to : {a, b, c})
      cluster.context.net->between(d, to).bytes_per_second = 20'000;
    cluster.expect(d, set_command("large", 60'000), "OK");
    cluster.expect(leader, "DEL large", "1");
  });
}

void client_waits_for_large_values(scripted_cluster& cluster) {
  library_client subject{cluster};
  subject.expect({"INCR", "n"}, "1", 150ms);
  cluster.set_bandwidth(2'500'000);
  const std::string value(4'000'000, 'v');
  unsigned copies = 0;
  cluster.on_message = [&, home = cluster.nodes().leader](node from, const caf::message& content) {
    copies += from == home && content.match_elements<message<schema::Request>>();
  };
  subject.expect({"APPEND", "large", value}, "4000000", 7s);
  subject.expect({"GETDEL", "large"}, '"' + value + '"', 2s);
  cluster.check(copies == 2, "each request is sent once");
  cluster.on_message = {};
  subject.stop();
}

void gateways_wait_for_large_values(scripted_cluster& cluster) {
  cluster.set_bandwidth(2'500'000);
  for (auto at : {cluster.nodes().passive, d}) {
    std::vector<request> writes(16);
    for (auto& write : writes)
      write = cluster.send(at, set_command("large", 1'000'000));
    for (int i = 0; i < 14; ++i) {
      cluster.wait(500ms);
      for (auto other : {a, b, c, d}) {
        writes.push_back(cluster.send(other, "SET small value"));
        cluster.check(cluster.readiness(other) == "ok", "all nodes stay ready");
      }
    }
    for (auto write : writes)
      cluster.check(cluster.reply_to(write, 20s) == "OK", "the write only waits");
  }
}

void no_election_with_slow_disks(scripted_cluster& cluster) {
  expect_no_election(cluster, [&] {
    for (auto at : {a, b, c})
      cluster.host(at).slow_down_disk(400ms);
    write_everywhere(cluster);
  });
}

// Only some acceptors store a write that arrives as a stall ends, so only some replicas may answer reads.
void no_election_with_stalled_disks(scripted_cluster& cluster) {
  expect_no_election(cluster, [&] {
    for (auto at : {a, b, c})
      cluster.host(at).slow_down_disk(7s);
    write_everywhere(cluster);
  });
}

/// Each burst keeps all replicas busy for 6 s, while their loops run.
void no_election_with_overload(scripted_cluster& cluster) {
  cluster.slow_down({"INCR", 30ms, 30'000'000});
  expect_no_election(cluster, [&] {
    auto master = master_at(cluster, d);
    for (int i = 0; i < 200; ++i)
      cluster.send(master, "INCR n");
    cluster.wait(7s);
  });
}

// The load exceeds the capacity of any node.
void no_election_with_slow_master(scripted_cluster& cluster) {
  expect_no_election(cluster, [&] {
    auto master = master_at(cluster, d);
    for (auto at : {a, b, c})
      cluster.host(at).slow_down(at == master ? 3ms : 0ms);
    for (int i = 0; i < 20; ++i)
      cluster.send(master, "INCR n");
    cluster.wait(500ms);
  });
  cluster.check(cluster.elections() > 0, "the load causes an election");
}

constexpr scenario_cluster with_gateway{.gateways = 1};

// -- local reads ------------------------------------------------------------------

void local_reads_without_majority(scripted_cluster& cluster) {
  local_readers readers{cluster.context, {"GET", "route"}};
  auto [leader, victim, other] = cluster.nodes();
  auto restart = [&, victim = victim] {
    cluster.terminate(victim);
    cluster.start(victim);
  };
  auto& latest = readers.latest(victim);
  restart();
  cluster.expect(leader, "SET route old", "OK");
  cluster.wait(2s);
  for (auto end = cluster.now() + 1s; cluster.now() < end; cluster.wait(10ms))
    cluster.check(latest.text == "\"old\"" && latest.age <= 220ms, "a connected node has an age of at most 220 ms");
  cut_off(cluster, victim);
  cluster.expect(leader, "SET route new", "OK");
  cluster.wait(60s);
  cluster.check(latest.text == "\"old\"" && latest.age > 59s && latest.age < 61s, "the age of an isolated node grows");
  restart();
  cluster.wait(1s);
  cluster.check(latest.text.ends_with("since its start"), "a restarted node refuses local reads: " + latest.text);
  heal(cluster, victim);
  cluster.wait_until("the node reads the new value", scripted_cluster::patience, [&] { return latest.text == "\"new\""; });
}

constexpr scenario all_cut_scenarios[] = {
  {"late-commands-of-passive-node", "the commands of a node that is cut off for 2.5 s or more never take effect",
   late_commands_of_passive_node},
  {"late-commands-of-leader", "the commands of a leader that is cut off for 2.5 s or more never take effect",
   late_commands_of_leader},
  {"late-commands-of-gateway", "the commands of a gateway-only node that is cut off never take effect", late_commands_of_gateway,
   with_gateway},
  {"late-commands-one-way", "a node whose links work in one direction counts as cut off within 2.4 s", late_commands_one_way},
  {"late-pvalues-are-adopted", "replicas skip the late commands that a later leader adopts", late_pvalues_are_adopted},
  {"host-is-suspended", "commands that TCP retransmits after a pause of the host never take effect", host_is_suspended,
   with_gateway},
  {"node-starts-cut-off", "a node that starts without a majority closes its connections on its return", node_starts_cut_off},
  {"node-starts-late", "a command that waits 3 s for the first links of a node never takes effect", node_starts_late},
  {"gateway-reaches-no-replica",
   "a command that waits 3 s at a gateway that reaches only the acceptors never takes effect",
   gateway_reaches_no_replica,
   {.full_nodes = 2, .witnesses = 3, .gateways = 1, .full_nodes_vote = false}},
  {"passive-node-stalls", "after a stall of 2.5 s, writers wait only for one reconnect, although short connections arrive",
   passive_node_stalls},
  {"sessions-of-killed-gateways", "the session of a killed gateway ends within 2.5 s, also after a restart of all nodes",
   sessions_of_killed_gateways},
  {"old-opening-is-repeated", "a repeated opening does not revive a closed session", old_opening_is_repeated},
  {"clients-leave-master", "the clients of a master that is cut off are served again within 2.45 s", clients_leave_master},
  {"clients-leave-master-without-leader",
   "clients leave a master that is cut off within 2.45 s if a witness leads",
   clients_leave_master,
   {.full_nodes = 2, .witnesses = 3, .full_nodes_lead = false}},
  {"clients-leave-lease-holder",
   "a lease of 2 s delays the failover of clients to at most 2.9 s",
   clients_leave_lease_holder,
   {.options = "[leader]\nlease = \"2s\""}},
  {"late-client-leaves", "a node that is cut off disconnects a client within 2.2 s after refusing its command",
   late_client_leaves},
  {"second-node-is-cut-off",
   "5 s after its own cut, a node serves while another one is cut off",
   second_node_is_cut_off,
   {.options = "[replica]\nsnapshot-after = \"64KiB\""}},
  {"local-reads-without-majority", "an isolated node answers local reads with a growing age, and refuses them after a restart",
   local_reads_without_majority},
  {"client-leaves-stopping-replica", "a client actor leaves the replica of a stopping node within 460 ms",
   client_leaves_stopping_replica},
  {"gateway-leaves-replica-without-leader", "a gateway uses another replica within 4.2 s if only its own has lost the leader",
   gateway_leaves_replica_without_leader},
  {"client-waits-for-large-values", "a client actor stays with its replica while a request or a reply needs seconds",
   client_waits_for_large_values},
  {"gateways-wait-for-large-values", "no command fails while large values queue for longer than request-timeout",
   gateways_wait_for_large_values, with_gateway},
  {"no-election-with-short-cuts", "repeated cuts of up to 1.6 s close nothing, and keep the master", no_election_with_short_cuts,
   with_gateway},
  {"no-election-with-short-outages", "repeated silences of 1.6 s on all links close nothing", no_election_with_short_outages,
   with_gateway},
  {"no-election-with-slow-network", "a latency of 100 ms closes nothing, and keeps the master", no_election_with_slow_network,
   with_gateway},
  {"no-election-with-congested-link", "values that block a link for 3 s close nothing, and keep the master",
   no_election_with_congested_link, with_gateway},
  {"no-election-with-slow-disks", "slow disks close nothing, and keep the master", no_election_with_slow_disks, with_gateway},
  {"no-election-with-stalled-disks", "disks that stall for 7 s close nothing, and keep the master",
   no_election_with_stalled_disks, with_gateway},
  {"no-election-with-overload", "replicas that are busy for 6 s close nothing, and keep the master", no_election_with_overload,
   with_gateway},
  {"no-election-with-slow-master", "load that overloads the master closes nothing, and keeps the master",
   no_election_with_slow_master, with_gateway},
};

} // namespace cut_stories

std::span<const scenario> cut_scenarios() {
  return cut_stories::all_cut_scenarios;
}

} // namespace synod::simulation
