// Scenarios about the role relay, which all five nodes have.
#include "simulation/scenarios/scenarios.hpp"
#include "synod/actors/role/hosting/message_types.hpp"
#include "synod/apps/library/roles/relay.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

namespace relay_stories {

using namespace std::chrono_literals;
using node = scripted_cluster::node;

constexpr node node_count = 5;
constexpr uint64_t megabit = 125'000; // bytes

/// Counts the envelopes that each node sends.
struct envelope_count {
  explicit envelope_count(scripted_cluster& cluster) : watched{cluster} {
    watched.on_message = [this](node from, const caf::message& content) { by_node.at(from) += is_envelope(content); };
  }
  ~envelope_count() { watched.on_message = nullptr; }

  scripted_cluster& watched;
  std::array<int, node_count> by_node{};
};

void slow_uplink(scripted_cluster& cluster, node place_in_ring) {
  auto leader = cluster.nodes().leader, slow = (leader + place_in_ring) % node_count;
  cluster.set_uplinks(100 * megabit);
  auto write_for = [&](duration length, duration max_lag) {
    for (auto end = cluster.now() + length; cluster.now() < end;) {
      cluster.expect(leader, set_command("large", 100'000), "OK", max_lag);
      auto have_performed = [&, chosen = cluster.context.checks->chosen()] {
        for (node at = 0; at < node_count; ++at)
          if (at != slow && cluster.host(at).inspect().slot_out() <= chosen)
            return false;
        return true;
      };
      cluster.wait_until("the healthy replicas perform the write", max_lag, have_performed);
    }
  };
  auto write_burst = [&] {
    std::vector<scripted_cluster::request> sent;
    while (sent.size() < 20)
      sent.push_back(cluster.send(leader, set_command("large", 100'000)));
    for (auto one : sent)
      cluster.check(cluster.reply_to(one, 3s) == "OK", "the write succeeds");
  };
  write_for(1s, 100ms);
  cluster.context.net->uplink_of(slow).bytes_per_second = 5 * megabit;
  write_burst();
  write_for(4s, 5s); // The values in the queue of that relay need about 4 s.
  envelope_count sent{cluster};
  write_burst();
  cluster.wait(300ms); // The burst passes the rest of the ring.
  write_for(3s, 100ms);
  cluster.check(sent.by_node.at(slow) == 0 && sent.by_node.at((slow + 1) % node_count) > 0,
                "the ring continues without that node");
  cluster.check(cluster.elections() == 0, "there is no election");
}

void small_commands(scripted_cluster& cluster) {
  auto leader = cluster.nodes().leader;
  envelope_count sent{cluster};
  std::string pipeline;
  for (int i = 0; i < 100; ++i)
    pipeline += set_command("small", 1000);
  cluster.expect(leader, pipeline, "OK");
  cluster.wait(100ms);
  cluster.check(sent.by_node.at(leader) == 0, "a large batch of small commands takes no relay");
  cluster.expect(leader, set_command("large", 20'000), "OK");
  cluster.check(sent.by_node.at(leader) > 0, "a large command does");
}

constexpr scenario_cluster with_relays{.full_nodes = node_count, .role = [] { return *with_relay().role("relay"); }};

const scenario all_relay_scenarios[]{
  {"first-relay-is-slow", "the ring avoids a relay with a twentieth of the uplink, and then no other node lags by 100 ms",
   [](auto& cluster) { slow_uplink(cluster, 1); }, with_relays},
  {"third-relay-is-slow", "the same holds for a relay near the end of the ring", [](auto& cluster) { slow_uplink(cluster, 3); },
   with_relays},
  {"relays-skip-small-commands", "the largest command of a batch decides whether it takes the ring", small_commands, with_relays},
};

} // namespace relay_stories

std::span<const scenario> relay_scenarios() {
  return relay_stories::all_relay_scenarios;
}

} // namespace synod::simulation
