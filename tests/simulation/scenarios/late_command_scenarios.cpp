// Scenarios in which a client with a timeout of 1 s meets a short outage.
#include "simulation/scenarios/scenarios.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

namespace late_command_stories {

using namespace std::chrono_literals;
using node = scripted_cluster::node;
using request = scripted_cluster::request;

constexpr node a = 0, b = 1, c = 2, d = 3;
constexpr duration client_timeout = 1s;
constexpr duration longest_harmless_outage = 1700ms;
constexpr duration time_to_read = 300us; // A command has then reached its gateway, and has no slot.

/// Starts or ends an outage.
using outage = std::function<void(bool on)>;

struct trial {
  node gateway; ///< of the clients
  node other;   ///< at which a client writes again
  outage fault;
  duration length;
  bool is_read_before; ///< the gateway has read the commands when the outage starts
};

request connect(scripted_cluster& cluster, node to) {
  auto client = cluster.send(to, "PING");
  cluster.await_reply(client);
  return client;
}

/// The first client gives up after 1 s, and writes a newer value. The second waits for its reply, and the third is idle.
void play(scripted_cluster& cluster, const trial& one) {
  auto key = fmt::format("key{}", cluster.now().count());
  auto impatient = connect(cluster, one.gateway), patient = connect(cluster, one.gateway), idle = connect(cluster, one.gateway);
  if (!one.is_read_before)
    one.fault(true);
  cluster.send_next(impatient, "SET " + key + " old");
  cluster.send_next(patient, fmt::format("APPEND {0}:log 1\r\nAPPEND {0}:log 2", key));
  if (one.is_read_before) {
    cluster.wait(time_to_read);
    one.fault(true);
  }
  cluster.wait(std::min(one.length, client_timeout));
  if (one.length <= client_timeout)
    one.fault(false);
  cluster.wait(client_timeout - std::min(one.length, client_timeout));
  cluster.give_up(impatient);
  auto again = cluster.send(one.other, "SET " + key + " new");
  if (one.length > client_timeout) {
    cluster.wait(one.length - client_timeout);
    one.fault(false);
  }
  cluster.check(cluster.reply_to(again) == "OK", "the other node serves");
  cluster.wait(2s);
  auto claim = fmt::format(" after an outage of {} ms", one.length / 1ms);
  cluster.check(cluster.reply_to(cluster.send(one.other, "GET " + key)).contains("new"), "the key has the newer value" + claim);
  if (one.length > longest_harmless_outage)
    return;
  cluster.check(cluster.received(patient) == ":1\r\n:2\r\n", "the waiting client has its replies" + claim);
  cluster.expect(one.other, "GET " + key + ":log", "12");
  cluster.send_next(idle, "PING");
  cluster.check(cluster.reply_to(idle) == "PONG", "the idle client is still connected" + claim);
  cluster.give_up(patient);
}

/// Returns lengths from 0.1 to 2.8 s, in steps of 0.3 s. The seed shifts them.
std::vector<duration> outage_lengths(scripted_cluster& cluster) {
  std::vector<duration> lengths;
  for (auto length = random_stream{cluster.context.drawn.options.seed, "outages"}.between(100ms, 400ms); length <= 2800ms;
       length += 300ms)
    lengths.push_back(length);
  return lengths;
}

outage pause_of(scripted_cluster& cluster, node victim) {
  return [&cluster, victim](bool on) { cluster.host(victim).pause(on); };
}

/// As with TCP, the messages arrive after the repair.
outage cut_between(scripted_cluster& cluster, node one, const std::vector<node>& others) {
  return [&cluster, one, others](bool on) {
    for (auto other : others)
      on ? cluster.cut(one, other, true) : cluster.repair(one, other);
  };
}

outage loss_of_peers(scripted_cluster& cluster, node victim) {
  return cut_between(cluster, victim, {(victim + 1) % 3, (victim + 2) % 3});
}

template <outage (*Fault)(scripted_cluster&, node)>
void outages_of_a_node(scripted_cluster& cluster) {
  for (auto length : outage_lengths(cluster))
    for (auto hits_leader : {false, true})
      for (auto is_read_before : {false, true}) {
        auto [leader, passive, other] = cluster.nodes();
        auto victim = hits_leader ? leader : passive;
        play(cluster, {victim, other, Fault(cluster, victim), length, is_read_before});
      }
}

/// Node d has only a gateway, so its commands take one more hop.
void outages_before_a_remote_replica(scripted_cluster& cluster) {
  cluster.ctl("move-leader a");
  for (auto at : {a, b}) // The gateway prefers the near replica.
    cluster.set_latency(d, at, 10ms);
  for (auto& fault : {pause_of(cluster, d), pause_of(cluster, c), cut_between(cluster, d, {c})})
    for (auto length : {1100ms, 1600ms})
      for (auto is_read_before : {false, true}) {
        cluster.wait(3s);
        cluster.expect(d, "PING", "PONG");
        cluster.expect(d, "EXISTS nothing", "0", 5ms);
        play(cluster, {d, b, fault, length, is_read_before});
      }
}

// The gateway runs all the time, but no leader exists when its client gives up.
void slow_election(scripted_cluster& cluster) {
  for (int i = 0; i < 3; ++i) {
    auto [leader, passive, other] = cluster.nodes();
    cluster.set_latency(passive, other, 150ms);
    cluster.wait(1s);
    play(cluster, {passive, other, pause_of(cluster, leader), 1700ms, false});
    cluster.set_latency(passive, other, 200us);
    cluster.wait(2s);
  }
}

// The election timeout is longer than the outage, so both commands wait for the same leader. The newer one arrives first.
void leader_stays(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  auto older_link = cut_between(cluster, passive, {leader});
  for (const auto& fault : {pause_of(cluster, leader), cut_between(cluster, leader, {other})}) {
    auto with_late_link = [&](bool on) {
      fault(on);
      cluster.wait(on ? 0ms : 20ms);
      older_link(on);
    };
    play(cluster, {passive, other, with_late_link, 1200ms, false});
  }
  cluster.check(cluster.elections() == 0, "the leader stays");
}

void clients_send_and_close(scripted_cluster& cluster) {
  auto count = 0;
  auto send_everywhere = [&] {
    for (auto at : {a, b, c}) {
      auto client = connect(cluster, at);
      cluster.send_next(client, "INCR n");
      cluster.give_up(client);
      ++count;
    }
  };
  for (auto leader : {a, b, c}) {
    auto move = cluster.start_ctl("move-leader", leader);
    for (int i = 0; i < 100; ++i)
      send_everywhere();
    cluster.wait_until("move-leader succeeds", 5s, [&] { return move->is_done(); });
  }
  cluster.set_bandwidth(1'000'000);
  auto large = cluster.send(a, set_command("large", 1'500'000));
  for (int i = 0; i < 30; ++i, cluster.wait(100ms))
    send_everywhere();
  cluster.check(cluster.reply_to(large) == "OK", "the large value arrives");
  cluster.wait(2s);
  cluster.expect(a, "GET n", std::to_string(count));
}

void link_keeps_stalling(scripted_cluster& cluster) {
  auto [leader, victim, other] = cluster.nodes();
  cluster.context.net->between(victim, leader).bytes_per_second = 1'000'000;
  auto large = cluster.send(victim, set_command("large", 3'000'000));
  auto stall = cut_between(cluster, victim, {leader, other});
  for (int i = 0; i < 8 && cluster.received(large).empty(); ++i) {
    cluster.wait(1s);
    stall(true);
    cluster.wait(700ms);
    stall(false);
  }
  cluster.check(cluster.received(large) == "+OK\r\n", "the value arrives, although no pause between two stalls suffices for it");
}

constexpr scenario all_late_command_scenarios[] = {
  {"timeout-during-pause", "no command follows a timeout of 1 s during a pause of its node, and a short one keeps all clients",
   outages_of_a_node<pause_of>},
  {"timeout-during-cut", "the same holds for a node that loses its peers", outages_of_a_node<loss_of_peers>},
  {"timeout-at-remote-replica",
   "the same holds for each hop between a gateway-only node and the leader",
   outages_before_a_remote_replica,
   {.gateways = 1}},
  {"timeout-during-election", "the same holds for a healthy node during an election of more than 1 s", slow_election},
  {"timeout-without-election",
   "the same holds during an outage of a leader that is not replaced",
   leader_stays,
   {.options = "[leader]\nmin-timeout = \"2s\""}},
  {"clients-send-and-close", "without an outage, the commands of a client that closes at once are performed",
   clients_send_and_close},
  {"link-keeps-stalling", "a fence makes a gateway repeat a large value only once", link_keeps_stalling},
};

} // namespace late_command_stories

std::span<const scenario> late_command_scenarios() {
  return late_command_stories::all_late_command_scenarios;
}

} // namespace synod::simulation
