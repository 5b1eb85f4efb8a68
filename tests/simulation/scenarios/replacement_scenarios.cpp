// Scenarios in which members lose their disks, and the cluster replaces them without an operator.
#include "simulation/scenarios/scenarios.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

namespace replacement_stories {

using namespace std::chrono_literals;
using node = scripted_cluster::node;

constexpr node a = 0, b = 1, c = 2, d = 3, e = 4;

void wipe(scripted_cluster& cluster, node victim) {
  cluster.kill(victim);
  cluster.host(victim).lose_disk();
  cluster.start(victim);
}

bool is_member(scripted_cluster& cluster, node wiped) {
  auto& host = cluster.host(wiped);
  return host.has_roles() && host.members().is_member(host.id());
}

void await_healing(scripted_cluster& cluster, node wiped, duration limit) {
  cluster.wait_until(cluster.host(wiped).name() + " is a member again, and the members hold all data", limit,
                     [&] { return is_member(cluster, wiped) && cluster.host(wiped).members().is_self_sufficient(); });
}

void expect_problem(scripted_cluster& cluster, node at, const std::string& part) {
  auto text = cluster.problems(at);
  cluster.check(text.find(part) != text.npos, fmt::format("status reports '{}' (it has printed '{}')", part, text));
}

void expect_changes(scripted_cluster& cluster, uint64_t count) {
  cluster.check(cluster.host(a).members().number() == count, fmt::format("the members have changed {} times", count));
}

void configure(scripted_cluster& cluster, void (*edit)(synod::cluster&)) {
  for (auto member : {a, b, c}) {
    auto& host = cluster.host(member);
    auto file = *host.file();
    edit(file);
    cluster.kill(member);
    host.assign(std::make_shared<const synod::cluster>(file), host.node_name());
    cluster.start(member);
  }
  cluster.wait(3s);
}

template <int Seconds>
void each_node_is_wiped(scripted_cluster& cluster) {
  for (auto victim : {a, b, c}) {
    cluster.expect(a, "INCR count", std::to_string(victim + 1));
    wipe(cluster, victim);
    await_healing(cluster, victim, std::chrono::seconds{Seconds});
    cluster.wait(1s);
  }
  cluster.expect(b, "GET count", "3");
  expect_changes(cluster, 3);
  for (auto member : {a, b, c})
    cluster.check(cluster.problems(member).empty(), "no problem remains");
}

/// Returns a counter for the bytes of all further snapshot chunks.
std::shared_ptr<uint64_t> count_snapshot_bytes(scripted_cluster& cluster) {
  auto bytes = std::make_shared<uint64_t>(0);
  cluster.on_message = [bytes](node, const caf::message& content) {
    if (content.match_elements<message<schema::SnapshotChunk>>())
      *bytes += content.get_as<message<schema::SnapshotChunk>>(0).size_bytes();
  };
  return bytes;
}

template <uint64_t StateMegabytes, uint64_t LinkBytesPerSecond, uint64_t WrittenBytesPerSecond, int Seconds>
void distant_node_is_wiped(scripted_cluster& cluster) {
  auto roles = cluster.nodes();
  for (uint64_t i = 0; i < StateMegabytes; ++i)
    cluster.expect(roles.leader, set_command(std::to_string(i), 1'000'000), "OK");
  cluster.wait(1s);
  cluster.set_latency(50ms);
  cluster.set_bandwidth(LinkBytesPerSecond);
  auto sent = count_snapshot_bytes(cluster);
  wipe(cluster, roles.passive);
  auto end = cluster.now() + std::chrono::seconds{Seconds};
  while (!is_member(cluster, roles.passive) || cluster.readiness(roles.passive) != "ok") {
    cluster.check(cluster.now() < end, fmt::format("the wiped node is a ready member within {} s", Seconds));
    if (WrittenBytesPerSecond > 0)
      cluster.send(roles.leader, set_command("load", WrittenBytesPerSecond / 20));
    cluster.wait(50ms);
  }
  cluster.check(*sent < StateMegabytes * 1'100'000, "the snapshot is sent once");
  cluster.expect(roles.passive, "STRLEN 0", "1000000");
}

void two_of_five(scripted_cluster& cluster) {
  for (auto victim : {d, e})
    wipe(cluster, victim);
  cluster.wait_until("the first replacement applies", 5s, [&] {
    auto& members = cluster.host(a).members();
    return members.number() == 1 && cluster.host(a).inspect().slot_out() >= members.all().latest_from();
  });
  for (auto member : {a, b, c}) // The logs have space left, but no snapshot can be written.
    cluster.host(member).disk().fill(0);
  cluster.wait(3s);
  expect_changes(cluster, 1);
  expect_problem(cluster, a, "must first take snapshots");
  for (auto member : {a, b, c})
    cluster.host(member).disk().fill(std::nullopt);
  await_healing(cluster, d, 10s);
  await_healing(cluster, e, 10s);
  cluster.kill(a);
  cluster.kill(b);
  cluster.expect(e, "GET started", "yes");
}

void wiped_at_every_start(scripted_cluster& cluster) {
  configure(cluster, [](auto& file) { file.healing_interval = 20s; });
  wipe(cluster, c);
  await_healing(cluster, c, 5s);
  for (int i = 0; i < 3; ++i) {
    wipe(cluster, c);
    cluster.wait(6s);
    expect_changes(cluster, 1);
    expect_problem(cluster, a, "check that its volume is mounted");
  }
  await_healing(cluster, c, 5s);
}

// Both replicas are needed for a self-sufficient configuration, so the first replacement never becomes one.
void successor_is_wiped(scripted_cluster& cluster) {
  configure(cluster, [](auto& file) { file.healing_interval = 0s; });
  wipe(cluster, b);
  cluster.wait_until("the replacement is decided", 5s, [&] { return cluster.host(a).members().number() == 1; });
  wipe(cluster, b);
  await_healing(cluster, b, 6s);
  cluster.expect(b, "GET started", "yes");
}

void namesake_is_elsewhere(scripted_cluster& cluster) {
  cluster.kill(c);
  cluster.host(d).is_hidden = true;
  cluster.join_as(c, true);
  cluster.wait(10s);
  expect_changes(cluster, 0);
  expect_problem(cluster, a, "it must first answer at 127.0.0.1:7303");
  wipe(cluster, c);
  await_healing(cluster, c, 5s);
}

void successor_has_other_roles(scripted_cluster& cluster) {
  cluster.kill(c);
  cluster.join_as(c, true);
  cluster.wait(6s);
  expect_changes(cluster, 0);
  expect_problem(cluster, a, "other roles; add the node");
  cluster.ctl("apply d");
  expect_changes(cluster, 1);
}

void healing_is_off(scripted_cluster& cluster) {
  configure(cluster, [](auto& file) { file.self_healing = false; });
  wipe(cluster, c);
  cluster.wait(6s);
  expect_changes(cluster, 0);
  expect_problem(cluster, a, "self-healing is off; add the node");
  cluster.ctl("apply a b c");
  await_healing(cluster, c, 1s);
}

constexpr scenario_cluster with_witness{.full_nodes = 2, .witnesses = 1};

constexpr scenario all[] = {
  {"wiped-nodes-heal", "a node that restarts on an empty disk is a member again within 5 s", each_node_is_wiped<5>},
  {"wiped-nodes-heal-with-witness", "both replicas and their witness are replaced within 5 s each", each_node_is_wiped<5>,
   with_witness},
  {"wiped-nodes-heal-with-leases",
   "with a lease of 2 s, a wiped node is replaced within 7 s",
   each_node_is_wiped<7>,
   {.options = "[leader]\nlease = \"2s\""}},
  {"distant-node-heals", "with round trips of 100 ms and a state of 50 MB, a wiped node is ready within 8 s",
   distant_node_is_wiped<50, 125'000'000, 0, 8>},
  {"distant-node-heals-under-load", "a distant wiped node catches up while writes use 40 % of its link",
   distant_node_is_wiped<5, 2'500'000, 1'000'000, 15>},
  {"two-of-five-heal",
   "two wiped nodes of five are replaced one after the other",
   two_of_five,
   {.full_nodes = 5, .options = "disk-reserve = \"0\""}},
  {"wiped-at-every-start", "a name is replaced at most once in healing-interval", wiped_at_every_start},
  {"successor-is-wiped", "a node that is wiped again before its replacement applies is replaced again", successor_is_wiped,
   with_witness},
  {"namesake-is-elsewhere", "a node that only announces the address of a stopped member does not replace it",
   namesake_is_elsewhere},
  {"successor-has-other-roles", "only apply replaces a member with a node that has other roles", successor_has_other_roles,
   with_witness},
  {"replacement-is-off", "with self-healing = false, a wiped node waits for apply", healing_is_off},
};

} // namespace replacement_stories

std::span<const scenario> replacement_scenarios() {
  return replacement_stories::all;
}

} // namespace synod::simulation
