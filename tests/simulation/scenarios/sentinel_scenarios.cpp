// Scenarios about how clients find a node, and how a gateway finds a replica.
#include "simulation/scenarios/scenarios.hpp"
#include "synod/actors/simulation/scenarios/scripted_cluster.hpp"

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
  return text.find(part) != std::string::npos;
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
  expect_switch(
    cluster, 100ms, [&](node old) { cluster.kill(old); }, [&](node old) { cluster.start(old); });
}

void master_freezes(scripted_cluster& cluster) {
  expect_switch(
    cluster, 1050ms, [&](node old) { cluster.freeze(old); }, [&](node old) { cluster.host(old).pause(false); });
}

void master_is_cut_off(scripted_cluster& cluster) {
  expect_switch(
    cluster, 1050ms, [&](node old) { cut_off(cluster, old); }, [&](node old) { reconnect(cluster, old); });
}

void master_stops(scripted_cluster& cluster) {
  expect_switch(
    cluster, 210ms, [&](node old) { cluster.host(old).announce_stop(); },
    [&](node old) {
      cluster.terminate(old);
      cluster.start(old);
    });
}

void master_follows_leader(scripted_cluster& cluster) {
  for (int i = 0; i < 4; ++i) {
    auto old = cluster.nodes().leader;
    expect_named(cluster, {a, b, c}, old);
    cluster.freeze(old);
    cluster.wait(1500ms);
    cluster.host(old).pause(false);
    cluster.wait(3s);
  }
  cluster.check(cluster.elections() > 0, "the leader changes");
}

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

constexpr scenario all_sentinel_scenarios[] = {
  {"master-is-killed", "the other nodes announce a new master within 100 ms, and keep it", master_is_killed},
  {"master-freezes", "the other nodes replace a frozen master within 1.05 s, and keep the new one", master_freezes},
  {"master-is-cut-off", "the other nodes replace a master that is cut off within 1.05 s, and keep the new one",
   master_is_cut_off},
  {"master-stops", "the other nodes replace a master that is about to stop within 0.2 s", master_stops},
  {"master-follows-leader", "SENTINEL names the node of the leader", master_follows_leader},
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
