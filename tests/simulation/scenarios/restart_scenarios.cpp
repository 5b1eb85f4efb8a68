// Scenarios about the time after a restart, a replacement or a restore, and about state machines that throw.
#include "simulation/scenarios/scenarios.hpp"
#include "synod/actors/node/health/cluster_status.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/machine/machine_wrapper.hpp"
#include "synod/apps/library/roles/role_of.hpp"
#include "synod/apps/library/roles/stored.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"
#include "synod/apps/store/with_store.hpp"

namespace synod::simulation {

namespace restart_stories {

using namespace std::chrono_literals;
using node = scripted_cluster::node;

constexpr node a = 0, b = 1, c = 2;

void expect_text(scripted_cluster& cluster, const std::string& found, const std::string& part) {
  cluster.check(found.find(part) != found.npos, fmt::format("the answer contains '{}' (it is '{}')", part, found));
}

/// Returns the codes of the causes that synod-ctl status prints.
std::string causes(scripted_cluster& cluster) {
  std::string codes;
  for (auto& problem : problems_of({cluster.host(a).report(), cluster.host(b).report(), cluster.host(c).report()}, 256))
    if (!problem.is_consequence)
      codes += "[" + problem.code + "]";
  return codes;
}

void expect_causes(scripted_cluster& cluster, const std::string& expected) {
  cluster.check(causes(cluster) == expected, fmt::format("status reports '{}' (it has '{}')", expected, causes(cluster)));
}

uint32_t tolerated(scripted_cluster& cluster) {
  return failures_tolerated({cluster.host(a).report(), cluster.host(b).report(), cluster.host(c).report()}).value_or(0);
}

void truncate_log(scripted_cluster& cluster, node at) {
  for (int i = 0; i < 300; ++i)
    cluster.expect(at, set_command("filler", 1000), "OK");
  cluster.wait(2s);
}

const replica& replica_of(scripted_cluster& cluster, node at) {
  return *cluster.host(at).inspect().find<replica>();
}

// -- loading ----------------------------------------------------------------------

void start_slowly(scripted_cluster& cluster, node at, duration loading_time) {
  cluster.kill(at);
  cluster.host(at).disk_jobs.next_bulk_delay = loading_time;
  cluster.start(at);
}

// The loading node has led, and is the first of the file in some runs.
void votes_while_loading(scripted_cluster& cluster) {
  auto [loading, other, down] = cluster.nodes();
  truncate_log(cluster, other);
  cluster.kill(down);
  start_slowly(cluster, loading, 16s);
  auto loaded_at = cluster.now() + 16s;
  cluster.expect(other, "INCR n", "1", 2s);
  cluster.wait(1s);
  for (int count = 2; cluster.now() < loaded_at - 1s; cluster.wait(500ms)) {
    for (auto at : {other, loading})
      cluster.expect(at, "INCR n", std::to_string(count++), 100ms);
    expect_text(cluster, cluster.readiness(loading), "loading: the replica has read 0 %");
    cluster.check(!cluster.host(loading).inspect().leads() && cluster.readiness(other, true) == "ok", "the other node leads");
    expect_text(cluster, causes(cluster), "[replica-loading]");
  }
  cluster.start(down);
  cluster.wait(3s);
  expect_causes(cluster, "");
  cluster.expect(loading, "GET started", "yes");
}

void all_nodes_load(scripted_cluster& cluster) {
  truncate_log(cluster, a);
  for (auto at : {a, b, c})
    start_slowly(cluster, at, at == b ? 8s : 20s);
  cluster.wait(7s);
  expect_causes(cluster, "[replica-loading][replica-loading][replica-loading]");
  cluster.wait(3400ms); // A client that waits 2 s for the first session is disconnected.
  cluster.expect(b, "SET key value", "OK", 100ms);
  cluster.wait(1s);
  cluster.check(tolerated(cluster) == 0 && cluster.ok_to_stop(b) != "yes", "a loading replica replaces no other one");
}

void frees_state_before_loading(scripted_cluster& cluster) {
  auto [leader, lagging, other] = cluster.nodes();
  cluster.cut(leader, lagging);
  cluster.cut(other, lagging);
  truncate_log(cluster, leader);
  cluster.host(lagging).slow_down_disk(100ms);
  cluster.repair(leader, lagging);
  cluster.repair(other, lagging);
  cluster.wait_until("the replica loads a fetched snapshot", 20s, [&] { return replica_of(cluster, lagging).is_loading(); });
  cluster.check(replica_of(cluster, lagging).performed().state().machine.memory().data_bytes == 0, "it has given up its state");
  cluster.wait_until("the node is ready", 10s, [&] { return cluster.readiness(lagging) == "ok"; });
  cluster.expect(lagging, "GET started", "yes");
}

// Large values truncate the log within fewer than WINDOW slots.
void start_fetching(scripted_cluster& cluster, scripted_cluster::node stopped, scripted_cluster::node running) {
  for (int i = 0; i < 30; ++i, cluster.wait(100ms))
    cluster.expect(running, set_command(std::to_string(i), 40'000), "OK");
  cluster.wait(2s);
  cluster.start(stopped);
  cluster.wait(3s);
  expect_text(cluster, causes(cluster), "[replica-behind]");
}

void make_leader(scripted_cluster& cluster, scripted_cluster::node next) {
  cluster.start_election(next);
  cluster.wait_until("the leader moves", 2s, [&] { return cluster.host(next).inspect().leads(); });
}

void lead_while_fetching(scripted_cluster& cluster, scripted_cluster::assignment nodes) {
  auto [leader, lagging, other] = nodes;
  start_fetching(cluster, lagging, other);
  make_leader(cluster, lagging);
  cluster.kill(leader);
  cluster.expect(other, "SET key value", "OK", 1s);
  cluster.check(!cluster.host(lagging).inspect().leads() && replica_of(cluster, lagging).performed().slot_out() == 1,
                "the node is passive, and still fetches");
}

void leader_needs_snapshot(scripted_cluster& cluster) {
  auto nodes = cluster.nodes();
  cluster.kill(nodes.passive);
  lead_while_fetching(cluster, nodes);
}

// Unlike an initial member, a later member has no state at all without its snapshots. Operators remove them after a quarantine.
void leader_has_no_state(scripted_cluster& cluster) {
  auto nodes = cluster.nodes();
  auto& host = cluster.host(nodes.passive);
  cluster.kill(nodes.passive);
  host.lose_disk();
  cluster.start(nodes.passive);
  cluster.wait(15s);
  cluster.kill(nodes.passive);
  for (auto& [path, content] : host.disk().copy())
    if (path.ends_with(".snapshot"))
      host.disk().replace(path, std::nullopt);
  lead_while_fetching(cluster, nodes);
  cluster.check(!replica_of(cluster, nodes.passive).performed().has_state(), "the replica has no state");
}

// Among equally advanced replicas, a comes first. That node stays after its removal until the members have written snapshots.
void successor_is_removed(scripted_cluster& cluster) {
  auto d = cluster.join();
  cluster.ctl("apply d");
  make_leader(cluster, b);
  cluster.kill(c);
  start_fetching(cluster, c, b);
  for (auto at : {b, d})
    cluster.host(at).disk_jobs.next_bulk_delay = 8s;
  auto removal = cluster.start_ctl("remove-node a", b);
  cluster.wait(2s);
  cluster.check(!cluster.host(b).members().is_member(cluster.host(a).id()), "a is removed");
  cluster.kill(b);
  cluster.wait_until("c takes over", 2s, [&] { return cluster.host(c).inspect().leads(); });
  cluster.expect(d, "SET key value", "OK", 1s);
  cluster.check(!cluster.host(a).has_left() && !cluster.host(c).inspect().leads(),
                "a still runs, and c has transferred its leadership");
}

// -- which nodes count as survivors -------------------------------------------

void new_member_needs_snapshots(scripted_cluster& cluster) {
  cluster.kill(a);
  cluster.host(a).lose_disk();
  cluster.start(a);
  cluster.wait_until("a has a state", 10s,
                     [&] { return cluster.host(a).has_roles() && replica_of(cluster, a).performed().has_state(); });
  for (auto at : {a, b, c})
    cluster.host(at).disk_jobs.next_bulk_delay = 8s;
  cluster.wait_until("a is replaced", 3s, [&] { return cluster.host(a).members().is_member(cluster.host(a).id()); });
  cluster.wait(2s);
  expect_text(cluster, cluster.readiness(a), "joining: the node is a new member");
  cluster.check(cluster.readiness(b, true) == "ok" && cluster.readiness(c, true) == "ok", "the other nodes are ready");
  expect_causes(cluster, "[awaiting-snapshots]");
  cluster.check(tolerated(cluster) == 0, "status does not count the new member");
  for (auto end = cluster.now() + 8s; cluster.ok_to_stop(b) != "yes"; cluster.wait(10ms))
    cluster.check(cluster.now() < end, "ok-to-stop agrees after the snapshots");
  for (auto at : {a, b, c})
    cluster.kill(at);
  for (auto at : {a, c})
    cluster.start(at);
  // A gateway that needs over 2 s for its session rightly disconnects the clients that came earlier.
  cluster.wait_until("a is ready", 3s, [&] { return cluster.readiness(a, true) == "ok"; });
  cluster.expect(a, "INCR n", "1");
}

void crash_loop(scripted_cluster& cluster) {
  auto restart = [&](node at, bool crashes) {
    for (int i = 0; i < 5; ++i) {
      if (crashes)
        cluster.kill(at);
      else
        cluster.terminate(at);
      cluster.start(at);
      cluster.wait(3s);
    }
  };
  restart(c, false);
  cluster.check(cluster.ok_to_stop(a) == "yes", "clean restarts do not count");
  restart(c, true);
  cluster.wait(55s);
  expect_text(cluster, cluster.ok_to_stop(a), "node c has crashed 5 times in a row");
  cluster.check(tolerated(cluster) == 0, "status does not count the node");
  cluster.check(cluster.readiness(c) == "ok" && cluster.ok_to_stop(c) == "yes", "the node serves, and may itself stop");
  cluster.wait(3s);
  cluster.check(cluster.ok_to_stop(a) == "yes" && tolerated(cluster) == 1, "the node counts after a minute");
  cluster.kill(c);
  cluster.start(c);
  cluster.wait(3s);
  cluster.check(cluster.ok_to_stop(a) == "yes", "a single crash is no loop");
  for (auto at : {a, b, c})
    restart(at, true);
  cluster.check(cluster.ok_to_stop(a) == "yes", "a fix can roll out if all nodes crash");
}

void restored_node_waits_for_acceptor(scripted_cluster& cluster) {
  cluster.wait(1s);
  auto restored = cluster.start(cluster.restore({cluster.host(a).disk().copy()}, false));
  auto alone = cluster.host(restored).file();
  auto restart_with = [&](const synod::cluster& file) {
    cluster.kill(restored);
    cluster.host(restored).assign(std::make_shared<const synod::cluster>(file), "restored");
    cluster.start(restored);
  };
  auto with_others = *alone;
  with_others.nodes.push_back({"second", 1001, {"127.0.0.9", 7001}, {}, {"acceptor"}});
  restart_with(with_others);
  cluster.expect(restored, "GET started", "yes");
  expect_text(cluster, cluster.reply_to(cluster.send(restored, "SET key value")), "NOREPLICAS");
  cluster.wait(1s);
  expect_text(cluster, cluster.reply_to(cluster.send(restored, "SET key value")), "start the other nodes and add them");
  expect_text(cluster, cluster.readiness(restored), "ok");
  expect_text(cluster, cluster.readiness(restored, true), "restored: ");
  restart_with(*alone);
  cluster.expect(restored, "SETNX key value", "1");
}

// -- state machines that throw ------------------------------------------------------

/// The store, with faults that a story switches on.
class faulty_store : public machine_wrapper {
public:
  static inline std::function<bool()> fails_append;
  static inline bool fails_restore = false;
  /// If set, machines that are created between the steps of this timeline never fail to restore. The checks create such a
  /// machine for each new snapshot.
  static inline const timeline* spares_checks_of = nullptr;

  using machine_wrapper::machine_wrapper;

  void apply(arguments command, reply result, context& at) override {
    if (command[0] == "APPEND" && fails_append && fails_append())
      throw std::runtime_error{"a file is missing"};
    machine_wrapper::apply(command, result, at);
  }

  void restore(const chunk_reader& read, uint16_t version) override {
    if (fails_restore && !is_spared_)
      throw std::runtime_error{"the schema is unknown (simulated)"};
    machine_wrapper::restore(read, version);
  }

  static state_machine_definition definition() {
    fails_append = {};
    fails_restore = false;
    spares_checks_of = nullptr;
    auto store = *with_store().machine("key-value");
    store.name = "faulty";
    store.make = [make = store.make](auto& options, uint64_t seed) {
      return std::make_unique<faulty_store>(make(options, seed));
    };
    return store;
  }

private:
  const bool is_spared_ = spares_checks_of && !spares_checks_of->current();
};

void apply_throws_on_one_host(scripted_cluster& cluster) {
  auto [leader, faulty, other] = cluster.nodes();
  auto is_quarantined = [&](node at) { return replica_of(cluster, at).parts().comparison.is_quarantined(); };
  cluster.allow_different_states();
  faulty_store::fails_append = [] { return true; };
  cluster.expect(leader, "APPEND key x", "ERR");
  cluster.wait(5s);
  expect_causes(cluster, "");
  faulty_store::fails_append = [&host = cluster.host(faulty), &time = cluster.context.time] {
    return host.runs_on(*time.current());
  };
  cluster.expect(leader, "APPEND key x", "1");
  cluster.wait_until("the replica is quarantined", 2500ms, [&, at = faulty] { return is_quarantined(at); });
  cluster.wait(1s);
  cluster.expect(faulty, "GET key", "x");
  expect_causes(cluster, "[replica-quarantined]");
  cluster.check(!is_quarantined(leader) && !is_quarantined(other), "the other replicas serve");
}

void restore_throws(scripted_cluster& cluster) {
  truncate_log(cluster, a);
  auto snapshots_of = [&](node at) {
    auto files = cluster.host(at).disk().copy();
    std::erase_if(files, [](auto& file) { return !file.first.ends_with(".snapshot"); });
    return files;
  };
  faulty_store::fails_restore = true;
  for (auto at : {a, b, c}) {
    cluster.kill(at);
    auto before = snapshots_of(at);
    cluster.start(at);
    cluster.wait_until("the start fails", 1s, [&] { return !cluster.host(at).runs(); });
    expect_text(cluster, cluster.host(at).exit_reason(), "the schema is unknown");
    cluster.check(snapshots_of(at) == before, "all snapshots stay");
  }
  faulty_store::fails_restore = false;
  for (auto at : {a, b, c})
    cluster.start(at);
  cluster.expect(a, "GET started", "yes");
}

void fetched_snapshot_is_refused(scripted_cluster& cluster) {
  auto [leader, lagging, other] = cluster.nodes();
  cluster.cut(leader, lagging);
  cluster.cut(other, lagging);
  truncate_log(cluster, leader);
  faulty_store::spares_checks_of = &cluster.context.time;
  faulty_store::fails_restore = true;
  cluster.repair(leader, lagging);
  cluster.repair(other, lagging);
  cluster.wait(10s);
  cluster.check(!replica_of(cluster, lagging).performed().has_state() && cluster.readiness(lagging) != "ok",
                "the node is unready");
  expect_causes(cluster, "[replica-loading]");
  cluster.expect(lagging, "GET started", "yes");
  faulty_store::fails_restore = false;
  cluster.wait(30s);
  expect_causes(cluster, "");
  cluster.check(cluster.readiness(lagging) == "ok", "the replica has fetched another snapshot");
}

/// An interceptor, because such a role runs on all nodes of a scenario.
class note_keeper : public interceptor<> {
  synod::stored<int64_t> note_{*this, "note"};
};

role_definition note_keeper_role() {
  return role_of<note_keeper>("note-keeper", "keeps a value on disk");
}

void role_is_removed(scripted_cluster& cluster) {
  cluster.expect(a, "SET key value", "OK");
  auto file = *cluster.host(a).file();
  for (auto& described : file.nodes)
    std::erase(described.roles, "note-keeper");
  for (auto each : {a, b, c}) {
    auto& host = cluster.host(each);
    cluster.kill(each);
    auto files = host.disk().copy();
    auto deleted = std::erase_if(files, [](auto& entry) { return entry.first.starts_with("/data/note-keeper/"); });
    cluster.check(deleted > 0, "the role has had a directory");
    host.disk().put_back(files);
    host.assign(std::make_shared<const synod::cluster>(file), host.node_name());
  }
  for (auto each : {a, b, c})
    cluster.start(each);
  cluster.wait_until("all nodes are ready", 3s, [&] {
    return std::ranges::all_of(std::array{a, b, c}, [&](node each) { return cluster.readiness(each) == "ok"; });
  });
  cluster.expect(c, "GET key", "value");
}

constexpr scenario_cluster with_snapshots{.options = "[replica]\nsnapshot-after = \"32KiB\""};
constexpr scenario_cluster with_slow_fetches{
  .options = "[replica]\nsnapshot-after = \"32KiB\"\nsnapshot-rate = \"64KiB\"\nsnapshot-chunk = \"16KiB\""};
constexpr scenario_cluster with_faulty_store{.options = with_snapshots.options, .machine = faulty_store::definition};

constexpr scenario all[] = {
  {"votes-while-loading", "a node that needs 16 s to load its state votes within 2 s, and reports its progress",
   votes_while_loading, with_snapshots},
  {"all-nodes-load", "after a restart of all nodes, the first loaded replica serves", all_nodes_load, with_snapshots},
  {"frees-state-before-loading", "a lagging replica gives up its state before it loads a fetched one", frees_state_before_loading,
   with_snapshots},
  {"leader-needs-snapshot",
   "a leader whose replica needs a snapshot transfers its leadership within 1 s, even if it lacks few slots",
   leader_needs_snapshot, with_slow_fetches},
  {"leader-has-no-state", "a leader whose replica has no state transfers its leadership within 1 s", leader_has_no_state,
   with_slow_fetches},
  {"successor-is-removed", "a lagging leader transfers its leadership to a member within 1 s, although a removed node still runs",
   successor_is_removed, with_slow_fetches},
  {"new-member-needs-snapshots", "status and ok-to-stop count a wiped node only when it can replace another one",
   new_member_needs_snapshots},
  {"crash-loop", "a node that keeps crashing counts as a survivor only after a minute", crash_loop},
  {"restored-node-waits-for-acceptor", "a restored node serves only reads while its cluster file names a further acceptor",
   restored_node_waits_for_acceptor},
  {"apply-throws-on-one-host", "a replica whose apply throws alone is quarantined within 2.5 s", apply_throws_on_one_host,
   with_faulty_store},
  {"restore-throws", "a start fails with the text of restore's exception, and keeps all snapshots", restore_throws,
   with_faulty_store},
  {"fetched-snapshot-is-refused", "a replica that cannot load a fetched snapshot is unready, and tries again",
   fetched_snapshot_is_refused, with_faulty_store},
  {"role-is-removed",
   "all nodes serve within 3 s after a role with a stored value was removed, and its directories were deleted",
   role_is_removed,
   {.role = note_keeper_role}},
};

} // namespace restart_stories

std::span<const scenario> restart_scenarios() {
  return restart_stories::all;
}

} // namespace synod::simulation
