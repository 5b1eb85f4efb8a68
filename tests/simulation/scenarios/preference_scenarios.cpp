// Scenarios about the preferred leader, which is node b.
#include "simulation/scenarios/scenarios.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

namespace preference_stories {

using namespace std::chrono_literals;

constexpr scripted_cluster::node preferred = 1;

bool preferred_leads(scripted_cluster& cluster) {
  return cluster.host(preferred).inspect().leads();
}

/// Kills the preferred node, waits for its successor, and returns the third node.
scripted_cluster::node replace_preferred(scripted_cluster& cluster) {
  cluster.wait_until("the preferred node leads", 12s, [&] { return preferred_leads(cluster); });
  cluster.kill(preferred);
  cluster.expect(0, "SET key value", "OK", 1s);
  cluster.wait(1s);
  return cluster.host(0).inspect().leads() ? 2 : 0;
}

void returns_after_restart(scripted_cluster& cluster) {
  auto third = replace_preferred(cluster);
  auto elections = cluster.elections();
  cluster.start(preferred);
  for (int i = 1; i <= 120; ++i) {
    cluster.check(i > 100 || !preferred_leads(cluster), "the preferred node waits for 10 s");
    cluster.expect(third, "INCR n", std::to_string(i), 30ms);
    cluster.wait(90ms);
  }
  cluster.wait(1s);
  cluster.check(preferred_leads(cluster) && cluster.elections() == elections + 1, "one election makes the preferred node lead");
}

void waits_for_cut_link(scripted_cluster& cluster) {
  auto third = replace_preferred(cluster);
  auto elections = cluster.elections();
  cluster.cut(preferred, third);
  cluster.start(preferred);
  cluster.wait(25s);
  cluster.expect(preferred, "INCR n", "1", 30ms);
  cluster.check(cluster.elections() == elections, "there is no election while a link is cut");
  cluster.repair(preferred, third);
  cluster.wait_until("the preferred node leads", 13s, [&] { return preferred_leads(cluster); });
}

void waits_while_lagging(scripted_cluster& cluster) {
  auto third = replace_preferred(cluster);
  auto elections = cluster.elections();
  auto limit_links = [&](uint64_t bytes_per_second) {
    for (scripted_cluster::node from : {0, 2})
      cluster.context.net->between(from, preferred).bytes_per_second = bytes_per_second;
  };
  cluster.start(preferred);
  cluster.wait(1s);
  limit_links(100'000);
  for (int i = 0; i < 250; ++i) {
    cluster.expect(third, set_command("large", 15'000), "OK", 350ms);
    cluster.wait(100ms);
  }
  cluster.check(cluster.elections() == elections, "there is no election while the preferred node lags");
  limit_links(0);
  cluster.wait_until("the preferred node leads", 15s, [&] { return preferred_leads(cluster); });
}

// The node looks healthy while it is passive. As the leader, it must send each value twice, and misses its deadline.
void slow_node_rarely_tries(scripted_cluster& cluster) {
  cluster.wait_until("the preferred node leads", 12s, [&] { return preferred_leads(cluster); });
  cluster.host(preferred).disk_jobs.log_bytes_per_second = 400'000;
  cluster.context.net->uplink_of(preferred).bytes_per_second = 50'000;
  uint64_t terms = 0;
  for (auto end = cluster.now() + 11min; cluster.now() < end; cluster.wait(5s))
    if (preferred_leads(cluster)) {
      cluster.check(++terms <= 2, "the slow node pauses between its terms");
      cluster.reply_to(cluster.send(0, set_command("large", 1'000'000)), 10s);
      cluster.check(!preferred_leads(cluster), "the slow node is replaced");
    }
  cluster.check(terms == 2 && cluster.elections() <= 3 * terms, "the slow node tries once in ten minutes");
}

constexpr scenario_cluster prefers_b{.options = "[leader]\npreferred = \"b\""};

const scenario all_preference_scenarios[]{
  {"preferred-leader-returns", "a restarted preferred node leads after 10 s, and delays no write", returns_after_restart,
   prefers_b},
  {"preferred-leader-is-cut-off", "a preferred node starts no election while one of its links is cut", waits_for_cut_link,
   prefers_b},
  {"preferred-leader-lags", "a preferred node starts no election while its replica lags", waits_while_lagging, prefers_b},
  {"preferred-leader-is-slow", "a preferred node with a slow disk and uplink tries to lead only every ten minutes",
   slow_node_rarely_tries, prefers_b},
};

} // namespace preference_stories

std::span<const scenario> preference_scenarios() {
  return preference_stories::all_preference_scenarios;
}

} // namespace synod::simulation
