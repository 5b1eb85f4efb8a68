// Scenarios about commands that crash replicas. The invariant "one outcome" checks every attempt and every replay.
#include "simulation/scenarios/scenarios.hpp"
#include "simulation/stored_counter.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"
#include "synod/apps/simulation/world/client_endpoint.hpp"

namespace synod::simulation {

namespace interruption_stories {

using namespace std::chrono_literals;
using node = scripted_cluster::node;

/// Restarts each node a second after it has exited, and lets the risky commands crash the nodes that `crashes` selects.
void supervise(scripted_cluster& cluster, std::function<bool(node)> crashes) {
  for (auto* host : cluster.context.hosts)
    host->on_end = [host, &time = cluster.context.time] { time.after(1s, [host] { host->start(); }); };
  cluster.context.checks->interrupts = [crashes = std::move(crashes)](node at, auto&) { return crashes(at); };
}

bool all_nodes(node) {
  return true;
}

const replica* replica_of(scripted_cluster& cluster, node at) {
  return cluster.host(at).has_roles() ? cluster.host(at).inspect().find<replica>() : nullptr;
}

uint64_t failures_at(scripted_cluster& cluster, node at) {
  auto* role = replica_of(cluster, at);
  return role && role->performed().has_whole_slots() ? role->performed().state().failures.count : 0;
}

void await_failures(scripted_cluster& cluster, std::vector<node> nodes, uint64_t count, duration limit) {
  cluster.wait_until(fmt::format("the replicas have failed {} commands", count), limit,
                     [&] { return std::ranges::all_of(nodes, [&](auto at) { return failures_at(cluster, at) == count; }); });
}

void await_stuck(scripted_cluster& cluster, node at, const std::string& words) {
  cluster.wait_until("the replica is stuck, and says: " + words, 10s, [&] {
    auto* role = replica_of(cluster, at);
    auto status = role ? role->status() : message<schema::RoleStatus>{};
    for (auto problem : status ? status->getProblems() : capnp::List<schema::Problem>::Reader{})
      if (problem.getCode() == "replica-stuck" && std::string_view{problem.getText().cStr()}.contains(words))
        return true;
    return false;
  });
}

void restart(scripted_cluster& cluster, node at) {
  cluster.terminate(at);
  cluster.start(at);
}

void await_write(scripted_cluster& cluster, node at, duration limit) {
  cluster.wait_until("the node is ready", limit, [&] {
    return cluster.host(at).has_roles() && cluster.host(at).report().status->getHealth().getNoWrites().size() == 0;
  });
  cluster.expect(at, "SET key value", "OK");
}

void isolate(scripted_cluster& cluster, node at, bool is_cut) {
  for (node other = 0; other < 3; ++other)
    if (other != at) {
      if (is_cut)
        cluster.cut(at, other);
      else
        cluster.repair(at, other);
    }
}

// -- failures -----------------------------------------------------------------------

void crashes_all(scripted_cluster& cluster) {
  supervise(cluster, all_nodes);
  cluster.expect(0, "INCR count", "1");
  cluster.send(0, "DEL risky:1");
  await_failures(cluster, {0, 1, 2}, 1, 3s);
  await_write(cluster, 1, 2s);
  cluster.expect(1, "INCR count", "2");
  for (node at = 0; at < 3; ++at) {
    cluster.check(cluster.host(at).starts() == cluster.host(0).starts(), "each node has restarted equally often");
    cluster.cut_power(at);
  }
  for (node at = 0; at < 3; ++at)
    cluster.start(at);
  await_failures(cluster, {0, 1, 2}, 1, 3s);
  await_write(cluster, 2, 3s);
  cluster.expect(2, "GET count", "2");
}

/// The first `count` attempts of each node end its process, which writes no note.
void kill_during_command(scripted_cluster& cluster, int count) {
  supervise(cluster, [&cluster, deaths = std::map<node, int>{}, count](node at) mutable {
    if (++deaths[at] > count)
      return false;
    cluster.host(at).exit_during_command();
    return true;
  });
}

void kills_all(scripted_cluster& cluster) {
  kill_during_command(cluster, 100);
  auto starts = cluster.host(0).starts();
  cluster.send(0, "DEL risky:1");
  await_failures(cluster, {0, 1, 2}, 1, 6s);
  cluster.check(cluster.host(0).starts() == starts + 2, "the second death has counted");
}

void fails_after_kill(scripted_cluster& cluster) {
  supervise(cluster, all_nodes);
  cluster.kill(2);
  await_write(cluster, 0, 5s);
  cluster.send(0, "DEL risky:1");
  await_stuck(cluster, 0, "node c has not reported");
  for (node at : {0, 1}) { // These kills must not cost another attempt.
    cluster.kill(at);
    cluster.start(at);
  }
  auto starts = cluster.host(0).starts();
  cluster.start(2);
  await_failures(cluster, {0, 1, 2}, 1, 5s);
  cluster.check(cluster.host(0).starts() == starts, "node a has remembered the interruption");
}

void waits_for_missing_replica(scripted_cluster& cluster) {
  supervise(cluster, all_nodes);
  cluster.terminate(2);
  await_write(cluster, 0, 5s);
  cluster.send(0, "DEL risky:1");
  await_stuck(cluster, 0, "node c has not reported");
  cluster.wait(200s);
  await_stuck(cluster, 1, "the command 'del'");
  cluster.check(cluster.host(0).starts() == cluster.host(2).starts() + 3, "the pause between attempts has doubled");
  cluster.start(2);
  await_failures(cluster, {0, 1, 2}, 1, 4s);
}

void agrees_without_link(scripted_cluster& cluster) {
  supervise(cluster, all_nodes);
  auto [leader, passive, other] = cluster.nodes();
  cluster.cut(passive, other);
  cluster.send(leader, "DEL risky:1");
  await_failures(cluster, {0, 1, 2}, 1, 5s);
}

void abstention_survives(scripted_cluster& cluster) {
  auto is_corrected = std::make_shared<bool>(false);
  supervise(cluster, [is_corrected](node) { return !*is_corrected; });
  cluster.on_message = [&](node from, const caf::message& content) {
    if (from == 0 && content.match_elements<message<schema::OperationReport>>() && !*is_corrected
        && content.get_as<message<schema::OperationReport>>(0)->getStage() == schema::OperationReport::Stage::ABSTAINED)
      *is_corrected = true;
  };
  for (node at : {1, 2}) // The first abstention is that of node a, which then receives no other.
    cluster.host(at).slow_down_disk(300ms);
  cluster.send(0, "DEL risky:1");
  cluster.wait_until("node a abstains", 10s, [&] { return *is_corrected; });
  cluster.wait(10ms);
  isolate(cluster, 0, true);
  await_failures(cluster, {1, 2}, 1, 10s);
  cluster.wait(300s);
  await_stuck(cluster, 0, "nodes");
  cluster.cut_power(0);
  isolate(cluster, 0, false);
  cluster.start(0);
  await_failures(cluster, {0, 1, 2}, 1, 10s);
}

// A gateway would spread the commands over several batches.
void long_batch(scripted_cluster& cluster) {
  supervise(cluster, all_nodes);
  auto starts = cluster.host(0).starts();
  builder<schema::Request> open;
  open->initOpen().setNumber(1);
  uint64_t session = 0;
  auto client = make_client_endpoint(cluster.context.time, [&](uint64_t, const caf::message& content) {
    if (content.match_elements<message<schema::Opened>>())
      session = content.get_as<message<schema::Opened>>(0)->getSession();
  });
  auto send = [&, to = replica_of(cluster, 0)->ctrl()](const message<schema::Request>& request) {
    cluster.context.time.as(*cluster.host(0).roles().front().on, [&] { send_as_client(client, to, request); });
  };
  send(open.finish());
  cluster.wait_until("the session is open", 1s, [&] { return session != 0; });
  operation_writer operations;
  for (int i = 0; i < 100; ++i)
    operations.command({"DEL", fmt::format("risky:{}", i)});
  builder<schema::Request> request;
  request->initCommands().setSession(session);
  request->getCommands().setFirstCid(1);
  operations.write(request->getCommands().initOperations());
  send(request.finish());
  // For each failure, the three nodes may restart one after another, and need an election.
  await_failures(cluster, {0, 1, 2}, 100, slot_failures::max_size * 4s);
  cluster.check(cluster.host(0).starts() == starts + slot_failures::max_size, "the later commands have cost no restart");
}

void truncate_log_without_c(scripted_cluster& cluster) {
  cluster.terminate(2);
  await_write(cluster, 0, 5s);
  for (int i = 0; i < 40; ++i)
    cluster.expect(0, set_command("key", 10'000), "OK");
  cluster.wait(3s);
  cluster.check(cluster.host(0).inspect().find<acceptor>()->accepted().first_kept() > 20, "the log is truncated");
}

// Replica c is so far behind that it needs the state of a stuck replica before it can reach the command.
void stuck_database_exports(scripted_cluster& cluster) {
  supervise(cluster, all_nodes);
  truncate_log_without_c(cluster);
  cluster.send(0, "add 1\r\nset risky:1 value");
  await_stuck(cluster, 1, "node c");
  cluster.start(2);
  await_failures(cluster, {0, 1, 2}, 1, 10s);
  await_write(cluster, 2, 5s);
  cluster.expect(2, "total", "1");
}

// The other replicas wait within the batch, and have performed slots since their latest commit.
void undone_database_exports(scripted_cluster& cluster) {
  supervise(cluster, all_nodes);
  truncate_log_without_c(cluster);
  cluster.expect(0, "add 1", "1");
  cluster.send(0, "run-away risky:1 1");
  cluster.wait(1s);
  cluster.start(2);
  cluster.wait_until("a replica exports within the batch", 3s, [&] {
    return std::ranges::any_of(std::array<node, 2>{0, 1}, [&](node at) {
      auto* role = replica_of(cluster, at);
      return role && role->performed().undone() && role->parts().snapshots.taken() > 0;
    });
  });
  await_failures(cluster, {0, 1, 2}, 1, 10s);
  await_write(cluster, 2, 5s);
  cluster.expect(2, "total", "1");
}

void restore_applies_failure(scripted_cluster& cluster) {
  supervise(cluster, all_nodes);
  cluster.send(0, "INCR count\r\nDEL risky:1\r\nINCR count");
  await_failures(cluster, {0, 1, 2}, 1, 5s);
  cluster.kill(1);
  auto restored = cluster.restore({cluster.host(1).disk().copy()}, false);
  auto& failed = restored.report.failed_commands;
  cluster.check(failed.size() == 1 && failed.front().ends_with("DEL risky:1"), "the restore leaves that command out");
}

/// Stops all nodes, and returns copies of their disks.
std::vector<simulated_disk::image> survivors_of(scripted_cluster& cluster) {
  std::vector<simulated_disk::image> all;
  for (node at = 0; at < 3; ++at) {
    if (cluster.host(at).alive())
      cluster.terminate(at);
    all.push_back(cluster.host(at).disk().copy());
  }
  return all;
}

bool warns_of(const simulated_restore& restored, const std::string& words) {
  return std::ranges::any_of(restored.report.warnings, [&](auto& text) { return text.find(words) != text.npos; });
}

/// Lets one risky command crash a restored node.
struct restored_host : observed_machine::observer {
  void on_begin_batch(int64_t, uint64_t) override {}
  void on_apply(arguments command) override { risky_commands += interruption_check::is_risky(command); }
  bool interrupts(arguments command) override { return command[1] == crashing; }
  void on_restore() override {}

  std::string crashing = "risky:1";
  int risky_commands = 0;
};

std::shared_ptr<restored_host> crash_restored_node(scripted_cluster& cluster) {
  auto observer = std::make_shared<restored_host>();
  for (auto* host : std::span{cluster.context.hosts}.subspan(cluster.context.drawn.config->nodes.size()))
    host->observer = observer;
  return observer;
}

void restore_fails_unfinished(scripted_cluster& cluster) {
  cluster.context.checks->interrupts = [](node, auto&) { return true; };
  cluster.terminate(2);
  await_write(cluster, 0, 5s);
  cluster.expect(0, "INCR count", "1");
  cluster.send(0, "DEL risky:1");
  cluster.wait_until("both nodes crash", 5s, [&] { return !cluster.host(0).runs() && !cluster.host(1).runs(); });
  auto unproven = cluster.restore(survivors_of(cluster), false);
  cluster.check(unproven.report.failed == 0 && warns_of(unproven, "fail-slot="),
                "c may be an older copy, so the operator decides");
  for (node at = 0; at < 3; ++at)
    cluster.start(at);
  cluster.wait_until("node c crashes too", 5s, [&] { return !cluster.host(2).alive(); });
  auto all = survivors_of(cluster);
  cluster.check(cluster.restore({all[0], all[1]}, false).report.failed == 0, "without the note of c, the operator decides");
  auto restored = cluster.restore(all, false);
  auto& failed = restored.report.failed_commands;
  cluster.check(failed.size() == 1 && failed.front().ends_with("DEL risky:1"), "the restore lists the command");
  crash_restored_node(cluster);
  cluster.expect(cluster.start(restored), "GET count", "1");
}

// -- commands that must not fail ------------------------------------------------------

void one_kill_fails_nothing(scripted_cluster& cluster) {
  kill_during_command(cluster, 1);
  cluster.send(0, "DEL risky:1");
  cluster.wait(1s);
  for (node at = 0; at < 3; ++at) {
    await_write(cluster, at, 4s);
    cluster.check(failures_at(cluster, at) == 0, "the command has not failed");
  }
}

void crashes_some(scripted_cluster& cluster) {
  auto [leader, passive, spared] = cluster.nodes();
  supervise(cluster, [survivor = spared](node at) { return at != survivor; });
  cluster.send(spared, "DEL risky:1");
  cluster.wait(6s);
  for (auto at : {leader, passive})
    await_stuck(cluster, at, "node " + cluster.host(spared).name() + " has performed it");
  await_write(cluster, spared, 2s);
  cluster.wait(55s);
  for (node at = 0; at < 3; ++at) {
    await_write(cluster, at, 10s);
    cluster.check(failures_at(cluster, at) == 0 && cluster.host(at).starts() <= cluster.host(spared).starts() + 2,
                  "the command has not failed, and has crashed no node more than twice");
  }
}

/// Node c finishes the command once, but `then` keeps its peers from learning that. All further attempts crash.
void finishes_once(scripted_cluster& cluster, const std::function<void()>& then, const std::function<void()>& afterwards = {}) {
  auto has_finished = std::make_shared<bool>(false);
  supervise(cluster, [has_finished, then](node at) {
    if (at != 2 || std::exchange(*has_finished, true))
      return true;
    then();
    return false;
  });
  cluster.send(0, "DEL risky:1");
  cluster.wait_until("node c finishes the command", 10s, [&] { return *has_finished; });
  if (afterwards)
    afterwards();
  cluster.wait(20s);
  await_stuck(cluster, 0, "cannot fail, because node c");
  cluster.context.checks->interrupts = {};
  restart(cluster, 0);
  for (node at = 0; at < 3; ++at)
    await_write(cluster, at, 10s);
}

void killed_after_command(scripted_cluster& cluster) {
  finishes_once(cluster, [&host = cluster.host(2)] { host.exit("it is killed"); });
}

// The page of the first process would be untrue after the command.
void killed_without_page(scripted_cluster& cluster) {
  auto& host = cluster.host(2);
  cluster.kill(2);
  host.lacks_pages = true;
  cluster.start(2);
  host.lacks_pages = false;
  await_write(cluster, 2, 10s);
  killed_after_command(cluster);
}

// The note of the clean stop would be untrue after the command.
void killed_after_note(scripted_cluster& cluster) {
  restart(cluster, 2);
  await_write(cluster, 2, 10s);
  cluster.host(2).lose_pages();
  killed_after_command(cluster);
}

void stopped_after_command(scripted_cluster& cluster) {
  finishes_once(
    cluster, [&cluster] { isolate(cluster, 2, true); },
    [&] {
      restart(cluster, 2);
      isolate(cluster, 2, false);
    });
}

void restored_write_never_fails(scripted_cluster& cluster) {
  supervise(cluster, [](node) { return false; });
  for (auto* command : {"INCR count", "DEL risky:1", "INCR count"})
    cluster.reply_to(cluster.send(0, command));
  auto restored = cluster.restore(survivors_of(cluster), false);
  auto observer = crash_restored_node(cluster);
  auto alone = cluster.start(restored);
  cluster.wait(200s);
  cluster.check(failures_at(cluster, alone) == 0, "the acknowledged command has not failed");
  await_stuck(cluster, alone, "with fail-slot=");
  cluster.terminate(alone);
  auto again = cluster.restore({cluster.host(alone).disk().copy()}, false);
  cluster.check(again.report.failed == 0 && warns_of(again, "'DEL risky:1' has crashed"), "a second restore names the command");
  observer->crashing = "risky:2";
  cluster.start(alone);
  cluster.expect(alone, "GET count", "2");
  cluster.check(observer->risky_commands == 1, "the corrected program has performed the command");
  cluster.send(alone, "DEL risky:2");
  await_failures(cluster, {alone}, 1, 10s);
}

// -- other configurations -------------------------------------------------------------

node add_joiner(scripted_cluster& cluster) {
  auto joiner = cluster.join();
  cluster.wait_until("the joiner catches up", 10s,
                     [&] { return cluster.host(joiner).inspect().slot_out() > cluster.context.checks->chosen(); });
  return joiner;
}

// The command would succeed on the joiner, whose abstention no member needs.
void joiner_follows(scripted_cluster& cluster) {
  auto joiner = add_joiner(cluster);
  supervise(cluster, [joiner](node at) { return at != joiner; });
  cluster.send(0, "DEL risky:1");
  await_failures(cluster, {0, 1, 2, joiner}, 1, 5s);
  await_write(cluster, 0, 5s);
  cluster.ctl("apply a b c d");
  supervise(cluster, all_nodes);
  auto starts = cluster.host(joiner).starts();
  cluster.send(0, "DEL risky:2");
  await_failures(cluster, {0, 1, 2, joiner}, 2, 5s);
  cluster.check(cluster.host(joiner).starts() == starts + 1, "the new member has tried the second command");
}

void joiner_misses_two_failures(scripted_cluster& cluster) {
  auto joiner = add_joiner(cluster);
  supervise(cluster, [joiner](node at) { return at != joiner; });
  cluster.freeze(joiner);
  for (uint64_t count = 1; count <= 2; ++count) {
    cluster.send(0, fmt::format("DEL risky:{}", count));
    await_failures(cluster, {0, 1, 2}, count, 5s);
    await_write(cluster, 0, 5s);
  }
  cluster.host(joiner).pause(false);
  await_failures(cluster, {joiner}, 2, 10s);
}

constexpr scenario all_interruption_scenarios[] = {
  {"command-crashes-all", "a command that crashes all replicas fails within 3 s, and no restart runs it again", crashes_all},
  {"command-kills-all", "a command fails after two deaths without a known cause", kills_all},
  {"failure-after-kill", "a command fails although each replica was killed before or after it", fails_after_kill},
  {"failure-waits-for-replica", "the status names a missing replica, and the command fails when that replica returns",
   waits_for_missing_replica},
  {"failure-without-link", "a command fails although two replicas have no link to each other", agrees_without_link},
  {"abstention-survives", "an abstention outlasts five minutes of silence and a power cut", abstention_survives},
  {"batch-crashes-again-and-again", "the 16th failure in a batch also fails the rest of that batch", long_batch},
  {"stuck-database-exports",
   "a stuck replica exports its database for the replica whose abstention is missing",
   stuck_database_exports,
   {.options = "spare-limit = \"64KiB\"\n[replica]\nsnapshot-after = \"16KiB\"",
    .machine = []() -> state_machine_definition { return stored::described<stored::counter>(); }}},
  {"undone-database-exports",
   "a replica within an endless write exports its latest commit for the missing one",
   undone_database_exports,
   {.options = "spare-limit = \"64KiB\"\n[replica]\nsnapshot-after = \"16KiB\"",
    .machine = []() -> state_machine_definition {
      return stored::described<stored::stopping_counter>().command<stored::run_away>("run-away");
    }}},
  {"restore-applies-failure", "a restore from a data directory leaves a failed command out", restore_applies_failure},
  {"restore-fails-unfinished", "a restore fails an interrupted command only with the notes of all replicas",
   restore_fails_unfinished},
  {"restored-write-never-fails", "a restored node fails no command of the old log in place, but a later one",
   restored_write_never_fails},
  {"command-crashes-some", "a command that crashes two of three replicas does not fail, and they skip it after a minute",
   crashes_some},
  {"all-killed-during-command", "one kill of all nodes fails no command, and causes no pause", one_kill_fails_nothing},
  {"killed-after-command", "a replica that is killed after a command never abstains from it", killed_after_command},
  {"killed-without-page", "a process without a page makes the page of an earlier one invalid", killed_without_page},
  {"killed-after-note", "a replica removes its note before it performs a later command", killed_after_note},
  {"stopped-after-command", "a replica that crashes in a replay never abstains", stopped_after_command},
  {"joiner-follows", "a new node is never the first to perform a command, and takes part once it is a member", joiner_follows},
  {"joiner-misses-two-failures", "a new node fetches a snapshot if a later failure hides the outcome of a command",
   joiner_misses_two_failures},
};

} // namespace interruption_stories

std::span<const scenario> interruption_scenarios() {
  return interruption_stories::all_interruption_scenarios;
}

} // namespace synod::simulation
