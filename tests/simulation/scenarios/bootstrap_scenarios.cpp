// Scenarios about nodes that start with empty or unusable data directories. The check "bootstrap" fails if a second cluster
// starts.
#include "simulation/scenarios/scenarios.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

namespace bootstrap_stories {

using namespace std::chrono_literals;
using node = scripted_cluster::node;

constexpr node a = 0, b = 1, c = 2, d = 3;

void expect_problem(scripted_cluster& cluster, node at, const std::string& part) {
  auto problems = cluster.problems(at);
  cluster.check(problems.find(part) != problems.npos, fmt::format("status reports '{}' (it has '{}')", part, problems));
}

void await_roles(scripted_cluster& cluster, std::initializer_list<node> nodes, duration limit = 2s) {
  cluster.wait_until("the roles start", limit,
                     [&] { return std::ranges::all_of(nodes, [&](node one) { return cluster.host(one).has_roles(); }); });
}

void expect_waiting(scripted_cluster& cluster, std::initializer_list<node> nodes) {
  cluster.wait(10s);
  for (auto one : nodes)
    cluster.check(cluster.host(one).is_waiting(), cluster.host(one).name() + " still waits");
}

void edit_file(scripted_cluster& cluster, node at, const std::function<void(synod::cluster&)>& edit) {
  auto file = std::make_shared<synod::cluster>(*cluster.context.drawn.initial_config);
  edit(*file);
  cluster.host(at).assign(file, cluster.host(at).name());
}

void restart(scripted_cluster& cluster, std::initializer_list<node> nodes) {
  for (auto one : nodes) {
    cluster.kill(one);
    cluster.start(one);
  }
}

void wipe(scripted_cluster& cluster, std::initializer_list<node> nodes) {
  for (auto one : nodes) {
    cluster.kill(one);
    cluster.host(one).lose_disk();
    cluster.start(one);
  }
}

bool is_member(scripted_cluster& cluster, node one) {
  return cluster.host(one).members().is_member(cluster.host(one).id());
}

/// Cuts the power after 0, 1, 2, ... disk operations of each step of the start, until the node's roles run.
void start_with_power_cuts(scripted_cluster& cluster, node victim) {
  auto& host = cluster.host(victim);
  host.disk().behaviour().torn = true;
  for (uint64_t operations = 0; !host.has_roles(); ++operations) {
    host.start(operations);
    cluster.wait_until("the wait ends", 10s, [&] { return !host.is_waiting(); });
  }
}

// -- bootstrapping -------------------------------------------------------------------

void bootstrap_needs_all_nodes(scripted_cluster& cluster) {
  restart(cluster, {a, b});
  expect_waiting(cluster, {a, b});
  for (auto one : {a, b}) {
    auto status = cluster.status(one);
    cluster.check(status->getWaitsFor().size() == 1 && status->getWaitsFor()[0] == "c", "the node waits for c");
  }
  edit_file(cluster, c, [](auto& file) { std::swap(file.nodes[a], file.nodes[c]); });
  cluster.start(c);
  expect_waiting(cluster, {a, b, c});
  edit_file(cluster, c, [](auto&) {});
  restart(cluster, {c});
  await_roles(cluster, {a, b, c});
  cluster.expect(c, "SET key value", "OK");
}

void bootstrap_survives_power_cuts(scripted_cluster& cluster) {
  restart(cluster, {b, c});
  start_with_power_cuts(cluster, a);
  cluster.cut_power(b);
  cluster.cut_power(c);
  cluster.start(b);
  await_roles(cluster, {b});
  for (auto one : {b, c}) {
    start_with_power_cuts(cluster, one);
    cluster.check(is_member(cluster, one) && cluster.host(one).members().number() == 0, "the node has kept its id");
  }
  cluster.expect(a, "SET key value", "OK");
}

// Each poll waits for c, so the answers that a and b have from each other are outdated when they are judged.
void bootstrap_with_late_answers(scripted_cluster& cluster) {
  for (auto one : {a, b})
    cluster.set_latency(one, c, 100ms);
  restart(cluster, {a, b, c});
  await_roles(cluster, {a, b, c}, 20s);
  cluster.expect(b, "SET key value", "OK");
}

void bootstrap_node_without_replica(scripted_cluster& cluster) {
  for (auto one : {a, b, c})
    edit_file(cluster, one, [](auto& file) { std::ranges::reverse(file.nodes); });
  cluster.set_latency(5ms);
  restart(cluster, {a, b, c});
  await_roles(cluster, {c}, 5s);
  cluster.check(cluster.host(a).is_waiting() && cluster.host(b).is_waiting(), "only the witness has bootstrapped");
  await_roles(cluster, {a, b}, 5s);
  cluster.expect(a, "SET key value", "OK");
}

// The cluster moves from b to c between their answers, so both answer "empty" although the cluster always exists.
void cluster_evades_one_round(scripted_cluster& cluster) {
  cluster.cut(b, c);
  cluster.cut(a, b);
  wipe(cluster, {a, c});
  cluster.wait(5s);
  cluster.cut(a, c);
  cluster.repair(b, c);
  await_roles(cluster, {c}, 5s);
  cluster.cut(b, c);
  wipe(cluster, {b});
  cluster.repair(a, b);
  expect_waiting(cluster, {a, b});
}

void new_nodes_join(scripted_cluster& cluster) {
  for (auto one : {a, b, c})
    edit_file(cluster, one, [&](auto& file) {
      auto& all = cluster.context.drawn.config->nodes;
      file.nodes = {all[b], all[c], all[a]};
    });
  cluster.kill(a);
  restart(cluster, {b, c});
  expect_waiting(cluster, {b, c});
  cluster.start(a);
  await_roles(cluster, {b, c});
  cluster.expect(b, "GET started", "yes");
  cluster.check(cluster.readiness(b).starts_with("joining"), "a joiner is unready");
  expect_problem(cluster, a, "file-differs");
  cluster.ctl("apply a b c");
  cluster.check(cluster.problems(a).empty(), "the file agrees with the members");
  cluster.kill(a);
  cluster.expect(b, "GET started", "yes");
}

void majority_is_wiped(scripted_cluster& cluster) {
  cluster.cut(a, c);
  cluster.cut(b, c);
  wipe(cluster, {a, b});
  expect_waiting(cluster, {a, b});
  cluster.repair(a, c);
  cluster.repair(b, c);
  cluster.wait(15s);
  for (auto one : {a, b, c})
    cluster.check(cluster.readiness(one) != "ok" && cluster.host(one).members().number() == 0, "no node serves or is replaced");
  expect_problem(cluster, a, "restore the cluster");
  auto restored = cluster.restore({cluster.host(a).disk().copy(), cluster.host(c).disk().copy()}, false);
  cluster.expect(cluster.start(restored), "GET started", "yes");
}

/// Sends the request of synod-ctl init.
void permit_bootstrap(scripted_cluster& cluster, std::initializer_list<node> nodes) {
  builder<schema::Change> built;
  built->setBootstrap();
  auto permission = built.finish();
  for (auto one : nodes)
    cluster.host(one).ask(caf::make_message(permission), [](const caf::message&) {});
}

void bootstrap_is_explicit(scripted_cluster& cluster) {
  for (auto one : {a, b, c})
    edit_file(cluster, one, [](auto& file) { file.auto_bootstrap = false; });
  for (auto one : {a, b, c})
    cluster.kill(one);
  wipe(cluster, {a, b, c});
  expect_waiting(cluster, {a, b, c});
  for (auto* way_out : {"volumes", "restore the cluster", "bootstrap it"})
    expect_problem(cluster, c, way_out);
  for (auto one : {a, b, c}) { // Each permission expires before the next one.
    permit_bootstrap(cluster, {one});
    expect_waiting(cluster, {a, b, c});
  }
  cluster.allow_lost_writes();
  permit_bootstrap(cluster, {a, b, c});
  await_roles(cluster, {a, b, c});
  cluster.expect(c, "GET started", "(nil)");
}

void known_node_does_not_bootstrap(scripted_cluster& cluster) {
  cluster.join();
  cluster.join();
  cluster.ctl("apply b c");
  edit_file(cluster, a, [](auto& file) {
    file.is_from_program = true;
    file.auto_bootstrap = false;
    file.nodes.resize(1);
  });
  wipe(cluster, {a});
  cluster.wait_until("a member dials a", 5s, [&] { return cluster.problems(a).contains("expects a member"); });
  for (int round = 0; round < 10; ++round) { // Together, these rounds outlast the node's memory of one dial.
    permit_bootstrap(cluster, {a});
    cluster.wait(4s);
    expect_problem(cluster, a, "expects a member");
  }
  cluster.expect(b, "GET started", "yes");
}

void empty_gateway(scripted_cluster& cluster) {
  wipe(cluster, {d});
  await_roles(cluster, {d}, 100ms);
  cluster.expect(d, "GET started", "yes", 1s);
  cluster.check(is_member(cluster, d) && cluster.host(a).members().number() == 0, "the node is a member without a change");
}

// -- setting aside --------------------------------------------------------------

bool has_previous(scripted_cluster& cluster, node one) {
  return cluster.host(one).disk().copy().contains("/data/previous/identity");
}

void delete_entry(scripted_cluster& cluster, node victim, const std::string& entry) {
  cluster.kill(victim);
  auto files = cluster.host(victim).disk().copy();
  std::erase_if(files, [&](auto& file) { return file.first.starts_with("/data/" + entry); });
  cluster.host(victim).disk().put_back(files);
}

/// Requires that the node has just set its data aside.
void expect_replacement(scripted_cluster& cluster, node healed) {
  cluster.check(has_previous(cluster, healed) && !is_member(cluster, healed), "the node keeps its old data, and has a new id");
  cluster.wait_until("the old data is deleted", 15s, [&] { return !has_previous(cluster, healed); });
  cluster.check(is_member(cluster, healed), "the old data stays until the node is a member");
}

void start_twice_with_copy(scripted_cluster& cluster, node victim, const simulated_disk::image& copy) {
  cluster.roll_back(victim, copy);
  cluster.host(victim).heals_copy = true;
  cluster.start(victim);
  cluster.wait_until("the node exits", 10s, [&] { return !cluster.host(victim).runs(); });
  cluster.start(victim);
}

void older_copy_is_set_aside(scripted_cluster& cluster) {
  auto copy = cluster.host(b).disk().copy();
  restart(cluster, {b});
  cluster.expect(b, "SET key acknowledged", "OK");
  cluster.wait(2s);
  cluster.kill(c);
  start_twice_with_copy(cluster, b, copy);
  expect_waiting(cluster, {b});
  cluster.check(!has_previous(cluster, b), "nothing is moved without a majority");
  cluster.start(c);
  await_roles(cluster, {b}, 10s);
  expect_replacement(cluster, b);
  cluster.kill(a);
  cluster.expect(b, "GET key", "acknowledged");
}

void moving_survives_power_cuts(scripted_cluster& cluster) {
  delete_entry(cluster, b, "nodes");
  start_with_power_cuts(cluster, b);
  auto previous = cluster.host(b).disk().copy(); // The restore must find the directory by itself.
  expect_replacement(cluster, b);
  cluster.expect(cluster.start(cluster.restore({previous}, false)), "GET started", "yes");
}

void unusable_directories_stay(scripted_cluster& cluster) {
  for (auto one : {a, b})
    delete_entry(cluster, one, "acceptor");
  restart(cluster, {a, b});
  expect_waiting(cluster, {a, b});
  expect_problem(cluster, a, "is incomplete: missing acceptor");
  delete_entry(cluster, c, "nodes");
  cluster.start(c);
  expect_waiting(cluster, {a, b, c});
  wipe(cluster, {a, b});
  expect_waiting(cluster, {a, b, c});
}

void volume_returns(scripted_cluster& cluster) {
  edit_file(cluster, a, [](auto& file) { file.healing_interval = 1s; });
  restart(cluster, {a});
  // Sentinel's master rightly disconnects this client if it is replaced before it has a session.
  cluster.reply_to(cluster.send(a, "SET started again"));
  cluster.expect(a, "SET key old", "OK");
  cluster.kill(b);
  auto volume = cluster.host(b).disk().copy();
  wipe(cluster, {b});
  await_roles(cluster, {b});
  cluster.wait_until("b is replaced", 5s, [&] { return is_member(cluster, b); });
  cluster.wait(1s);
  cluster.expect(a, "SET key value", "OK");
  cluster.allow_lost_writes(); // The checks refuse every copy, but a removed node may connect until it leaves.
  start_twice_with_copy(cluster, b, volume);
  await_roles(cluster, {b}, 5s);
  expect_replacement(cluster, b);
  cluster.kill(a);
  cluster.expect(b, "GET key", "value");
}

// -- memory --------------------------------------------------------------------------

void set_memory(scripted_cluster& cluster, node at, uint64_t mebibytes) {
  auto file = std::make_shared<synod::cluster>(*cluster.host(at).file());
  file->memory_bytes = mebibytes << 20;
  cluster.host(at).assign(file, cluster.host(at).node_name());
}

void expect_max_memory(scripted_cluster& cluster, node at, uint64_t mebibytes) {
  auto info = cluster.reply_to(cluster.send(at, "INFO memory"));
  cluster.check(info.contains(fmt::format("maxmemory:{}", mebibytes << 20)), fmt::format("maxmemory is {} MiB", mebibytes));
}

void limits_fit_smallest_replica(scripted_cluster& cluster) {
  cluster.allow_different_states(); // The reference has the limits of the cluster file.
  for (auto [at, mebibytes] : {std::pair{a, 8192u}, {b, 512u}, {c, 2048u}, {d, 64u}}) // d is a witness.
    set_memory(cluster, at, mebibytes);
  restart(cluster, {a, b, c, d});
  await_roles(cluster, {a, b, c, d});
  cluster.expect(a, "SET key value", "OK");
  set_memory(cluster, c, 256);
  restart(cluster, {c});
  cluster.wait(3s);
  for (auto at : {a, b, c})
    expect_max_memory(cluster, at, 128);
}

void restore_fits_limits(scripted_cluster& cluster) {
  cluster.expect(a, "SET key value", "OK");
  auto restored = cluster.restore({cluster.host(a).disk().copy(), cluster.host(b).disk().copy()}, false);
  auto fresh = cluster.start(restored);
  cluster.kill(fresh);
  cluster.host(fresh).disk().put_back(restored.created);
  for (auto mebibytes : {512u, 256u}) { // Only the first start counts.
    set_memory(cluster, fresh, mebibytes);
    restart(cluster, {fresh});
    cluster.expect(fresh, "SET key restored", "OK");
    expect_max_memory(cluster, fresh, 128);
  }
}

void small_joiner_waits(scripted_cluster& cluster) {
  for (auto at : {a, b}) {
    set_memory(cluster, at, 2);
    restart(cluster, {at});
  }
  cluster.wait(3s);
  cluster.expect(a, "SETRANGE large 1100000 x", "1100001");
  cluster.wait(2s);
  set_memory(cluster, c, 1);
  wipe(cluster, {c});
  expect_waiting(cluster, {c});
  expect_problem(cluster, c, "restart it with more memory");
  set_memory(cluster, c, 2); // This is too little too, but the members are just as small.
  restart(cluster, {c});
  cluster.wait_until("the node is a member again", 10s, [&] { return cluster.host(c).has_roles() && is_member(cluster, c); });
}

constexpr scenario all[] = {
  {"bootstrap-needs-all-nodes",
   "a new cluster waits for all its nodes, and for equal cluster files",
   bootstrap_needs_all_nodes,
   {.is_running = false}},
  {"bootstrap-survives-power-cuts",
   "a power cut at any write does not block the bootstrap",
   bootstrap_survives_power_cuts,
   {.is_running = false}},
  {"bootstrap-with-late-answers", "late answers lead to one cluster", bootstrap_with_late_answers, {.is_running = false}},
  {"bootstrap-node-without-replica",
   "a witness bootstraps the cluster if it is the first node of the file",
   bootstrap_node_without_replica,
   {.full_nodes = 2, .witnesses = 1, .is_running = false}},
  {"cluster-evades-one-round", "nodes that were empty at different times bootstrap no cluster", cluster_evades_one_round},
  {"new-nodes-join", "two new nodes in the file of a single node join its cluster", new_nodes_join, {.full_nodes = 1}},
  {"majority-is-wiped", "two wiped nodes of three serve nothing, and report the way to a restore", majority_is_wiped},
  {"bootstrap-is-explicit", "nodes that have all lost their volumes wait, until synod-ctl init permits a new cluster",
   bootstrap_is_explicit},
  {"known-node-does-not-bootstrap",
   "a wiped node that lists only itself creates no cluster while a member dials it",
   known_node_does_not_bootstrap,
   {.full_nodes = 1}},
  {"empty-gateway", "a node with only a gateway needs no data directory of an earlier start", empty_gateway, {.gateways = 1}},
  {"older-copy-is-set-aside", "an older copy is set aside once a majority serves without it", older_copy_is_set_aside},
  {"moving-survives-power-cuts", "an incomplete directory is set aside intact, despite power cuts", moving_survives_power_cuts},
  {"unusable-directories-stay", "without a majority, incomplete directories are neither moved nor counted as empty",
   unusable_directories_stay},
  {"volume-returns", "a node whose volume returns after its replacement becomes a member again", volume_returns},
  {"volume-returns-with-witness",
   "such a node does not wait for a snapshot of the successor that it has displaced",
   volume_returns,
   {.full_nodes = 2, .witnesses = 1}},
  {"limits-fit-smallest-replica",
   "all replicas get the default limits of the smallest one, and keep them",
   limits_fit_smallest_replica,
   {.witnesses = 1, .is_running = false}},
  {"restore-fits-limits", "a restored node adapts the default limits to its memory, but only at its first start",
   restore_fits_limits},
  {"small-joiner-waits", "a replica that cannot hold the data joins only if the members are just as small", small_joiner_waits},
};

} // namespace bootstrap_stories

std::span<const scenario> bootstrap_scenarios() {
  return bootstrap_stories::all;
}

} // namespace synod::simulation
