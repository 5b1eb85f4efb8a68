// Scenarios about how clients find a node, and how a gateway finds a replica.
#include "simulation/scenarios/scenarios.hpp"
#include "simulation/scenarios/sentinel_client.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

namespace sentinel_stories {

using namespace std::chrono_literals;
using node = scripted_cluster::node;
using request = scripted_cluster::request;

constexpr node a = 0, b = 1, c = 2, d = 3;

std::string port_of(node of) {
  return std::to_string(7201 + of);
}

bool mentions(const std::string& text, const std::string& part) {
  return text.contains(part);
}

std::string reply_of(scripted_cluster& cluster, node at, const std::string& command) {
  return cluster.reply_to(cluster.send(at, command), 10ms);
}

/// Returns the node that `at` names, or `nullopt` if it names none.
std::optional<node> named_by(scripted_cluster& cluster, node at) {
  auto reply = reply_of(cluster, at, "SENTINEL GET-MASTER-ADDR-BY-NAME any");
  for (auto named : {a, b, c, d})
    if (mentions(reply, port_of(named)))
      return named;
  return std::nullopt;
}

void expect_named(scripted_cluster& cluster, std::initializer_list<node> asked, std::optional<node> master) {
  for (auto at : asked)
    cluster.check(named_by(cluster, at) == master,
                  fmt::format("node {} names {}", cluster.host(at).name(), master ? cluster.host(*master).name() : "no master"));
}

/// Returns the master, and then the other two nodes.
std::array<node, 3> await_master(scripted_cluster& cluster) {
  cluster.wait(1300ms);
  auto master = named_by(cluster, a).value_or(a);
  expect_named(cluster, {a, b, c}, master);
  return {master, (master + 1) % 3, (master + 2) % 3};
}

request subscribe(scripted_cluster& cluster, node at) {
  auto subscriber = cluster.send(at, "SUBSCRIBE +switch-master");
  cluster.wait_until("SUBSCRIBE is confirmed", 1s, [&] { return mentions(cluster.received(subscriber), ":1\r\n"); });
  return subscriber;
}

/// Checks that the other nodes announce the same new master within `limit`, and keep it when the old one is back.
void expect_switch(scripted_cluster& cluster, duration limit, const std::function<void(node)>& lose,
                   const std::function<void(node)>& regain) {
  auto nodes = await_master(cluster);
  auto old = nodes[0];
  std::array subscribers{subscribe(cluster, nodes[1]), subscribe(cluster, nodes[2])};
  auto have_received = [&](const std::string& text) {
    return std::ranges::all_of(subscribers, [&](auto subscriber) { return mentions(cluster.received(subscriber), text); });
  };
  lose(old);
  auto from_old = fmt::format("mymaster 127.0.0.1 {} 127.0.0.1 ", port_of(old));
  cluster.wait_until("the other nodes publish +switch-master", limit, [&] { return have_received(from_old); });
  auto next = named_by(cluster, nodes[1]).value_or(old);
  cluster.check(next != old && have_received(from_old + port_of(next)), "both nodes announce the master that they name");
  auto received = cluster.received(subscribers[0]);
  regain(old);
  cluster.wait(5s);
  expect_named(cluster, {a, b, c}, next);
  cluster.check(cluster.received(subscribers[0]) == received, "the node that returns causes no further message");
}

void cut_off(scripted_cluster& cluster, node victim) {
  cluster.cut(victim, (victim + 1) % 3);
  cluster.cut(victim, (victim + 2) % 3);
}

void reconnect(scripted_cluster& cluster, node victim) {
  cluster.repair(victim, (victim + 1) % 3);
  cluster.repair(victim, (victim + 2) % 3);
}

void master_is_killed(scripted_cluster& cluster) {
  expect_switch(cluster, 100ms, [&](node old) { cluster.kill(old); }, [&](node old) { cluster.start(old); });
}

void master_freezes(scripted_cluster& cluster) {
  expect_switch(cluster, 2250ms, [&](node old) { cluster.freeze(old); }, [&](node old) { cluster.host(old).pause(false); });
}

void master_is_cut_off(scripted_cluster& cluster) {
  expect_switch(cluster, 2250ms, [&](node old) { cut_off(cluster, old); }, [&](node old) { reconnect(cluster, old); });
}

void master_stops(scripted_cluster& cluster) {
  expect_switch(
    cluster, 10ms, [&](node old) { cluster.host(old).stop_gateway(); },
    [&](node old) {
      cluster.terminate(old);
      cluster.start(old);
    });
}

void successor_is_leader(scripted_cluster& cluster) {
  for (int i = 0; i < 4; ++i) {
    auto old = cluster.nodes().leader;
    expect_named(cluster, {a, b, c}, old);
    cluster.freeze(old);
    cluster.wait(2500ms);
    cluster.host(old).pause(false);
    cluster.wait(3s);
  }
  cluster.check(cluster.elections() > 0, "the leader changes");
}

// -- no move while commands can take effect -----------------------------------------

/// Three clients, each of which asks another sentinel first.
struct sentinel_clients {
  explicit sentinel_clients(scripted_cluster& cluster) : all{{cluster, a}, {cluster, b}, {cluster, c}} { expect_service(); }

