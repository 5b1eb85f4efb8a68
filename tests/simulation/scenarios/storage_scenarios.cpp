// Scenarios about state machines that live on disk, or that block.
#include "simulation/scenarios/scenarios.hpp"
#include "simulation/scenarios/typed_caller.hpp"
#include "simulation/stored_counter.hpp"
#include "synod/actors/node/health/cluster_status.hpp"
#include "synod/actors/replica/replica_role.hpp"
#include "synod/apps/simulation/faults/rewriting.hpp"
#include "synod/apps/simulation/hosts/simulated_database.hpp"

namespace synod::simulation {

namespace storage_stories {

using namespace std::chrono_literals;
using namespace stored;
using node = scripted_cluster::node;

const std::filesystem::path database_directory = "/data/replica/state";

const replica& replica_of(scripted_cluster& cluster, node at) {
  return *cluster.host(at).inspect().find<replica>();
}

uint64_t snapshots_of(scripted_cluster& cluster, node count) {
  uint64_t sum = 0;
  for (node at = 0; at < count; ++at)
    sum += cluster.host(at).has_roles() ? replica_of(cluster, at).parts().snapshots.taken() : 0;
  return sum;
}

std::function<bool()> only_on(scripted_cluster& cluster, node at) {
  return [&host = cluster.host(at), &time = cluster.context.time] { return time.current() && host.runs_on(*time.current()); };
}

void write_log(scripted_cluster& cluster, node at, int kilobytes) {
  for (int i = 0; i < kilobytes; i += 10)
    cluster.expect(at, set_command("key", 10'000), "OK");
}

void wait_until_caught_up(scripted_cluster& cluster, node at, duration limit) {
  cluster.wait_until("the replica catches up", limit,
                     [&, chosen = cluster.context.checks->chosen()] { return cluster.host(at).inspect().slot_out() > chosen; });
}

/// Writes without a pause for `length`, and checks that no write waits longer than `max_wait`.
void keep_writing(scripted_cluster& cluster, node at, duration length, duration max_wait) {
  for (auto end = cluster.now() + length; cluster.now() < end;)
    cluster.expect(at, "set key value", "OK", max_wait);
}

// -- restarts -----------------------------------------------------------------------

// The replies are lost, so the client learns the result only from the sessions in the marks.
void result_survives_restart(scripted_cluster& cluster) {
  typed_caller client{cluster, described<counter>(), 0};
  client.expect(client.call(add{0}), "0", 100ms);
  for (node at = 0; at < 3; ++at)
    cluster.context.net->cut(at, 3, false);
  auto added = client.call(add{100});
  cluster.wait(100ms);
  cluster.expect(0, "add 1", "101");
  for (node at = 0; at < 3; ++at)
    cluster.terminate(at);
  cluster.wait(100ms);
  cluster.check(!added.back().is_ready(), "the client has no result");
  for (node at = 0; at < 3; ++at) {
    cluster.context.net->repair(at, 3);
    cluster.start(at);
  }
  cluster.wait(5s);
  client.connect(0);
  client.expect(added, "100", 1s);
  for (node at = 0; at < 3; ++at) {
    cluster.expect(at, "total", "101");
    cluster.check(replica_of(cluster, at).performed().commands_performed() == 0, "a clean stop leaves nothing to replay");
  }
}

// The first write is not committed, so the stop has a reason to commit. The second one has already changed the database.
void stop_within_batch(scripted_cluster& cluster) {
  auto [leader, stopped, other] = cluster.nodes();
  cluster.wait(2s);
  cluster.expect(leader, "add 10", "10");
  auto slow = cluster.send(leader, "slow-add 300");
  cluster.wait(100ms);
  auto& victim = replica_of(cluster, stopped);
  cluster.check(victim.performed().is_in_batch() && victim.parts().durability.restart_slot() < victim.slot_out(),
                "the replica is within a batch, and has uncommitted slots");
  cluster.terminate(stopped);
  cluster.check(cluster.reply_to(slow) == "11", "the others perform the batch");
  cluster.start(stopped);
  wait_until_caught_up(cluster, stopped, 5s);
  cluster.expect(stopped, "total", "11");
}

// The first write makes a commit due after a second, when the replicas have performed three commands of the batch.
void commit_waits_for_batch(scripted_cluster& cluster) {
  typed_caller client{cluster, described<counter>(), 0};
  client.expect(client.call(add{10}), "10", 100ms);
  cluster.slow_down({"add", 400ms, machine_work::work_per_turn}); // Unlike a blocking call, this ends the turn between commands.
  client.expect(client.call(add{1}, 5), "15", 3s);
  cluster.kill(1);
  cluster.start(1);
  wait_until_caught_up(cluster, 1, 5s);
  cluster.expect(1, "total", "15");
}

void restart_replays_little(scripted_cluster& cluster) {
  auto [leader, victim, other] = cluster.nodes();
  cluster.expect(leader, "grow 1000000", "1000000");
  for (int count = 1; count <= 110; ++count)
    cluster.expect(leader, "slow-add 10", std::to_string(count));
  cluster.expect(leader, "add 1", "111");
  cluster.kill(victim);
  cluster.start(victim);
  cluster.expect(victim, "total", "111", 1s);
  wait_until_caught_up(cluster, victim, 1s);
  cluster.check(replica_of(cluster, victim).performed().commands_performed() <= 25, "it replays about 200 ms of work");
  cluster.check(snapshots_of(cluster, 3) == 0, "no replica has written a snapshot");
}

void idle_database_commits(scripted_cluster& cluster) {
  cluster.wait(2s);
  cluster.expect(0, "add 1", "1");
  cluster.wait_until("it commits", 1200ms, [&checks = *cluster.context.checks, written = cluster.context.checks->chosen()] {
    return checks.committed_slot(0) > written;
  });
}

void killed_during_commit(scripted_cluster& cluster) {
  auto [leader, victim, other] = cluster.nodes();
  auto is_only_visible = [&, victim = victim] {
    auto visible = simulated_database::committed_slot(cluster.host(victim).process_environment().files(), database_directory);
    return visible > cluster.context.checks->committed_slot(victim);
  };
  int count = 0;
  for (; !is_only_visible(); ++count) {
    auto sent = cluster.send(leader, "slow-add 200");
    cluster.wait_until("it commits", 1s, [&, end = cluster.now() + 300ms] { return is_only_visible() || cluster.now() >= end; });
    cluster.give_up(sent);
  }
  cluster.kill(victim);
  cluster.start(victim);
  cluster.wait(100ms);
  cluster.check(!is_only_visible(), "the start makes the commit durable");
  cluster.cut_power(victim);
  cluster.start(victim);
  cluster.expect(victim, "total", std::to_string(count));
}

// -- the log and exports ------------------------------------------------------------

void absence_needs_no_transfer(scripted_cluster& cluster) {
  auto [leader, absent, other] = cluster.nodes();
  cluster.expect(leader, "grow 2000000", "2000000");
  cluster.expect(leader, "slow-add 200", "1");
  write_log(cluster, leader, 1500);
  cluster.wait(2s);
  cluster.check(cluster.host(leader).inspect().find<acceptor>()->accepted().first_kept() > 1, "the log is truncated");
  cluster.kill(absent);
  for (int count = 2; count < 32; ++count, cluster.wait(800ms)) {
    write_log(cluster, leader, 10);
    cluster.expect(leader, "slow-add 200", std::to_string(count)); // causes a commit
  }
  cluster.start(absent);
  wait_until_caught_up(cluster, absent, 8s);
  cluster.check(snapshots_of(cluster, 3) == 0, "no replica has written a snapshot");
}

// Each step of an export takes 50 ms, so the acceptors would truncate its slots many times over.
void slow_export(scripted_cluster& cluster) {
  constexpr node wiped = 4;
  cluster.expect(0, "grow 3000000", "3000000");
  cluster.kill(wiped);
  write_log(cluster, 0, 2000);
  cluster.wait(2s);
  for (node at = 0; at < wiped; ++at)
    cluster.host(at).disk_jobs.delay = 50ms;
  cluster.start(wiped);
  for (auto end = cluster.now() + 60s; cluster.host(wiped).inspect().slot_out() < cluster.context.checks->chosen() - 2;) {
    write_log(cluster, 0, 10);
    cluster.wait(50ms);
    cluster.check(cluster.now() < end, "the replica catches up within a minute");
  }
  cluster.check(snapshots_of(cluster, 5) == 1, "one replica has exported its database, once");
  cluster.wait(snapshot_store::export_lifetime + 11s);
  for (node at = 0; at <= wiped; ++at)
    cluster.check(replica_of(cluster, at).parts().snapshots.bytes() == 0, "no snapshot file remains");
}

void comparison_writes_no_file(scripted_cluster& cluster) {
  cluster.expect(0, "grow 100000", "100000");
  auto slot = cluster.request_comparison(0);
  cluster.wait(2s);
  for (node at = 0; at < 3; ++at) {
    auto parts = replica_of(cluster, at).parts();
    cluster.check(parts.comparison.verdict() == state_comparison::verdict::agreed, "the replicas agree");
    cluster.check(parts.durability.points().newer > slot, "the comparison has set a retention point");
  }
  cluster.check(snapshots_of(cluster, 3) == 0, "no replica has written a snapshot");
}

// The first attempt ends during the download. Each further one ends one disk operation later, until a load is complete.
void crash_during_load(scripted_cluster& cluster) {
  auto [leader, victim, other] = cluster.nodes();
  auto& host = cluster.host(victim);
  cluster.expect(leader, "grow 600000", "600000");
  cluster.expect(leader, "add 7", "7");
  cluster.wait(100ms);
  cluster.terminate(victim);
  write_log(cluster, leader, 600);
  cluster.wait(2s);
  cluster.start(victim);
  auto has_file = [&](const std::string& suffix) {
    return std::ranges::any_of(*host.process_environment().files().list(database_directory.parent_path()),
                               [&](auto& name) { return name.ends_with(suffix); });
  };
  cluster.wait_until("the download starts", 5s, [&] { return has_file(".fetched.new"); });
  cluster.cut_power(victim);
  cluster.start(victim);
  auto is_loading = [&, at = victim] { return replica_of(cluster, at).is_loading(); };
  cluster.wait_until("the load starts", 15s, [&] { return has_file(".snapshot") && is_loading(); });
  auto exports = snapshots_of(cluster, 3);
  cluster.check(exports <= 2, "each of the two downloads needs at most one export");
  uint64_t operations = 0;
  for (;; ++operations) {
    host.disk().unplug_after(operations);
    cluster.wait_until("the load ends", 1s, [&] { return !host.disk().plugged() || !is_loading(); });
    if (host.disk().plugged())
      break;
    if (operations % 2 == 0)
      cluster.cut_power(victim);
    else
      cluster.kill(victim);
    cluster.start(victim);
  }
  host.disk().cancel_unplug();
  cluster.check(operations > 3, "the load has several steps");
  cluster.expect(victim, "total", "7");
  cluster.check(snapshots_of(cluster, 3) == exports, "the fetched file has served all attempts");
}

// -- failures -----------------------------------------------------------------------

void database_disk_full(scripted_cluster& cluster) {
  auto [leader, full, other] = cluster.nodes();
  auto& host = cluster.host(full);
  host.disk().fill(0);
  cluster.expect(leader, "add 5", "5");
  cluster.wait(100ms);
  cluster.check(!host.alive() && host.exit_reason().contains("the database has failed"), "the node stops");
  cluster.expect(other, "add 1", "6", 2s);
  cluster.start(full);
  cluster.wait_until("it stops again, at the start or while it catches up", 1s, [&] { return !host.alive(); });
  cluster.check(host.exit_reason().contains("No space left"), "it names the reason");
  cluster.wait(100ms);
  host.disk().fill(std::nullopt);
  cluster.start(full);
  wait_until_caught_up(cluster, full, 2s);
  cluster.expect(full, "total", "6");
  cluster.check(snapshots_of(cluster, 3) == 0, "it has needed no transfer");
}

// No other replica can perform the write, or fail it.
void only_database_disk_full(scripted_cluster& cluster) {
  auto& host = cluster.host(0);
  cluster.terminate(1);
  int64_t total = 0;
  for (auto stays_full : {false, true}) {
    cluster.wait(5s);
    cluster.expect(0, "add 1", std::to_string(++total));
    cluster.wait(2s);
    host.disk().fill(0);
    cluster.send(0, "add 1");
    cluster.wait_until("the node stops", 1s, [&] { return !host.runs(); });
    host.disk().fill(stays_full ? std::optional{100'000} : std::nullopt);
    cluster.start(0);
    if (stays_full) {
      cluster.wait(20s);
      cluster.check(replica_of(cluster, 0).parts().failures.is_waiting(), "the replica waits while its disk is nearly full");
      host.disk().fill(std::nullopt);
    }
    wait_until_caught_up(cluster, 0, stays_full ? 200ms : 3s);
    ++total;
  }
}

void damaged_database(scripted_cluster& cluster) {
  auto [damaged, passive, other] = cluster.nodes();
  hooks.finds_damage = only_on(cluster, damaged);
  cluster.expect(passive, "add 5", "5");
  cluster.wait(100ms);
  hooks.finds_damage = [] { return false; };
  cluster.check(cluster.host(damaged).exit_reason().contains("the database is damaged"), "the node stops");
  cluster.start(damaged);
  cluster.wait_until("it fetches the state, once it knows that a peer has performed the write", 5s,
                     [&] { return snapshots_of(cluster, 3) > 0; });
  wait_until_caught_up(cluster, damaged, 5s);
  cluster.kill(damaged);
  cluster.start(damaged);
  cluster.wait(50ms);
  cluster.check(replica_of(cluster, damaged).performed().has_state(), "the new database is intact");
  cluster.expect(damaged, "total", "5");

  hooks.finds_damage = only_on(cluster, damaged);
  cluster.send(damaged, "total");
  cluster.wait(100ms);
  hooks.finds_damage = [] { return false; };
  cluster.start(damaged);
  cluster.wait(50ms);
  cluster.check(!replica_of(cluster, damaged).performed().has_state(), "damage that a query has found needs no second opinion");
  wait_until_caught_up(cluster, damaged, 5s);
}

// -- blocking -----------------------------------------------------------------------

void slow_select(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  auto slow = cluster.send(passive, "scan 6000");
  keep_writing(cluster, other, 6500ms, 50ms);
  cluster.check(cluster.reply_to(slow) == "0" && hooks.scans == 1 && cluster.elections() == 0,
                "it runs once, without an election");
  slow = cluster.send(leader, "scan 6000");
  keep_writing(cluster, other, 6500ms, 1s);
  cluster.check(cluster.reply_to(slow) == "0" && hooks.scans == 2, "it runs once on the leader's node too");
  cluster.check(cluster.elections() <= 1, "the leader transfers its leadership at most once");
  wait_until_caught_up(cluster, leader, 5s);
}

// The writes of one query take several turns. With a turn for each query, the replica would lag, and lose its clients.
void queued_slow_selects(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  for (int i = 0; i < 3; ++i)
    cluster.send(passive, "scan 6000");
  int sum = 0;
  for (auto end = cluster.now() + 22s; cluster.now() < end; cluster.wait(50ms))
    cluster.expect(other, "slow-add 2", std::to_string(++sum), 50ms);
  cluster.check(hooks.scans == 3, "each query runs once");
  cluster.check(cluster.problems(passive).contains("slow-queries: "), "the status names the cause");
}

void parallel_selects(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.expect(leader, "add 1", "1");
  std::vector slow{cluster.send(passive, "scan 3000"), cluster.send(passive, "scan 3000"), cluster.send(passive, "scan 3000")};
  keep_writing(cluster, passive, 1s, 50ms);
  cluster.expect(passive, "add 1", "2", 50ms);
  cluster.expect(passive, "total", "2", 4s);
  keep_writing(cluster, passive, 7s, 50ms);
  std::multiset<std::string> replies;
  for (auto& sent : slow)
    replies.insert(cluster.reply_to(sent));
  cluster.check(replies == std::multiset<std::string>{"1", "1", "2"}, "the third query waits for one of the two threads");
  cluster.send(passive, "scan 3000");
  cluster.wait(1s);
  cluster.terminate(passive);
}

// The simulator delays each reader by up to 512 ms, and treats some short queries as slow. The next two claims allow for that.
void selects_between_writes(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  std::vector<duration> starts;
  while (starts.size() < 3 || cluster.now() - starts.end()[-3] >= 200ms) {
    cluster.check(starts.size() < 500, "three queries in a row, each with its own commit, end within 200 ms");
    starts.push_back(cluster.now());
    cluster.expect(other, "add 1", std::to_string(starts.size()));
    auto slow = cluster.send(passive, "scan 20");
    for (; cluster.received(slow).empty(); cluster.wait(10ms))
      cluster.expect(other, "set key value", "OK");
    cluster.check(cluster.reply_to(slow) == std::to_string(starts.size()), "the query sees the earlier write");
  }
}

void reads_of_one_client(scripted_cluster& cluster) {
  typed_caller caller{cluster, described<stopping_counter>().parallel_queries(), 0};
  caller.expect(caller.call(add{1}), "1", 1s);
  auto slow = caller.call(scan{3600});
  cluster.wait(100ms);
  caller.expect(caller.call(total{}), "1", 700ms);
  caller.expect(slow, "1", 5s);
}

void runaway_write(scripted_cluster& cluster) {
  cluster.context.checks->interrupts = [](node, auto&) { return true; };
  cluster.expect(0, "add 5", "5");
  cluster.send(0, "run-away risky:1 1");
  cluster.wait(100ms);
  cluster.expect(1, "add 1", "6", 3s);
  for (node at = 0; at < 3; ++at) {
    cluster.expect(at, "total", "6");
    cluster.check(replica_of(cluster, at).performed().state().failures.count == 1, "the write has failed without a restart");
  }
}

// A replica that fails the transaction without an attempt, as after a restart, never counts its first command.
void runaway_transaction(scripted_cluster& cluster) {
  cluster.context.checks->interrupts = [](node, auto&) { return true; };
  cluster.expect(0, "refuse", "ERR the command failed");
  cluster.send(0, "MULTI\r\nrefuse\r\nadd 5\r\nrun-away risky:1 1\r\nEXEC");
  cluster.wait(100ms);
  cluster.expect(1, "add 1", "1", 3s);
  for (node at = 0; at < 3; ++at) {
    cluster.expect(at, "total", "1");
    auto& state = replica_of(cluster, at).performed().state();
    cluster.check(state.failures.count == 1 && state.commands_failed == 1, "the commands of the transaction do not count");
    cluster.check(state.notifications.kept_bytes() == 0, "the transaction leaves no notification");
  }
}

// After 10 s, the node is unready. The query's own client must stay nevertheless.
void very_slow_select(scripted_cluster& cluster) {
  typed_caller reader{cluster, described<counter>(), cluster.nodes().passive};
  reader.expect(reader.call(scan{25'000}), "0", 26s);
  cluster.check(hooks.scans == 1, "it runs once");
}

// Each write is followed by a commit, and the next one is always decided already.
void reads_between_slow_writes(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.send(other, "slow-add 300");
  cluster.wait(100ms);
  auto read = cluster.send(passive, "total");
  for (int i = 0; i < 10; ++i) {
    cluster.wait(20ms);
    cluster.send(other, "slow-add 300");
  }
  cluster.check(cluster.reply_to(read, 350ms) == "1", "the read follows the first write");
}

void export_between_slow_writes(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  for (int i = 0; i < 10; ++i) {
    cluster.send(other, "slow-add 300");
    cluster.wait(20ms);
  }
  builder<schema::AskSnapshot> request; // as for a backup
  cluster.host(passive).ask(caf::make_message(request.finish()), [](const caf::message&) {});
  auto& files = replica_of(cluster, passive).parts().snapshots;
  cluster.wait_until("the export starts", 700ms, [&] { return files.is_exporting() || files.latest(); });
}

void export_among_slow_queries(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.expect(leader, "grow 3000000", "3000000");
  cluster.request_comparison(leader);
  for (int i = 0; i < 6; ++i)
    cluster.send(passive, "scan 300");
  cluster.wait(1500ms);
  cluster.check(replica_of(cluster, passive).parts().comparison.verdict() == state_comparison::verdict::agreed,
                "the replica has read 300 chunks between five queries");
}

void hang_and_serve(scripted_cluster& cluster, node hung, node other) {
  hooks.hangs = only_on(cluster, hung);
  cluster.expect(other, "add 1", "1", 50ms);
  cluster.wait(100ms);
  hooks.hangs = [] { return false; };
  keep_writing(cluster, other, 2s, 1s);
  cluster.wait(9s);
  cluster.check(cluster.readiness(hung).starts_with("stalled") && cluster.readiness(other, true) == "ok", "one node is unready");
  std::string causes;
  for (auto& problem : problems_of({cluster.host(0).report(), cluster.host(1).report(), cluster.host(2).report()}, 256))
    if (!problem.is_consequence && problem.code != "not-reached")
      causes += problem.code + " " + problem.node;
  cluster.check(causes == "machine-stalled " + cluster.host(hung).name(), "status names the node, and has: " + causes);
  cluster.expect(hung, "add 1", "2", 1s); // Its gateway uses another replica.
  keep_writing(cluster, other, 1s, 50ms);
}

void database_hangs(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  hang_and_serve(cluster, leader, other);
}

void hung_leader_bounds_memory(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  hooks.hangs = only_on(cluster, leader);
  cluster.expect(other, "add 1", "1", 50ms);
  cluster.wait(100ms);
  hooks.hangs = [] { return false; };
  for (int i = 0; i < 20; ++i)
    cluster.expect(other, set_command("key", 1'000'000), "OK");
  cluster.check(cluster.nodes().leader != leader, "the leader transfers its leadership when its replica holds waiting-limit");
}

// The leader has no replica, and has chosen the first one as the proposer.
void proposer_hangs(scripted_cluster& cluster) {
  cluster.wait(1s);
  hang_and_serve(cluster, 0, 1);
}

void blocking_in_memory(scripted_cluster& cluster) {
  auto [leader, absent, other] = cluster.nodes();
  cluster.expect(leader, "grow 1000000", "1000000");
  cluster.kill(absent);
  cluster.expect(leader, "slow-add 6000", "1");
  write_log(cluster, leader, 1000);
  cluster.wait(2s);
  cluster.start(absent);
  wait_until_caught_up(cluster, absent, 5s);
  cluster.expect(absent, "total", "1");
  cluster.check(cluster.elections() == 0, "there is no election");
}

// -- engines ------------------------------------------------------------------------

void restart_with_engine(scripted_cluster& cluster, node at, engine_version version) {
  if (cluster.host(at).alive())
    cluster.terminate(at);
  cluster.wait(100ms);
  cluster.host(at).engine = version;
  cluster.start(at);
  cluster.wait(2s);
}

void check_needs_engine(scripted_cluster& cluster, node at, const std::string& version) {
  auto& host = cluster.host(at);
  cluster.check(!host.alive() && host.exit_reason().contains("needs the engine abacus " + version),
                "a node with another engine stops");
}

void engine_changes(scripted_cluster& cluster) {
  constexpr engine_version first = 1'000'000, second = 2'000'000;
  auto [leader, early, late] = cluster.nodes();
  cluster.expect(leader, "add 1", "1");
  restart_with_engine(cluster, early, second);
  check_needs_engine(cluster, early, "1.0.0");
  cluster.expect(leader, "add 1", "2");
  cluster.ctl_fails("release-engine", "do not answer");
  restart_with_engine(cluster, early, first);
  cluster.ctl("release-engine");
  cluster.expect(late, "add 1", "TRYAGAIN the engine is released");
  for (auto at : {early, leader}) {
    restart_with_engine(cluster, at, second);
    cluster.expect(at, "total", "2");
    cluster.ctl_fails("raise-version", "the same version of the engine");
  }
  cluster.kill(late);
  cluster.ctl("raise-version", 20s);
  cluster.expect(early, "add 1", "3");
  restart_with_engine(cluster, late, first);
  check_needs_engine(cluster, late, "2.0.0");
  restart_with_engine(cluster, late, second);
  cluster.expect(late, "add 1", "4");
}

void release_survives_crash(scripted_cluster& cluster) {
  cluster.wait(2s);
  cluster.expect(0, "add 1", "1");
  cluster.ctl("release-engine");
  cluster.wait(100ms);
  for (node at = 0; at < 3; ++at)
    cluster.cut_power(at);
  for (node at = 0; at < 3; ++at)
    restart_with_engine(cluster, at, 2'000'000);
  cluster.ctl("raise-version");
  cluster.expect(0, "add 1", "2");
}

void engine_changes_without_replica(scripted_cluster& cluster) {
  constexpr node upgraded = 0, lost = 1;
  cluster.expect(upgraded, "add 1", "1");
  cluster.ctl("release-engine");
  cluster.wait(1s);
  restart_with_engine(cluster, upgraded, 2'000'000);
  cluster.kill(lost);
  cluster.ctl("raise-version", 20s);
  cluster.expect(upgraded, "add 1", "2");
  restart_with_engine(cluster, lost, 2'000'000);
  cluster.expect(lost, "add 1", "3");
}

void first_engine_waits(scripted_cluster& cluster) {
  constexpr node odd = 0, early = 1, late = 2;
  for (auto at : {odd, early, late}) {
    cluster.host(at).engine = at == odd ? 1'000'000 : 2'000'000;
    cluster.start(at);
  }
  cluster.wait_until("the cluster is bootstrapped", 2s, [&] { return cluster.host(odd).has_roles(); });
  cluster.kill(late);
  cluster.wait(20s);
  cluster.check(cluster.host(odd).has_roles() && cluster.host(early).has_roles(), "both nodes wait for the third one");
  cluster.start(late);
  cluster.wait(5s);
  check_needs_engine(cluster, odd, "2.0.0");
  cluster.expect(early, "add 1", "1");
}

/// Until this time, no request causes the first batch. Otherwise the gateways would open their sessions at once.
constexpr auto first_client_at = 15s;

struct drops_early_requests {
  std::optional<caf::message> operator()(replica& self, const caf::message& content, const caf::strong_actor_ptr&) {
    auto is_early = self.clock().now().time_since_epoch() < first_client_at;
    return is_early && content.match_elements<message<schema::Request>>() ? std::nullopt : std::optional{content};
  }
};

role_definition replica_with_late_clients() {
  auto role = replica_role();
  role.spawn = [](const role_context& context) -> caf::expected<caf::actor> {
    auto options = replica_options(context);
    auto before = recover_replica(*context.environment, options);
    if (!before)
      return before.error();
    return caf::actor_cast<caf::actor>(context.environment->system().spawn<rewriting<replica, drops_early_requests>>(
      context.environment, std::move(*before), options));
  };
  return role;
}

void first_engine_needs_replicas(scripted_cluster& cluster) {
  constexpr node staying = 0, asked = 1, down = 2;
  auto is_wait_reported = [&] { return cluster.problems(staying).contains("awaiting-engine: "); };
  for (node at = 0; at < 6; ++at)
    cluster.start(at);
  cluster.wait(6s);
  cluster.check(cluster.ok_to_stop(down) == "yes", "one of three replicas may stop");
  cluster.kill(down);
  cluster.wait(3s);
  auto answer = cluster.ok_to_stop(asked);
  cluster.check(answer.contains("version of its engine"), "ok-to-stop refuses a second one: " + answer);
  cluster.check(!is_wait_reported(), "two replicas can choose");
  cluster.kill(asked);
  cluster.wait(3s);
  cluster.check(is_wait_reported(), "the status names the wait");
  cluster.start(asked);
  cluster.wait_until("clients start", first_client_at, [&] { return cluster.now() >= first_client_at; });
  cluster.expect(staying, "add 1", "1");
  cluster.wait(3s);
  cluster.check(!is_wait_reported() && cluster.ok_to_stop(asked) == "yes", "after the first write, one replica suffices");
}

void first_engine_needs_majority(scripted_cluster& cluster) {
  for (node at = 0; at < 3; ++at) {
    cluster.host(at).engine = (at + 1) * 1'000'000;
    cluster.start(at);
  }
  cluster.wait(10s);
  cluster.check(cluster.problems(cluster.nodes().leader).contains("awaiting-engine: "), "the status names the wait");
  for (node at = 0; at < 3; ++at)
    cluster.check(cluster.host(at).has_roles(), "no node stops for the version of a minority");
  restart_with_engine(cluster, 0, 2'000'000);
  cluster.wait(5s);
  check_needs_engine(cluster, 2, "2.0.0");
  cluster.expect(1, "add 1", "1");
}

void first_engine_after_removal(scripted_cluster& cluster) {
  for (node at = 0; at < 6; ++at)
    cluster.start(at);
  cluster.wait(6s);
  cluster.kill(1);
  cluster.kill(2);
  cluster.wait(10s);
  cluster.check(cluster.problems(0).contains("awaiting-engine: "), "one of three replicas cannot choose");
  auto removal = cluster.start_ctl("remove-node c"); // The command ends only when node b has a snapshot too.
  cluster.wait(5s);
  cluster.expect(0, "add 1", "1");
}

constexpr auto on_disk = []() -> state_machine_definition { return described<counter>(); };
constexpr auto with_stops = []() -> state_machine_definition {
  return described<stopping_counter>().command<run_away>("run-away").command<refuse>("refuse").parallel_queries();
};
constexpr auto in_memory = []() -> state_machine_definition { return described<figures>(); };
constexpr const char* short_log = "spare-limit = \"64KiB\"\n[replica]\nsnapshot-after = \"16KiB\"";
constexpr scenario_cluster with_database{.machine = on_disk}, with_caller{.gateways = 1, .machine = on_disk};
constexpr scenario_cluster with_short_log{.options = short_log, .machine = on_disk};

constexpr scenario all_storage_scenarios[] = {
  {"database-restarts", "after a restart, a command has one effect, and its client gets the first result",
   result_survives_restart, with_caller},
  {"database-stops-within-batch", "a clean stop within a batch commits no part of that batch", stop_within_batch, with_database},
  {"commit-waits-for-batch", "a commit that is due during a long batch waits for the end of that batch", commit_waits_for_batch,
   with_caller},
  {"database-replays-little", "a restart reads no snapshot, and replays only the work since a recent commit",
   restart_replays_little, with_database},
  {"idle-database", "a database commits a single write after about a second", idle_database_commits, with_database},
  {"killed-during-commit", "a commit that a killed process has not synced becomes durable before it counts", killed_during_commit,
   with_database},
  {"database-absent", "commits truncate no log, so a node that was away for 30 s needs no transfer", absence_needs_no_transfer,
   with_short_log},
  {"slow-export",
   "among five nodes and under writes, a lagging replica needs one export",
   slow_export,
   {.full_nodes = 5, .options = short_log, .machine = on_disk}},
  {"database-comparison", "a comparison of databases writes no file", comparison_writes_no_file, with_database},
  {"crash-during-load", "a crash at any step of a load leaves the old database or the fetched file", crash_during_load,
   with_short_log},
  {"database-disk-full", "a node whose database cannot write stops, and catches up when it has space", database_disk_full,
   with_database},
  {"only-database-disk-full",
   "the only running replica tries a write again as soon as its disk has space",
   only_database_disk_full,
   {.full_nodes = 2, .witnesses = 1, .machine = on_disk}},
  {"damaged-database", "a node whose database is damaged stops, and then fetches the state", damaged_database, with_database},
  {"slow-select", "a query of 6 s runs once, and delays writers elsewhere by at most 50 ms, or 1 s on the leader's node",
   slow_select, with_database},
  {"queued-slow-selects", "three slow queries on one node delay no writer elsewhere, and the status names them",
   queued_slow_selects, with_database},
  {"parallel-selects",
   "with readers, slow queries delay the writes of their own node by at most 50 ms",
   parallel_selects,
   {.machine = with_stops}},
  {"selects-between-writes",
   "with readers, queries of 20 ms among constant writes can follow each other within 100 ms",
   selects_between_writes,
   {.machine = with_stops}},
  {"reads-of-one-client",
   "with readers, other reads of the same client do not wait for a query of 3.6 s",
   reads_of_one_client,
   {.gateways = 1, .machine = with_stops}},
  {"runaway-write",
   "replicas undo an endless write at different points, and keep the uncommitted write before it",
   runaway_write,
   {.machine = with_stops}},
  {"runaway-transaction",
   "an endless write undoes the earlier commands of its transaction, and their counts",
   runaway_transaction,
   {.machine = with_stops}},
  {"very-slow-select", "a client waits for its query of 25 s, although the node is unready", very_slow_select, with_caller},
  {"reads-between-commits", "slow writes and their commits do not starve reads", reads_between_slow_writes, with_database},
  {"export-between-commits", "slow writes and their commits do not keep an export from starting", export_between_slow_writes,
   with_database},
  {"scan-among-queries", "slow queries do not starve the scan of a comparison or an export", export_among_slow_queries,
   with_database},
  {"hung-leader-memory",
   "a leader whose database hangs holds a bounded amount of large values",
   hung_leader_bounds_memory,
   {.options = "[replica]\nwaiting-limit = \"16MiB\"\n[gateway]\noutstanding-limit = \"8MiB\"\ncommand-limit = \"2MiB\"",
    .machine = on_disk}},
  {"database-hangs", "the others serve while the database of the leader's node hangs, and status names that node", database_hangs,
   with_database},
  {"proposer-hangs",
   "a leader without a replica replaces a proposer whose database hangs",
   proposer_hangs,
   {.witnesses = 2, .full_nodes_lead = false, .machine = on_disk}},
  {"engine-changes", "only one version of a database's library performs writes, and an operator can change it", engine_changes,
   with_database},
  {"engine-release-is-committed", "nodes that crash 100 ms after the release of their engine can start with another one",
   release_survives_crash, with_database},
  {"engine-changes-without-replica",
   "writes resume with a new engine although one of two replicas is down",
   engine_changes_without_replica,
   {.full_nodes = 2, .witnesses = 1, .machine = on_disk}},
  {"first-engine-waits",
   "a new cluster chooses the engine of most replicas, even if one of them is late",
   first_engine_waits,
   {.is_running = false, .machine = on_disk}},
  {"first-engine-needs-replicas",
   "ok-to-stop keeps the replicas that a new cluster needs to choose its engine, and the status names that wait",
   first_engine_needs_replicas,
   {.witnesses = 3, .full_nodes_vote = false, .is_running = false, .machine = on_disk, .role = replica_with_late_clients}},
  {"first-engine-needs-majority",
   "a new cluster with three different engines waits until two are equal",
   first_engine_needs_majority,
   {.is_running = false, .machine = on_disk}},
  {"first-engine-after-removal",
   "a new cluster that waits for its engine can remove a missing replica, and then chooses",
   first_engine_after_removal,
   {.witnesses = 3, .full_nodes_vote = false, .is_running = false, .machine = on_disk, .role = replica_with_late_clients}},
  {"blocking-in-memory",
   "a state in memory blocks for 6 s without an election, and has ordinary snapshots",
   blocking_in_memory,
   {.options = short_log, .machine = in_memory}},
};

} // namespace storage_stories

std::span<const scenario> storage_scenarios() {
  return storage_stories::all_storage_scenarios;
}

} // namespace synod::simulation
