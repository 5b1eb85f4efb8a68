// Scenarios about nodes, addresses and positions that do not belong to the cluster, or no longer do.
#include "simulation/scenarios/scenarios.hpp"
#include "synod/apps/library/machine.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

namespace outsider_stories {

using namespace std::chrono_literals;
using node = scripted_cluster::node;

constexpr node a = 0, b = 1, c = 2;

void expect_problem(scripted_cluster& cluster, node at, const std::string& code) {
  auto problems = cluster.problems(at);
  cluster.check(problems.contains(code), fmt::format("status reports '{}' (it has '{}')", code, problems));
}

void expect_exit(scripted_cluster& cluster, node stray, const std::string& reason) {
  auto& host = cluster.host(stray);
  cluster.wait_until("the node exits", 3s, [&] { return !host.runs(); });
  cluster.check(host.exit_reason().contains(reason), fmt::format("the reason has '{}' (it is '{}')", reason, host.exit_reason()));
}

void edit_file(scripted_cluster& cluster, node at, const std::function<void(synod::cluster&)>& edit) {
  auto file = std::make_shared<synod::cluster>(*cluster.host(at).file());
  edit(*file);
  cluster.host(at).assign(file, cluster.host(at).node_name());
}

/// Starts a and b as the empty nodes of a program that lists only them.
void wipe_listed_nodes(scripted_cluster& cluster) {
  for (auto one : {a, b}) {
    cluster.kill(one);
    cluster.host(one).lose_disk();
    edit_file(cluster, one, [](auto& file) {
      file.is_from_program = true;
      file.auto_bootstrap = false;
      file.nodes.resize(2);
    });
  }
  for (auto one : {a, b})
    cluster.start(one);
}

void permit_bootstrap_for(scripted_cluster& cluster, duration length) {
  builder<schema::Change> built;
  built->setBootstrap();
  auto permission = built.finish();
  for (auto end = cluster.now() + length; cluster.now() < end; cluster.wait(200ms))
    for (auto one : {a, b})
      cluster.host(one).ask(caf::make_message(permission), [](const caf::message&) {});
}

// -- second clusters ------------------------------------------------------------

void copy_from_before_growth(scripted_cluster& cluster) {
  auto copy = cluster.host(a).disk().copy();
  cluster.join();
  cluster.join();
  cluster.ctl("apply b c");
  cluster.wait(2s);
  cluster.roll_back(a, copy);
  cluster.start(a);
  expect_exit(cluster, a, "would serve as a second cluster");
  for (auto member : {b, c})
    cluster.cut(a, member);
  cluster.host(a).start();
  expect_exit(cluster, a, "delete the file /data/second-cluster");
  cluster.expect(b, "SET key value", "OK");

  auto files = cluster.host(a).disk().copy();
  files.erase("/data/second-cluster");
  cluster.host(a).disk().put_back(files);
  cluster.start(a);
  cluster.expect(a, "GET started", "yes");
}

// The name of c sorts last, so it would wait for the dials of a and b.
void member_starts_after_wiped_nodes(scripted_cluster& cluster) {
  cluster.kill(c);
  wipe_listed_nodes(cluster);
  permit_bootstrap_for(cluster, 3s);
  cluster.start(c);
  permit_bootstrap_for(cluster, 30s);
  for (auto one : {a, b}) {
    cluster.check(cluster.host(one).is_waiting(), "the empty node still waits");
    expect_problem(cluster, one, "known-to-cluster");
  }
}

void wiped_node_uses_seed(scripted_cluster& cluster) {
  cluster.expect(a, "SET key value", "OK");
  cluster.kill(a);
  cluster.host(a).lose_disk();
  edit_file(cluster, a, [](auto& file) {
    file.is_from_program = true;
    file.auto_bootstrap = false;
    file.seeds = {{"10.9.9.9", 1}, file.nodes[2].address};
    file.nodes.resize(1);
  });
  auto lost = cluster.host(a).id();
  cluster.host(a).start();
  cluster.wait_until("a replaces its lost member", 30s,
                     [&] { return cluster.host(a).has_roles() && cluster.host(a).id() != lost; });
  cluster.wait(15s);
  cluster.kill(c);
  cluster.expect(a, "GET key", "value");
  cluster.expect(a, "SET key other", "OK");
}

void two_clusters_meet(scripted_cluster& cluster) {
  cluster.allow_lost_writes();
  for (auto one : {a, b})
    cluster.cut(one, c);
  wipe_listed_nodes(cluster);
  permit_bootstrap_for(cluster, 9s);
  cluster.expect(a, "GET started", "(nil)");
  for (auto one : {a, b})
    cluster.repair(one, c);
  for (int round = 0; round < 3; ++round) {
    cluster.wait(15s);
    for (auto one : {a, b, c})
      expect_problem(cluster, one, "different-clusters");
    cluster.expect(b, "SET key value", "OK");
  }
  cluster.kill(c);
  cluster.wait(21s);
  cluster.check(cluster.problems(a).empty(), "the problem ends with the other cluster");
}

// -- removed and moved nodes ----------------------------------------------------

void removed_node_restarts(scripted_cluster& cluster) {
  auto removed = cluster.join();
  auto& host = cluster.host(removed);
  cluster.ctl("apply d");
  cluster.ctl("remove-node d");
  cluster.wait_until("the node leaves", 15s, [&] { return !host.runs(); });
  host.start_from(host.copy(), true);
  expect_exit(cluster, removed, "was removed from the cluster");

  auto empty = host.copy();
  empty.files.clear();
  host.start_from(empty, true);
  cluster.wait_until("an empty directory joins", 5s, [&] { return host.has_roles(); });
  cluster.wait(1s);
  cluster.ctl_fails("remove-node d", "is not a member");
}

void members_swap_addresses(scripted_cluster& cluster) {
  for (auto one : {a, b, c}) {
    cluster.kill(one);
    edit_file(cluster, one, [](auto& file) {
      std::swap(file.nodes[a].address, file.nodes[b].address);
      std::swap(file.nodes[b].address, file.nodes[c].address);
    });
  }
  for (auto one : {a, b, c})
    cluster.start(one);
  cluster.wait(5s);
  for (auto one : {a, b, c})
    expect_problem(cluster, one, "address-changed");
  cluster.ctl("apply a");
  cluster.wait(1s);
  for (auto one : {a, b, c})
    cluster.check(cluster.problems(one).empty() && cluster.host(one).members().number() == 1, "one change has moved all nodes");
  cluster.kill(b);
  cluster.host(b).lose_disk();
  cluster.start(b);
  cluster.wait_until("a wiped node is replaced", 10s, [&] { return cluster.host(a).members().number() == 2; });
}

// -- positions ------------------------------------------------------------------

struct set_key {
  std::string key, value;
};
struct touch {};
struct touched {};

struct watched {
  void apply(const set_key&) {}
  int64_t apply(const touch&, step& at) {
    at.emit(touched{});
    return static_cast<int64_t>(at.position.slot);
  }
};

const replicated_state& state_of(scripted_cluster& cluster, node at) {
  return cluster.host(at).inspect().find<replica>()->performed().state();
}

/// Returns the position after a notification in that slot.
position touch_in(scripted_cluster& cluster, node at, slot_number slot) {
  cluster.wait(5s); // A restored cluster first closes the old sessions.
  while (state_of(cluster, at).slot_out < slot)
    cluster.reply_to(cluster.send(at, "set other value"));
  cluster.expect(at, "touch", std::to_string(slot));
  return state_of(cluster, at).notifications.end(slot + 1);
}

void restore_repeats_notification(scripted_cluster& cluster) {
  using outcome = schema::Notifications::Outcome;
  auto slot = state_of(cluster, a).slot_out + 30;
  auto kept = touch_in(cluster, a, slot);
  const std::vector copies{cluster.host(a).disk().copy(), cluster.host(b).disk().copy()};
  auto lost = touch_in(cluster, a, slot + 30);
  auto fresh = cluster.start(cluster.restore(copies, false));
  touch_in(cluster, fresh, slot + 30);
  for (int start = 0; start < 2; ++start) { // The second start loads the era from a snapshot.
    const auto& state = state_of(cluster, fresh);
    cluster.check(state.notifications.read(lost, state.slot_out, false).outcome == outcome::UNKNOWN,
                  "a lost position is unknown");
    cluster.check(!state.notifications.read(kept, state.slot_out, false).packed.empty(), "an earlier position still works");
    builder<schema::Compare> request;
    request->setAbove(state.slot_out);
    cluster.host(fresh).ask(caf::make_message(request.finish()), [](const caf::message&) {});
    cluster.wait(2s);
    cluster.kill(fresh);
    cluster.start(fresh);
    cluster.reply_to(cluster.send(fresh, "set other value"));
  }
}

state_machine_definition watched_machine() {
  return machine<watched>("watched").command<set_key>("set").command<touch>("touch").notification<touched>();
}

constexpr scenario all_outsider_scenarios[] = {
  {"copy-from-before-growth",
   "a copy that is its own majority exits when a member dials it, and stays stopped",
   copy_from_before_growth,
   {.full_nodes = 1}},
  {"member-starts-after-wiped-nodes", "wiped nodes of a program create no cluster if a member starts 3 s after them",
   member_starts_after_wiped_nodes},
  {"wiped-node-uses-seed", "a wiped node that knows only addresses becomes a voting member again", wiped_node_uses_seed},
  {"two-clusters-meet", "two clusters that meet both report it, and neither stops", two_clusters_meet},
  {"removed-node-restarts", "the directory of a removed node does not start, but an empty one joins", removed_node_restarts},
  {"members-swap-addresses", "members at new addresses report that, and one change records all of them", members_swap_addresses},
  {"restore-repeats-notification",
   "a position that a restore has dropped stays unknown, even if its notification recurs",
   restore_repeats_notification,
   {.machine = watched_machine}},
};

} // namespace outsider_stories

std::span<const scenario> outsider_scenarios() {
  return outsider_stories::all_outsider_scenarios;
}

} // namespace synod::simulation
