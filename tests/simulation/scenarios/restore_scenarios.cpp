// Scenarios about restores from surviving data directories.
#include "simulation/scenarios/scenarios.hpp"
#include "synod/actors/acceptor/acceptor_role.hpp"
#include "synod/apps/simulation/faults/rewriting.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

namespace restore_stories {

using namespace std::chrono_literals;
using kind = restore_gap::kind;

constexpr scripted_cluster::node a = 0, b = 1, c = 2;

bool contains(const std::string& text, const std::string& part) {
  return text.contains(part);
}

/// Increments the key `n` from `first` to `last`.
void count(scripted_cluster& cluster, scripted_cluster::node at, int first, int last) {
  for (auto i = first; i <= last; ++i)
    cluster.expect(at, "INCR n", std::to_string(i));
}

/// Returns a copy of the disk after the node's acceptor has received all slots.
simulated_disk::image survivor(scripted_cluster& cluster, scripted_cluster::node node) {
  cluster.wait(1s);
  return cluster.host(node).disk().copy();
}

struct drops_keep {
  std::optional<caf::message> operator()(acceptor&, const caf::message& content, const caf::strong_actor_ptr&) {
    return content.match_elements<keep_atom, message<schema::Pvalue>>() ? std::nullopt : std::optional{content};
  }
};

/// The log stays as it is when a disaster comes before the node has caught up.
role_definition acceptor_with_holes() {
  auto role = acceptor_role();
  role.spawn = [](const role_context& context) -> caf::expected<caf::actor> {
    auto before = acceptor_memory(context);
    if (!before)
      return before.error();
    return caf::actor_cast<caf::actor>(context.environment->system().spawn<rewriting<acceptor, drops_keep>>(
      std::move(*before), acceptor_options(context), context.environment));
  };
  return role;
}

void opening_is_hidden(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.cut(leader, passive);
  cluster.cut(leader, other);
  for (int i = 0; i < 2; ++i) {
    cluster.send(leader, "SET never chosen");
    cluster.wait(50ms);
  }
  for (auto node : {a, b, c})
    cluster.kill(node);
  for (auto node : {passive, other})
    cluster.start(node); // Their gateways open new sessions, in the slots of the two writes.
  for (auto node : {passive, other})
    cluster.expect(node, "SET lost yes", "OK");
  cluster.wait(2s);
  // If the old leader reached only the new one at first, its replica would have the hidden slots decided again.
  auto now = cluster.nodes();
  cluster.repair(leader, now.leader == passive ? other : passive);
  cluster.start(leader);
  cluster.wait(20ms);
  cluster.repair(leader, now.leader);
  cluster.wait(3s);
  count(cluster, passive, 1, 500);
  count(cluster, other, 501, 1000);
  auto left = survivor(cluster, leader);
  auto stopped = cluster.restore({left}, false);
  cluster.check(stopped.has_gap(kind::opening) && stopped.refusal && stopped.created.empty(), "the restore stops at the gap");
  auto restored = cluster.restore({left}, true);
  cluster.check(restored.report.performed >= 1000 && restored.report.performed <= 1007, "the report counts the writes");
  cluster.expect(cluster.start(restored), "GET n", "1000");
}

/// Bootstraps a second cluster with the same names, and returns its node a.
scripted_cluster::node bootstrap_twin(scripted_cluster& cluster) {
  std::vector<scripted_cluster::node> twins;
  for (auto node : {a, b, c}) {
    twins.push_back(cluster.clone(node, clone_file::staging));
    cluster.kill(twins.back());
    cluster.host(twins.back()).disk().erase();
  }
  for (auto node : twins)
    cluster.start(node);
  cluster.wait_until("the twins bootstrap a cluster", 2s, [&] { return cluster.host(twins[0]).has_roles(); });
  cluster.wait(1s); // A gateway without a session disconnects its clients if a rival replaces it as the first master.
  cluster.expect(twins[0], "SET key other", "OK");
  return twins[0];
}

void two_clusters_with_one_name(scripted_cluster& cluster) {
  auto twin = bootstrap_twin(cluster);
  auto blended = cluster.restore({survivor(cluster, c), survivor(cluster, twin)}, true);
  cluster.check(contains(blended.refusal.value_or(""), "belongs to a different cluster") && blended.created.empty(),
                "the restore refuses the directories");
}

/// Stops node a, and overwrites its files whose paths contain `part` with those of a twin that has decided more slots.
void copy_from_twin(scripted_cluster& cluster, const std::string& part) {
  cluster.expect(a, "SET key own", "OK");
  auto twin = bootstrap_twin(cluster);
  count(cluster, twin, 1, 200);
  cluster.kill(a);
  auto mixed = cluster.host(a).disk().copy();
  for (auto& [path, content] : survivor(cluster, twin))
    if (contains(path, part))
      mixed[path] = content;
  cluster.host(a).disk().put_back(mixed);
}

void expect_refused_start(scripted_cluster& cluster) {
  cluster.allow_lost_writes(); // Otherwise the exit would count as a violation.
  cluster.start(a);
  cluster.wait(5s);
  cluster.expect(b, "GET key", "own");
  cluster.check(contains(cluster.host(a).exit_reason(), "bootstrapped or restored separately"), "node a exits, and says why");
}

void snapshot_is_foreign(scripted_cluster& cluster) {
  copy_from_twin(cluster, ".snapshot");
  auto report = cluster.restore({survivor(cluster, a), survivor(cluster, b)}, false).report;
  cluster.check(report.slot_out < 100 && report.gaps.empty(), "a restore skips the snapshot");
  cluster.check(!report.warnings.empty() && contains(report.warnings[0], "bootstrapped or restored separately"),
                "the restore warns");
  expect_refused_start(cluster);
}

void log_is_foreign(scripted_cluster& cluster) {
  copy_from_twin(cluster, "/acceptor/");
  expect_refused_start(cluster);
  auto restored = cluster.restore({survivor(cluster, a), survivor(cluster, b)}, true);
  cluster.check(contains(restored.refusal.value_or(""), "bootstrapped or restored separately"), "a restore refuses the log");
}

void members_are_foreign(scripted_cluster& cluster) {
  copy_from_twin(cluster, "/configurations");
  expect_refused_start(cluster);
  auto restored = cluster.restore({survivor(cluster, a), survivor(cluster, b)}, false);
  auto& warnings = restored.report.warnings;
  cluster.check(!warnings.empty() && contains(warnings[0], "bootstrapped or restored separately"), "a restore warns");
  cluster.check(!restored.refusal && restored.report.has_majority, "the restore uses both logs, and the members of node b");
}

void survivor_had_left(scripted_cluster& cluster) {
  auto before_removal = survivor(cluster, c);
  auto d = cluster.join();
  cluster.ctl("apply d");
  cluster.ctl("remove-node c");
  cluster.expect(a, "SET key later", "OK");
  auto is_named = [](const simulated_restore& restored) {
    return restored.report.warnings.size() == 1
           && contains(restored.report.warnings[0], "/0/data: node 'c' had left the cluster");
  };
  cluster.check(is_named(cluster.restore({survivor(cluster, c)}, true)), "the removed node's own directory shows the removal");
  auto restored = cluster.restore({before_removal, survivor(cluster, d)}, true);
  cluster.check(is_named(restored), "another directory shows the removal");
  cluster.expect(cluster.start(restored), "GET key", "later");
}

void bit_is_flipped(scripted_cluster& cluster) {
  auto leader = cluster.nodes().leader;
  count(cluster, leader, 1, 10);
  cluster.expect(leader, "SET damaged in-the-middle", "OK");
  count(cluster, leader, 11, 20);
  cluster.expect(leader, "SET damaged at-the-end", "OK");
  auto left = survivor(cluster, leader);
  for (auto* text : {"at-the-end", "in-the-middle"}) {
    cluster.check(damage_log(left, text), "the log has the write");
    auto stopped = cluster.restore({left}, false);
    cluster.check(stopped.has_gap(kind::damage) && stopped.refusal, "the restore stops at the damage");
  }
  auto node = cluster.start(cluster.restore({left}, true));
  cluster.expect(node, "GET n", "20");
  cluster.expect(node, "GET damaged", "(nil)");
}

void survivor_is_quarantined(scripted_cluster& cluster) {
  cluster.allow_different_states();
  cluster.kill(c);
  cluster.host(c).installed = {.host_amount = 7};
  cluster.start(c);
  cluster.expect(c, "ORDER.LOCAL", "OK");
  count(cluster, a, 1, 100);
  auto wrong = survivor(cluster, c);
  auto alone = cluster.restore({wrong}, true);
  cluster.check(alone.report.warnings.size() == 1 && contains(alone.report.warnings[0], "quarantined"), "the restore warns");
  auto right = survivor(cluster, a);
  // The name makes the wrong snapshot the latest one.
  wrong[fmt::format("{}/replica/{}", simulated_host::directory, snapshot_path({}, 1'000'000).string())] =
    wrong.at(alone.report.snapshot.string().substr(2));
  cluster.expect(cluster.start(cluster.restore({right, wrong}, true)), "TOTAL", "0");
}

/// Puts back snapshots of all volumes. Those of a and b are `spacing` apart. That of c is the last, and has counted to 30.
void roll_all_back(scripted_cluster& cluster, duration spacing) {
  count(cluster, a, 1, 10);
  std::vector snapshots{survivor(cluster, a)};
  if (spacing > 0s)
    count(cluster, a, 11, 20);
  cluster.wait(spacing);
  snapshots.push_back(cluster.host(b).disk().copy());
  count(cluster, a, spacing > 0s ? 21 : 11, 30);
  cluster.wait(2s);
  snapshots.push_back(survivor(cluster, c));
  count(cluster, a, 31, 40);
  cluster.allow_lost_writes();
  for (auto node : {a, b, c})
    cluster.roll_back(node, snapshots[node]);
}

void follow_the_advice(scripted_cluster& cluster, std::optional<kind> gap) {
  auto advises = [&](auto node) { return contains(cluster.host(node).exit_reason(), "restore the cluster"); };
  cluster.wait_until("a and b exit, and advise a restore", 10s, [&] { return advises(a) && advises(b); });
  cluster.kill(c);
  auto restored = cluster.restore({survivor(cluster, a), survivor(cluster, b), survivor(cluster, c)}, gap.has_value());
  cluster.check(!gap || restored.has_gap(*gap), "the restore reports the gap");
  cluster.expect(cluster.start(restored), "INCR n", "31");
}

void all_are_rolled_back(scripted_cluster& cluster) {
  roll_all_back(cluster, 2s);
  for (auto node : {c, a, b})
    cluster.start(node);
  follow_the_advice(cluster, std::nullopt);
}

void older_copies_form_a_majority(scripted_cluster& cluster) {
  roll_all_back(cluster, 0s);
  for (auto node : {a, b})
    cluster.start(node);
  cluster.expect(b, "SET other history", "OK");
  cluster.start(c);
  follow_the_advice(cluster, kind::diverged);
}

constexpr scenario all[] = {
  {"restore-opening-is-hidden",
   "a restore keeps 1,000 writes of sessions whose openings are hidden by values that were never chosen",
   opening_is_hidden,
   {.role = acceptor_with_holes}},
  {"restore-two-clusters", "a restore refuses the directories of two clusters that have the same name",
   two_clusters_with_one_name},
  {"snapshot-is-foreign",
   "a node and a restore refuse the snapshot of another cluster that has the same name",
   snapshot_is_foreign,
   {.options = "[replica]\nsnapshot-after = \"4KiB\""}},
  {"log-is-foreign", "a node and a restore refuse the log of another cluster that has the same name", log_is_foreign},
  {"members-are-foreign", "a node refuses the configurations of another cluster that has the same name", members_are_foreign},
  {"restore-survivor-had-left", "a restore names a directory of a node that had left", survivor_had_left},
  {"restore-bit-is-flipped", "a flipped bit in the only log is a gap, and loses only the write in its record", bit_is_flipped},
  {"restore-survivor-is-quarantined",
   "a restore avoids the snapshot of a quarantined replica, or else warns",
   survivor_is_quarantined,
   {.options = "[replica]\nsnapshot-after = \"4KiB\"\ncompare-interval = \"1ms\"", .release = orders_release{}}},
  {"restore-all-rolled-back", "after all nodes were rolled back, the advised restore has the writes of the latest copy",
   all_are_rolled_back},
  {"restore-copies-form-a-majority",
   "the advised restore also has these writes if older copies have decided the same slots again", older_copies_form_a_majority},
};

} // namespace restore_stories

std::span<const scenario> restore_scenarios() {
  return restore_stories::all;
}

} // namespace synod::simulation
