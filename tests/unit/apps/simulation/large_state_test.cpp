// Snapshots of a typed state that take seconds of virtual time, because the disks are slow.
#include "apps/store/with_redis.hpp"
#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/apps/library/map.hpp"
#include "synod/apps/library/roles/role_of.hpp"
#include "synod/apps/library/roles/singleton_host.hpp"
#include "synod/apps/simulation/hosts/role_inspector.hpp"
#include "synod/apps/simulation/plan/workload.hpp"
#include "synod/apps/simulation/runs/run.hpp"
#include "synod/apps/simulation/scenarios/scenario.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

#include <doctest/doctest.h>

#include <unordered_map>

namespace synod::large_state_test {

using namespace synod::simulation;
using namespace std::chrono_literals;

namespace {

struct set {
  std::string key, value;
};
struct grow {
  int in_std_map, in_synod_map, bytes;
};
struct count {};

struct large {
  std::map<int, std::string> plain;
  map<int, std::string> copied;
  std::unordered_map<int, int> unordered;
  int writes = 0;

  void apply(const set&) { ++writes; }
  void apply(const grow& x) {
    const std::string value(static_cast<size_t>(x.bytes), static_cast<char>(++writes));
    for (int i = 0; i < x.in_std_map; ++i) {
      plain[i] = value;
      unordered[i] = writes;
    }
    for (int i = 0; i < x.in_synod_map; ++i)
      copied.put(i, value);
  }
  int query(count) const { return 1; }
};

const auto described = machine<large>("large").command<set>("set").command<grow>("grow").command<count>("count");

struct idle_role : role<> {};

/// Plays a script on five nodes, of which the first or the second runs a singleton.
void play(void (*script)(scripted_cluster&), duration time_per_chunk = 200ms) {
  auto known = test::with_redis();
  known.add(described);
  known.add(role_of<idle_role>("idle", "").singleton({.ttl = 2s}));
  const scenario story{"large-state", "", script, {5}};
  for (unsigned holder : {0u, 1u}) {
    plan fixed;
    fixed.options.story = &story;
    fixed.options.seed = 1 + holder;
    fixed.cluster_file =
      "cluster = \"test\"\nauto-bootstrap = true\nstate-machine.name = \"large\"\n[acceptor]\nsegment-size = \"64KiB\"\n"
      "[replica]\nsnapshot-after = \"128KiB\"\ncompare-interval = \"0s\"\n[gateway]\nrequest-timeout = \"15s\"\n";
    for (unsigned i = 0; i < 5; ++i)
      fixed.cluster_file += fmt::format("[[node]]\nname = \"{}\"\naddress = \"127.0.0.1:{}\"\nresp = \"{}\"\n"
                                        "roles = [\"replica\", \"leader\", \"acceptor\", \"gateway\"{}]\n",
                                        static_cast<char>('a' + i), 7301 + i, 7201 + i, i == holder ? ", \"idle\"" : "");
    auto file = parse_cluster(fixed.cluster_file, story.name, known).value();
    for (node_id id = 0; auto& node : file.nodes)
      node.id = ++id;
    fixed.config = fixed.initial_config = std::make_shared<const cluster>(std::move(file));
    fixed.clients = 1;
    fixed.latency = 200us;
    fixed.socket_buffer_bytes = 64u << 10;
    fixed.bulk_job_time = time_per_chunk;
    simulated_cluster world{fixed, known, {}};
    scripted_cluster scripted{world};
    scripted.play(script);
    CAPTURE(holder);
    CHECK(world.checks->broken().value_or(violation{}).text == "");
    for (auto& host : world.context.hosts)
      host->stop(simulated_host::stop_mode::quiet);
  }
}

const snapshot_store& snapshots_of(scripted_cluster& cluster, uint32_t node) {
  return cluster.host(node).inspect().find<replica>()->parts().snapshots;
}

void make_snapshots_due(scripted_cluster& cluster) {
  cluster.expect(0, set_command("k", 200'000), "OK");
}

/// Calls `start`, and writes until all replicas have a snapshot. Checks that the leader and the singleton stay. Returns the
/// longest time of a write.
duration write_during_snapshots(scripted_cluster& cluster, void (*start)(scripted_cluster&)) {
  auto held = cluster.host(cluster.host(0).has("idle") ? 0 : 1).inspect().find<singleton_host>()->current();
  auto leading = cluster.nodes().leader;
  duration longest{0};
  start(cluster);
  auto end = cluster.now() + 100s;
  for (uint32_t node = 0; node < 5; ++node)
    while (snapshots_of(cluster, node).taken() == 0) {
      auto sent_at = cluster.now();
      auto near = cluster.send(leading, "SET k v"), far = cluster.send(4, "SET k v");
      cluster.wait(200ms);
      cluster.expect(leading, "COUNT", "1", 500ms);
      for (auto sent : {near, far}) {
        auto reply = cluster.reply_to(sent, 11s);
        cluster.check(reply == "OK", "a write succeeds: " + reply);
      }
      longest = std::max(longest, cluster.now() - sent_at);
      cluster.check(cluster.now() < end, "the snapshots end");
    }
  cluster.check(cluster.elections() == 0, "there is no election");
  cluster.check(held && held->is_held(), "the singleton stays");
  return longest;
}

} // namespace

TEST_CASE("while all replicas write a large state, writes wait, and the leader and the singleton stay") {
  play([](scripted_cluster& cluster) {
    cluster.expect(0, "GROW 100 0 100000", "OK");
    auto longest = write_during_snapshots(cluster, make_snapshots_due);
    cluster.check(longest > 4s && longest < 9s, "writes wait as long as the snapshot reads the state");
  });
}

TEST_CASE("a singleton stays during a comparison of large states, although all passive nodes are slower") {
  play([](scripted_cluster& cluster) {
    cluster.expect(0, "GROW 70 0 100000", "OK");
    for (uint32_t node = 0; node < 5; ++node)
      cluster.host(node).disk_jobs.delay = node == cluster.nodes().leader ? 0ms : 100ms;
    write_during_snapshots(cluster, [](scripted_cluster& same) { same.request_comparison(0); });
  });
}

TEST_CASE("a singleton stays while all passive replicas pause for their snapshots") {
  play([](scripted_cluster& cluster) {
    cluster.expect(0, "GROW 100 0 100000", "OK");
    write_during_snapshots(cluster, [](scripted_cluster& same) {
      auto leading = same.nodes().leader;
      for (uint32_t node = 0; node < 5; ++node)
        if (node != leading)
          const_cast<snapshot_store&>(snapshots_of(same, node)).want(2);
      same.wait(100ms);
      same.expect(leading, "SET k v", "OK", 10ms);
      same.wait(8s);
      const_cast<snapshot_store&>(snapshots_of(same, leading)).want(2);
    });
  });
}

TEST_CASE("writes wait for the whole snapshot of a slow disk, and then succeed") {
  play(
    [](scripted_cluster& cluster) {
      cluster.expect(0, "GROW 100 0 100000", "OK");
      make_snapshots_due(cluster);
      auto waiting = cluster.send(cluster.nodes().leader, "SET k v");
      cluster.wait(15s);
      cluster.check(cluster.received(waiting).empty(), "the write waits, because the snapshot is not buffered");
      auto reply = cluster.reply_to(waiting, 50s);
      cluster.check(reply == "OK", fmt::format("the write succeeds, but has returned {} at {} ms", reply, cluster.now() / 1ms));
    },
    900ms); // The times of the disk vary, so the snapshot takes 20 to 35 s.
}

TEST_CASE("writes do not wait for the snapshot of the library's map") {
  play([](scripted_cluster& cluster) {
    cluster.expect(0, "GROW 0 100 100000", "OK");
    cluster.check(write_during_snapshots(cluster, make_snapshots_due) < 210ms, "no write waits");
  });
}

TEST_CASE("a full disk or a stop ends the wait for a snapshot") {
  play([](scripted_cluster& cluster) {
    cluster.expect(0, "GROW 100 0 100000", "OK");
    auto [leading, passive, other] = cluster.nodes();
    make_snapshots_due(cluster);
    auto waiting = cluster.send(leading, "SET k v");
    cluster.wait(1s);
    cluster.check(cluster.received(waiting).empty(), "the write waits");
    cluster.host(leading).disk().fill(0);
    cluster.check(cluster.reply_to(waiting, 2s) == "OK", "the write succeeds");
    cluster.wait(10ms);
    cluster.check(cluster.host(passive).inspect().find<replica>()->performed().is_paused(), "another replica pauses");
    cluster.terminate(passive);
    cluster.host(leading).disk().fill(std::nullopt);
    cluster.start(passive);
    cluster.wait(10s);
    cluster.expect(passive, "SET k v", "OK");
  });
}

TEST_CASE("snapshots in steps are correct under all faults" * doctest::test_suite{"long runs"}) {
  auto known = test::with_redis();
  known.add(described);
  auto commands = examples(described, grow{6, 1, 20}, grow{0, 2, 8200}, set{"k", std::string(400, 'v')}, count{});
  run_options options;
  options.user_workload = &commands;
  options.virtual_time = 10s;
  options.nodes = options.clients = 3;
  for (options.seed = 1; options.seed <= 3; ++options.seed)
    CHECK(run(options, known).broken.value_or(violation{}).text == "");
}

} // namespace synod::large_state_test