  void expect_service(duration limit = scripted_cluster::patience) {
    for (auto& client : all)
      client.expect_service(limit);
  }
  unsigned total(unsigned (sentinel_client::*count)() const) const {
    return (all[0].*count)() + (all[1].*count)() + (all[2].*count)();
  }
  bool have_stayed() const { return total(&sentinel_client::announcements) + total(&sentinel_client::reconnects) == 0; }

  sentinel_client all[3];
};

void move_leader(scripted_cluster& cluster, node to) {
  auto move = cluster.start_ctl("move-leader", to);
  cluster.wait_until("move-leader succeeds", 5s, [&] { return move->is_done(); });
}

/// As with TCP, the messages of other nodes arrive after the repair.
void hold_messages(scripted_cluster& cluster, node victim, bool on) {
  for (auto other : {(victim + 1) % 3, (victim + 2) % 3}) {
    if (on)
      cluster.cut(victim, other, true);
    else
      cluster.repair(victim, other);
  }
}

void lose_packets(scripted_cluster& cluster, node victim, bool on) {
  hold_messages(cluster, victim, on);
  cluster.context.connections->suspend(victim, on);
  if (on)
    cluster.context.net->cut(victim, cluster.client_index(), true);
  else
    cluster.context.net->repair(victim, cluster.client_index());
}

void suspend(scripted_cluster& cluster, node victim, bool on) {
  if (on)
    cluster.host(victim).suspend();
  else
    cluster.host(victim).pause(false);
}

void freeze(scripted_cluster& cluster, node victim, bool on) {
  cluster.host(victim).pause(on);
}

/// Returns outages of 0.3 to 4 s, in steps of 0.4 s. The seed shifts them.
std::vector<duration> outage_lengths(scripted_cluster& cluster) {
  std::vector<duration> lengths;
  for (auto length = random_stream{cluster.context.drawn.options.seed, "outages"}.between(300ms, 700ms); length <= 4s;
       length += 400ms)
    lengths.push_back(length);
  return lengths;
}

template <void (*Fault)(scripted_cluster&, node, bool)>
void outages_undo_no_write(scripted_cluster& cluster) {
  sentinel_clients clients{cluster};
  for (auto length : outage_lengths(cluster)) {
    auto master = await_master(cluster)[0];
    Fault(cluster, master, true);
    cluster.wait(length);
    Fault(cluster, master, false);
    cluster.wait(length + 200ms); // TCP has resent everything.
    clients.expect_service(1s);
    cluster.check(length > 1700ms || clients.have_stayed(), "an outage of up to 1.7 s moves no client");
  }
  cluster.check(clients.total(&sentinel_client::announcements) > 0, "longer outages move the master");
}

void master_loses_one_link(scripted_cluster& cluster) {
  auto [master, other, third] = await_master(cluster);
  sentinel_clients clients{cluster};
  for (auto leader : {master, third}) {
    move_leader(cluster, leader);
    cluster.reset_connection(master, other);
    cluster.wait(2s);
    cluster.cut(master, other, true);
    cluster.wait(6s);
    expect_named(cluster, {a, b, c}, master);
    cluster.repair(master, other);
    cluster.wait(3s);
    clients.expect_service(1s);
  }
  cluster.check(clients.have_stayed(), "no client moves");
}

/// To the other two nodes, the master seems to be killed. But it still has commands to send.
void master_loses_all_connections(scripted_cluster& cluster) {
  auto [master, other, third] = await_master(cluster);
  sentinel_clients clients{cluster};
  hold_messages(cluster, master, true);
  cluster.wait(150ms);
  for (auto peer : {other, third})
    cluster.reset_connection(master, peer);
  cluster.wait(1s);
  hold_messages(cluster, master, false);
  cluster.wait(2s);
  clients.expect_service(1s);
  cluster.check(await_master(cluster)[0] != master, "the master is replaced");
}

/// No takeover repairs this cut, because the witness has no leader. The other node cannot write for as long as the cut lasts.
void two_gateways_lose_their_link(scripted_cluster& cluster) {
  auto master = named_by(cluster, a).value_or(a);
  sentinel_client client{cluster, master};
  cluster.reset_connection(a, b);
  cluster.wait(2s);
  cluster.cut(a, b, true);
  cluster.wait(8s);
  client.expect_service(1s);
  cluster.repair(a, b);
  cluster.wait(3s);
  client.expect_service(1s);
  expect_named(cluster, {a, b}, master);
  cluster.check(client.announcements() == 0, "no client moves");
}

void master_lags(scripted_cluster& cluster) {
  auto [master, leader, third] = await_master(cluster);
  sentinel_clients clients{cluster};
  move_leader(cluster, leader);
  cluster.context.net->between(leader, master).bytes_per_second = cluster.context.net->between(third, master).bytes_per_second =
    1'250'000;
  for (int i = 0; i < 24; ++i, cluster.wait(450ms))
    cluster.expect(leader, set_command("large", 1'000'000), "OK");
  cluster.check(cluster.readiness(master).starts_with("lagging"), "the master is unready");
  cluster.set_bandwidth(0);
  cluster.wait(3s);
  clients.expect_service(1s);
  cluster.check(clients.have_stayed(), "no client moves");
}

void master_only_sends(scripted_cluster& cluster) {
  auto [master, other, third] = await_master(cluster);
  sentinel_clients clients{cluster};
  for (auto peer : {other, third})
    cluster.context.net->cut(peer, master, true);
  cluster.wait(2900ms);
  cluster.check(named_by(cluster, other).value_or(master) != master, "the master is replaced");
  for (auto peer : {other, third})
    cluster.context.net->repair(peer, master);
  cluster.wait(3s);
  clients.expect_service(1s);
}

void masters_restart(scripted_cluster& cluster) {
  sentinel_clients clients{cluster};
  for (int i = 0; i < 3; ++i) {
    auto master = await_master(cluster)[0];
    cluster.host(master).announce_stop();
    cluster.wait(1s);
    expect_named(cluster, {a, b, c}, master);
    cluster.host(master).stop_gateway();
    cluster.wait(10ms);
    cluster.terminate(master);
    clients.expect_service(600ms); // A lookup may have waited for the stopped gateway.
    cluster.start(master);
    cluster.wait(1s);
  }
  cluster.check(clients.total(&sentinel_client::repetitions) == 0, "no write is performed twice");
}

void starting_gateway_adopts_master(scripted_cluster& cluster) {
  auto [master, leader, starting] = await_master(cluster);
  sentinel_clients clients{cluster};
  move_leader(cluster, leader);
  cluster.kill(starting);
  cluster.cut(starting, master);
  cluster.start(starting);
  cluster.wait(4s);
  expect_named(cluster, {a, b, c}, master);
  cluster.check(clients.have_stayed(), "no client moves");
}

void nothing_follows_client_timeout(scripted_cluster& cluster) {
  static_assert(timing{}.client_timeout() == 6s, "The manual prints this time.");
  for (auto length : outage_lengths(cluster)) {
    auto [leader, victim, other] = cluster.nodes();
    auto client = cluster.send(victim, "PING");
    cluster.await_reply(client);
    cluster.host(victim).suspend();
    cluster.send_next(client, "SET key old");
    cluster.wait(length);
    cluster.host(victim).pause(false);
    cluster.wait(timing{}.client_timeout() - length);
    cluster.give_up(client);
    cluster.expect(other, "SET key new", "OK");
    cluster.wait(3200ms); // the longest pause of the simulated TCP
    cluster.expect(other, "GET key", "new");
  }
}

// -- other nodes --------------------------------------------------------------------

void unready_node_dismisses_clients(scripted_cluster& cluster) {
  auto victim = await_master(cluster)[1];
  auto subscriber = subscribe(cluster, victim);
  auto waiter = cluster.send(victim, "BLPOP jobs 0");
  cluster.wait(100ms);
  cut_off(cluster, victim);
  auto writer = cluster.send(victim, "INCR n");
  cluster.check(cluster.all_replies_to(waiter, 2210ms).empty(), "the waiter gets no error");
  cluster.check(cluster.all_replies_to(writer, 10ms).empty(), "the writer gets no error");
  expect_named(cluster, {victim}, std::nullopt);
  cluster.check(!mentions(cluster.all_replies_to(subscriber, 10ms), "mymaster"), "the node has never named itself");
  cluster.expect(victim, "PING", "PONG", 10ms);
  cluster.check(mentions(reply_of(cluster, victim, "INFO"), "synod_ready:no"), "the node answers INFO");
  cluster.check(!mentions(reply_of(cluster, victim, "ROLE"), "master"), "the node is no master");
  reconnect(cluster, victim);
  cluster.wait(3s);
  cluster.expect(victim, "SET key value", "OK");
  cluster.check(mentions(reply_of(cluster, victim, "ROLE"), "master"), "the node is a master again");
}

void sentinels_follow_members(scripted_cluster& cluster) {
  auto [master, other, third] = await_master(cluster);
  auto lists = [&](node at, node listed) { return mentions(reply_of(cluster, at, "SENTINEL SENTINELS any"), port_of(listed)); };
  cluster.join();
  cluster.wait(2s);
  cluster.check(lists(other, master) && lists(other, third) && !lists(other, d), "a node that is no member is not listed");
  cluster.ctl("apply d");
  cluster.wait(1s);
  cluster.check(lists(other, d), "the new member is listed");
  expect_named(cluster, {a, b, c, d}, master);
  cluster.ctl("remove-node " + cluster.host(master).name());
  cluster.wait(1s);
  cluster.check(!lists(other, master) && named_by(cluster, other) != master, "the removed node is neither listed nor named");
  expect_named(cluster, {third, d}, named_by(cluster, other));
}

void gateway_prefers_near_replica(scripted_cluster& cluster) {
  int count = 0;
  for (auto near : {a, b, c}) {
    for (auto at : {a, b, c})
      cluster.set_latency(d, at, at == near ? 200us : 10ms);
    for (auto end = cluster.now() + 3s; cluster.now() < end;)
      cluster.expect(d, "INCR n", std::to_string(++count));
    cluster.expect(d, "GET n", std::to_string(count), 5ms);
  }
  for (auto at : {a, b}) // The near replica now learns decisions late.
    cluster.set_latency(c, at, 100ms);
  cluster.wait(5s);
  cluster.expect(d, "GET n", std::to_string(count), 30ms);
}

// The request to close the master's session waits for a majority, and so arrives after the new process has opened its own.
void master_restarts_during_freeze(scripted_cluster& cluster) {
  for (auto down_time : {100ms, 500ms, 900ms, 1500ms})
    for (auto frozen : {1u, 2u}) {
      auto nodes = await_master(cluster);
      cluster.freeze(nodes.at(frozen));
      cluster.wait(700ms);
      cluster.kill(nodes[0]);
      cluster.wait(down_time);
      cluster.start(nodes[0]);
      auto client = cluster.send(nodes[0], "PING");
      cluster.await_reply(client);
      cluster.wait(4s);
      cluster.check(cluster.host(nodes[0]).inspect().find<gateway>()->dropped_connections() == 0,
                    fmt::format("the client stays connected after {} ms without the master", down_time.count()));
      cluster.send_next(client, "SET key value", 1min);
      cluster.check(cluster.reply_to(client) == "OK", "the client is served");
      cluster.host(nodes.at(frozen)).pause(false);
      cluster.wait(3s);
    }
}

constexpr scenario all_sentinel_scenarios[] = {
  {"master-restarts-during-freeze", "a master that was killed while another node is frozen keeps its new clients",
   master_restarts_during_freeze},
  {"master-is-killed", "the other nodes announce a new master within 100 ms, and keep it", master_is_killed},
  {"master-freezes", "the other nodes replace a frozen master within 2.25 s, and keep the new one", master_freezes},
  {"master-is-cut-off", "the other nodes replace a master that is cut off within 2.25 s, and keep the new one",
   master_is_cut_off},
  {"master-stops", "a master that stops appoints its successor within 10 ms", master_stops},
  {"successor-is-leader", "the leader's node replaces a failed master", successor_is_leader},
  {"master-loses-packets", "a loss of the master's packets undoes no write of a client that follows Sentinel",
   outages_undo_no_write<lose_packets>},
  {"master-loses-peers", "a cut between the master and the other nodes undoes no write of such a client",
   outages_undo_no_write<hold_messages>},
  {"master-is-suspended", "a pause of the master's host undoes no write of such a client", outages_undo_no_write<suspend>},
  {"master-is-frozen", "a pause of the master's process undoes no write of such a client", outages_undo_no_write<freeze>},
  {"master-loses-one-link", "a reset or a cut of one link moves no client", master_loses_one_link},
  {"master-loses-all-connections", "a running master whose links are reset is replaced, and undoes no write",
   master_loses_all_connections},
  {"two-gateways-lose-their-link",
   "with two full nodes and a witness, a cut between the full nodes keeps the master",
   two_gateways_lose_their_link,
   {.full_nodes = 2, .witnesses = 1}},
  {"master-lags", "a lagging master keeps its clients", master_lags},
  {"master-only-sends", "a master that receives nothing is replaced within 2.9 s, and undoes no write", master_only_sends},
  {"masters-restart", "a planned stop of the master repeats no write of a client that follows Sentinel", masters_restart},
  {"starting-gateway-adopts-master", "neither move-leader nor a starting gateway that cannot reach the master moves a client",
   starting_gateway_adopts_master},
  {"nothing-follows-client-timeout", "after a pause of a host, no command takes effect later than the documented timeout",
   nothing_follows_client_timeout},
  {"unready-node-dismisses-clients", "a node that is cut off closes all connections within 2.2 s, without error replies",
   unready_node_dismisses_clients},
  {"sentinels-follow-members", "SENTINEL follows membership changes within a second", sentinels_follow_members},
  {"gateway-prefers-near-replica",
   "a gateway-only node moves to the nearest replica within 3 s and without an error, unless that replica lags",
   gateway_prefers_near_replica,
   {.gateways = 1}},
};

} // namespace sentinel_stories

std::span<const scenario> sentinel_scenarios() {
  return sentinel_stories::all_sentinel_scenarios;
}

} // namespace synod::simulation
