// Scenarios about releases, versions and comparisons of states. The state machine has the commands of plan/orders.hpp.
#include "simulation/scenarios/scenarios.hpp"
#include "synod/actors/node/health/node_report.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"
#include "synod/apps/store/state/machine.hpp"

namespace synod::simulation {

namespace upgrade_stories {

using namespace std::chrono_literals;
using node = scripted_cluster::node;

constexpr node a = 0, b = 1, c = 2;
constexpr orders_release earlier{}, later{.is_later = true};
constexpr const char* refusal =
  "ERR unknown command 'ORDER' in version 1 of the state machine; a command of a later version needs "
  "synod-ctl raise-version";

void install(scripted_cluster& cluster, orders_release release, std::initializer_list<node> nodes) {
  for (auto at : nodes) {
    cluster.terminate(at);
    cluster.host(at).installed = release;
    cluster.start(at);
    cluster.expect(at, "SET installed yes", "OK");
    cluster.wait(1s); // The operator waits until all nodes are connected.
  }
}

void restart_all(scripted_cluster& cluster) {
  for (auto at : {a, b, c})
    cluster.kill(at);
  for (auto at : {a, b, c})
    cluster.start(at);
}

void expect_everywhere(scripted_cluster& cluster, const std::string& command, const std::string& expected) {
  for (auto at : {a, b, c})
    cluster.expect(at, command, expected);
}

node_report report_of(scripted_cluster& cluster, node at) {
  node_report report{{}, cluster.status(at), {}};
  cluster.check(report.answers("replica"), "the replica reports its status");
  return report;
}

uint64_t digest_of(scripted_cluster& cluster, node at) {
  return report_of(cluster, at).replica().getComparison().getDigest();
}

/// Requests a comparison as synod-ctl compare-states does, and allows 100 ms for it.
void compare_states(scripted_cluster& cluster, node asked) {
  auto above = cluster.request_comparison(asked);
  cluster.wait(100ms);
  cluster.check(report_of(cluster, asked).replica().getComparison().getDigestSlot() > above, "the replica has a new digest");
}

/// Writes enough for two snapshots.
void write_a_lot(scripted_cluster& cluster, node at) {
  for (int i = 0; i < 12; ++i) {
    cluster.expect(at, "SET filler " + std::string(1000, 'x'), "OK");
    cluster.wait(20ms);
  }
}

// -- versions -------------------------------------------------------------------

void new_command_waits(scripted_cluster& cluster) {
  install(cluster, later, {a, b});
  cluster.expect(a, "ORDER 7", refusal);
  cluster.ctl_fails("raise-version", "node c supports only up to version 1");
  install(cluster, later, {c});
  expect_everywhere(cluster, "TOTAL", "0");
  cluster.kill(b);
  cluster.ctl_fails("raise-version", "node b does not answer");
  cluster.start(b);
  cluster.expect(b, "ORDER 7", refusal);
  cluster.ctl("raise-version", 2s);
  cluster.expect(c, "ORDER 7", "7");
  expect_everywhere(cluster, "TOTAL", "7");
}

void all_nodes_go_back(scripted_cluster& cluster) {
  install(cluster, later, {a, b, c});
  restart_all(cluster); // No replica has a snapshot, so the first proposer knows no version.
  expect_everywhere(cluster, "ORDER 7", refusal);
  cluster.wait(1s);
  compare_states(cluster, a); // The snapshots then cover the whole log.
  restart_all(cluster);       // Now the version comes from the snapshots.
  expect_everywhere(cluster, "ORDER 7", refusal);
  install(cluster, earlier, {a, b, c});
  expect_everywhere(cluster, "TOTAL", "0");
}

void version_never_falls(scripted_cluster& cluster) {
  install(cluster, later, {a, b, c});
  cluster.ctl("raise-version", 2s);
  compare_states(cluster, a); // The snapshots then cover the whole log.
  restart_all(cluster);
  cluster.kill(c);
  cluster.expect(a, "ORDER 7", "7");
  cluster.start(c);
  expect_everywhere(cluster, "TOTAL", "7");
}

void old_release_joins(scripted_cluster& cluster) {
  cluster.expect(a, "ORDER 7", "7"); // A new cluster needs no raise-version.
  constexpr node d = 3;
  cluster.host(d).installed = earlier;
  cluster.join();
  cluster.ctl_fails("apply d", "node d supports up to version 1 (rules 3), but version 2 (rules 3) is in use");
  install(cluster, later, {d});
  cluster.ctl("apply d");
  cluster.expect(d, "TOTAL", "7");
}

void command_lacks_version(scripted_cluster& cluster) {
  cluster.terminate(c);
  cluster.host(c).installed = {.is_later = true, .forgets_version = true};
  cluster.start(c);
  cluster.wait(2s);
  for (auto at : {a, b, c})
    cluster.check(cluster.problems(at).contains("order, arity 2, write, since version 1"), "status names the command");
  cluster.expect(a, "SET key value", "OK", 30ms);
}

// -- comparing states -----------------------------------------------------------

void one_replica_differs(scripted_cluster& cluster) {
  cluster.allow_different_states();
  auto [wrong, passive, other] = cluster.nodes();
  install(cluster, {.host_amount = 7}, {wrong});
  install(cluster, earlier, {passive, other});
  cluster.expect(passive, "ORDER.LOCAL", "OK");
  cluster.expect(wrong, "TOTAL", "7");
  write_a_lot(cluster, passive); // No command of an operator is needed.
  cluster.check(report_of(cluster, wrong).is_quarantined(), "the replica that differs is quarantined");
  cluster.expect(wrong, "TOTAL", "0", 1100ms);

  cluster.kill(other);
  cluster.kill(wrong);
  cluster.start(wrong); // The quarantine lasts without the majority's digests, and the node's acceptor is needed.
  for (int i = 1; i <= 100; ++i) {
    cluster.expect(wrong, "INCR n", std::to_string(i), i == 1 ? 2s : 150ms);
    cluster.expect(wrong, "TOTAL", "0", 150ms);
    cluster.wait(200ms);
  }
  cluster.start(other);

  cluster.kill(wrong);
  auto files = cluster.host(wrong).disk().plug();
  auto snapshots = std::filesystem::path{simulated_host::directory} / "replica";
  auto names = files->list(snapshots).value();
  for (auto& name : names)
    cluster.check(!name.ends_with(".snapshot") || !files->remove(snapshots / name), "the operator removes the snapshots");
  cluster.host(wrong).installed = earlier;
  cluster.start(wrong);
  cluster.wait(3s);
  compare_states(cluster, wrong);
  cluster.check(!report_of(cluster, wrong).is_quarantined() && digest_of(cluster, wrong) == digest_of(cluster, other),
                "the repaired replica has the state of the others");
}

void quiet_replica_differs(scripted_cluster& cluster) {
  auto skip_to = [&](duration end) { // Frozen nodes take no steps, which saves the simulator an hour of heartbeats.
    for (auto at : {a, b, c})
      cluster.freeze(at);
    cluster.wait(end - cluster.now());
    for (auto at : {a, b, c})
      cluster.host(at).pause(false);
  };
  cluster.allow_different_states();
  install(cluster, {.host_amount = 7}, {c});
  compare_states(cluster, a);
  auto due = cluster.now() + 1h;
  cluster.expect(a, "ORDER.LOCAL", "OK");
  skip_to(due - 6s);
  cluster.wait(5s);
  cluster.check(!report_of(cluster, c).is_quarantined(), "no comparison starts early");
  cluster.wait(2s);
  cluster.check(report_of(cluster, c).is_quarantined(), "the replica that differs is quarantined");
}

void all_replicas_differ(scripted_cluster& cluster) {
  cluster.allow_different_states();
  for (auto at : {a, b, c})
    install(cluster, {.host_amount = at}, {at});
  cluster.expect(a, "ORDER.LOCAL", "OK");
  compare_states(cluster, cluster.nodes().passive);
  for (int round = 0; round < 2; ++round) {
    for (auto at : {a, b, c}) {
      cluster.check(report_of(cluster, at).replica().getComparison().getIsDisputed() && !report_of(cluster, at).is_quarantined(),
                    "each replica reports the difference");
      cluster.expect(at, "TOTAL", std::to_string(at));
    }
    restart_all(cluster);
    cluster.wait(2s);
  }
}

// The check "one state" fails if a replica reports a difference.
void upgrade_raises_no_alarm(scripted_cluster& cluster) {
  for (auto at : {a, b, c}) {
    install(cluster, {.is_later = true, .snapshot_format = 2}, {at});
    write_a_lot(cluster, at);
    compare_states(cluster, at);
    auto are_equal = digest_of(cluster, a) == digest_of(cluster, c);
    cluster.check(are_equal == (at == c), "the releases have different digests");
  }
  cluster.ctl("raise-version");
  write_a_lot(cluster, a);
}

// -- the automatic raise --------------------------------------------------------------

/// The store, whose new processes lack the newest version while `is_earlier` is set.
struct store_of_release : redis::machine {
  static inline bool is_earlier = false;

