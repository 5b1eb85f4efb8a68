// Scenarios in which disks fail for a while, and all data stays intact.
#include "simulation/scenarios/scenarios.hpp"
#include "synod/actors/node/actor/waiting_node.hpp"
#include "synod/apps/simulation/faults/disk_damage.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

namespace disk_outage_stories {

namespace {

using namespace std::chrono_literals;
using node = scripted_cluster::node;

constexpr node a = 0, b = 1, c = 2;
constexpr int write_count = 12;
constexpr size_t value_bytes = 2000;
constexpr const char* first_segment = "/data/acceptor/000000000001.log";

std::vector<node> members(scripted_cluster& cluster) {
  return cluster.host(b).is_idle() ? std::vector{a} : std::vector{a, b, c};
}

/// Restarts each node that exits after a second, as systemd does.
void supervise(scripted_cluster& cluster) {
  for (auto at : members(cluster))
    cluster.host(at).on_end = [&host = cluster.host(at), &time = cluster.context.time] {
      time.after(1s, [&host] {
        if (!host.runs())
          host.start();
      });
    };
}

/// Returns the start of the first block that has no records.
size_t unused_block(scripted_cluster& cluster, node at) {
  const auto bytes = cluster.host(at).disk().copy().at(first_segment);
  auto used = bytes.size();
  while (bytes.at(used - 1) == std::byte{0})
    --used;
  return (used / disk::block_bytes + 1) * disk::block_bytes;
}

void write_values(scripted_cluster& cluster) {
  for (int i = 0; i < write_count; ++i)
    cluster.expect(a, set_command(std::to_string(i), value_bytes), "OK");
}

void expect_values(scripted_cluster& cluster, node at) {
  for (int i = 0; i < write_count; ++i)
    cluster.expect(at, fmt::format("STRLEN {}", i), std::to_string(value_bytes));
}

void kill_all(scripted_cluster& cluster) {
  for (auto at : members(cluster))
    cluster.host(at).stop(simulated_host::stop_mode::kill);
}

/// Starts all nodes five times, and leaves the last processes running. Then ends the outage.
void start_during_outage(scripted_cluster& cluster, duration last_wait) {
  for (int i = 1; i <= 5; ++i) {
    kill_all(cluster);
    if (i == 5)
      supervise(cluster);
    for (auto at : members(cluster))
      cluster.host(at).start();
    cluster.wait(i == 5 ? last_wait : 1s);
  }
  for (auto at : members(cluster))
    cluster.host(at).disk().end_outage();
}

void expect_recovery(scripted_cluster& cluster) {
  cluster.wait(8s);
  for (auto at : members(cluster)) {
    auto& host = cluster.host(at);
    cluster.check(host.has_roles(), "each node runs 8 s after the outage");
    expect_values(cluster, at);
    cluster.check(host.members().number() == 0, "no node was replaced");
  }
  cluster.expect(a, "INCR n", "1");
}

void unmarked_votes_are_unreadable(scripted_cluster& cluster) {
  cluster.wait(1s);
  for (auto at : members(cluster))
    cluster.host(at).disk().refuse_reads("1.log", unused_block(cluster, at));
  write_values(cluster);
  start_during_outage(cluster, max_read_outage + 5s);
  expect_recovery(cluster);
}

void no_record_is_readable(scripted_cluster& cluster) {
  cluster.wait(1s);
  write_values(cluster);
  for (auto at : members(cluster))
    cluster.host(at).disk().refuse_reads(".log");
  start_during_outage(cluster, 1s);
  expect_recovery(cluster);
}

// The later writes fill further segments, and all have readable records.
void old_votes_are_unreadable(scripted_cluster& cluster) {
  write_values(cluster);
  for (auto at : members(cluster))
    cluster.host(at).disk().refuse_reads("1.log");
  for (int i = 0; i < 5; ++i)
    cluster.expect(a, set_command("filler", 20'000), "OK");
  cluster.wait(1s);
  start_during_outage(cluster, 10s);
  expect_recovery(cluster);
}

template <size_t FirstByte>
void snapshots_are_unreadable(scripted_cluster& cluster) {
  write_values(cluster);
  for (int i = 0; i < 30; ++i) // A read has up to 1 MiB, and that of the header must succeed.
    cluster.expect(a, set_command(fmt::format("filler{}", i), FirstByte / 25 + 1), "OK");
  for (int i = 0; i < 3; ++i, cluster.wait(2s))
    cluster.request_comparison(a);
  for (auto at : members(cluster)) {
    cluster.check(cluster.host(at).inspect().find<acceptor>()->accepted().first_kept() > write_count, "the log is truncated");
    cluster.host(at).disk().refuse_reads(".snapshot", FirstByte);
  }
  start_during_outage(cluster, 10s);
  expect_recovery(cluster);
}

void short_outage_replaces_no_node(scripted_cluster& cluster) {
  write_values(cluster);
  cluster.kill(c);
  cluster.host(c).disk().refuse_reads(".log");
  supervise(cluster);
  cluster.host(c).start();
  cluster.wait(max_read_outage - 5s);
  cluster.host(c).disk().end_outage();
  expect_recovery(cluster);
}

void bad_block_ends_log(scripted_cluster& cluster) {
  write_values(cluster);
  cluster.wait(1s);
  cluster.kill(c);
  auto& victim = cluster.host(c);
  auto old_id = victim.id();
  damage_file(cluster.context, victim, first_segment, 8 * (unused_block(cluster, c) - disk::block_bytes),
              simulated_disk::harm::unreadable_block);
  victim.start();
  cluster.wait_until("c is a member with a new id", max_read_outage + 10s,
                     [&] { return victim.has_roles() && victim.id() != old_id && victim.members().is_member(victim.id()); });
  cluster.wait(3s);
  cluster.kill(b);
  cluster.wait(3s);
  expect_values(cluster, c);
}

void bad_block_is_within_log(scripted_cluster& cluster) {
  write_values(cluster);
  cluster.wait(1s);
  cluster.kill(c);
  auto& victim = cluster.host(c);
  damage_file(cluster.context, victim, first_segment, 8 * disk::block_bytes, simulated_disk::harm::unreadable_block);
  cluster.start(c);
  auto doubts = [&] { return static_cast<bool>(victim.inspect().find<acceptor>()->accepted().lost()); };
  cluster.check(doubts(), "c reports the damage");
  cluster.wait_until("the log is repaired", 5s, [&] { return !doubts(); });
  cluster.wait(1s);
  cluster.kill(c);
  cluster.start(c);
  cluster.check(!doubts(), "the repair survives a restart");
  expect_values(cluster, c);
}

void full_disks_refuse_overwrites(scripted_cluster& cluster) {
  write_values(cluster);
  cluster.wait(1s);
  for (auto at : members(cluster)) {
    cluster.host(at).disk().behaviour().copies_on_write = true;
    cluster.host(at).disk().fill(0);
  }
  cluster.send(a, "SET late yes");
  cluster.wait(20s);
  for (auto at : members(cluster)) {
    cluster.check(cluster.host(at).has_roles(), "each node still runs");
    cluster.host(at).disk().fill(std::nullopt);
  }
  expect_recovery(cluster);
  for (auto at : members(cluster))
    cluster.cut_power(at);
  for (auto at : members(cluster))
    cluster.start(at);
  cluster.wait(3s);
  cluster.expect(b, "GET n", "1");
}

constexpr scenario_cluster single_node{.full_nodes = 1};
constexpr size_t after_first_read = (1U << 20) + disk::block_bytes;

constexpr scenario all[] = {
  {"unmarked-votes-are-unreadable", "five starts of all nodes that cannot read the votes after the mark lose no write",
   unmarked_votes_are_unreadable},
  {"no-record-is-readable", "all nodes serve after five starts that could read no record", no_record_is_readable},
  {"lone-log-is-unreadable", "a single node serves after five starts that could read no record", no_record_is_readable,
   single_node},
  {"old-votes-are-unreadable", "nodes that have started without their old votes recover them after the outage",
   old_votes_are_unreadable},
  {"snapshots-are-unreadable", "nodes that have started without any snapshot load them after the outage",
   snapshots_are_unreadable<0>},
  {"snapshot-ends-are-unreadable", "nodes that could read only the start of each snapshot load them after the outage",
   snapshots_are_unreadable<after_first_read>},
  {"lone-snapshots-are-unreadable", "a single node serves after five starts that could read no snapshot",
   snapshots_are_unreadable<0>, single_node},
  {"short-outage-replaces-no-node", "a node that cannot read its log for 55 s keeps its directory, although a majority serves",
   short_outage_replaces_no_node},
  {"bad-block-ends-log", "a node with a bad block at the end of its log is replaced within 70 s", bad_block_ends_log},
  {"bad-block-is-within-log", "a node with a bad block within its log is repaired within 5 s", bad_block_is_within_log},
  {"full-disks-refuse-overwrites", "nodes keep running while full disks refuse even overwrites, and serve afterwards",
   full_disks_refuse_overwrites},
};

} // namespace

} // namespace disk_outage_stories

std::span<const scenario> disk_outage_scenarios() {
  return disk_outage_stories::all;
}

} // namespace synod::simulation