  explicit store_of_release(uint64_t seed) : machine{{}, seed} {}

  machine_traits traits() override {
    auto all = machine::traits();
    all.versions = version_range{1, newest_};
    return all;
  }

  static state_machine_definition definition() {
    is_earlier = true;
    return {"store", "", {}, [](const option_values&, uint64_t seed) { return std::make_unique<store_of_release>(seed); }};
  }

private:
  uint16_t newest_ = is_earlier ? hardened_version : safe_defaults_version;
};

/// Restarts a node with a clock that is behind, so that the start seems to lie in the past.
void restart_in_the_past(scripted_cluster& cluster, node at, std::chrono::hours ago) {
  cluster.terminate(at);
  cluster.host(at).clocks.set_wall_clock(-ago / 1us, 0);
  cluster.start(at);
  cluster.wait(1s);
  cluster.host(at).clocks.set_wall_clock(0, 0);
  cluster.wait(3s);
}

uint16_t machine_version(scripted_cluster& cluster) {
  return report_of(cluster, a).replica().getVersion().getMachineVersion();
}

void version_rises_after_a_day(scripted_cluster& cluster) {
  auto expect_no_raise = [&](const std::string& why) {
    cluster.check(machine_version(cluster) == redis::machine::hardened_version, "the version stays, because " + why);
  };
  store_of_release::is_earlier = false;
  for (auto at : {a, b})
    restart_in_the_past(cluster, at, 25h);
  expect_no_raise("node c has the earlier release");
  restart_in_the_past(cluster, c, 23h);
  expect_no_raise("node c has run the release for 23 hours");
  cluster.terminate(b);
  restart_in_the_past(cluster, c, 25h);
  expect_no_raise("node b may go back");
  for (auto is_earlier : {true, false}) {
    store_of_release::is_earlier = is_earlier;
    restart_in_the_past(cluster, c, 0h);
  }
  cluster.start(b);
  cluster.wait(3s);
  expect_no_raise("node c has gone back meanwhile");
  restart_in_the_past(cluster, c, 25h);
  cluster.check(machine_version(cluster) == redis::machine::safe_defaults_version, "the version rises");
  expect_everywhere(cluster, "SET raised yes", "OK");
}

void own_version_waits_for_operator(scripted_cluster& cluster) {
  install(cluster, later, {a, b, c});
  for (auto at : {a, b, c})
    restart_in_the_past(cluster, at, 25h);
  expect_everywhere(cluster, "ORDER 1", refusal);
}

constexpr scenario_cluster on_earlier{.release = earlier};
constexpr scenario_cluster with_snapshots{.options = "[replica]\nsnapshot-after = \"4KiB\"\ncompare-interval = \"1ms\"",
                                          .release = earlier};

constexpr scenario all[] = {
  {"new-command-waits", "a new command is refused until all replicas support it and the operator raises the version",
   new_command_waits, on_earlier},
  {"all-nodes-go-back", "upgrading and restarting all nodes does not raise the version, so they can go back", all_nodes_go_back,
   with_snapshots},
  {"version-never-falls", "a raised version stays in use after a restart with one node down", version_never_falls,
   with_snapshots},
  {"version-rises-after-a-day",
   "the store's version rises by itself when all nodes have run the release for a day",
   version_rises_after_a_day,
   {.machine = store_of_release::definition}},
  {"own-version-waits-for-operator", "the version of a user's state machine never rises by itself",
   own_version_waits_for_operator, on_earlier},
  {"old-release-joins", "apply refuses a replica below the version in use", old_release_joins, {.release = later}},
  {"command-lacks-version", "a release that adds a command to an existing version is refused", command_lacks_version, on_earlier},
  {"one-replica-differs", "a replica that differs is quarantined, its node keeps working, and removing its snapshots repairs it",
   one_replica_differs, with_snapshots},
  {"quiet-replica-differs", "a cluster without writes finds a replica that differs after one hour", quiet_replica_differs,
   on_earlier},
  {"all-replicas-differ", "without a majority for one state, all replicas report the difference and keep serving",
   all_replicas_differ, on_earlier},
  {"upgrade-raises-no-alarm", "replicas with different snapshot formats are not compared", upgrade_raises_no_alarm,
   with_snapshots},
};

} // namespace upgrade_stories

std::span<const scenario> upgrade_scenarios() {
  return upgrade_stories::all;
}

} // namespace synod::simulation
