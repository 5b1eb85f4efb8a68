// Scenarios about clones, older copies and membership changes. In all of them, the check "identities" fails if a role of a copy
// reaches a real node, or if a real node exits.
#include "simulation/scenarios/scenarios.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

namespace member_stories {

using namespace std::chrono_literals;

constexpr scripted_cluster::node a = 0, b = 1, c = 2;

bool contains(const std::string& text, const std::string& part) {
  return text.contains(part);
}

// -- clones ---------------------------------------------------------------------

void staging_clone(scripted_cluster& cluster) {
  auto d = cluster.join();
  cluster.ctl("apply d");
  cluster.ctl("remove-node c");
  cluster.expect(a, "SET key production", "OK");
  cluster.wait(2s);
  auto staging = cluster.clone(a, clone_file::staging);
  cluster.clone(b, clone_file::staging);
  cluster.wait(10s); // Staging looks for d in vain.
  cluster.clone(d, clone_file::staging);
  cluster.expect(staging, "FLUSHALL", "OK");
  for (int i = 0; i < 100; ++i) {
    cluster.expect(d, "GET key", "production", 5ms);
    cluster.expect(i % 2 == 0 ? b : staging, "SET busy yes", "OK", 30ms);
    cluster.wait(100ms);
  }
  cluster.expect(staging, "GET key", "(nil)");
}

void clone_of_running_node(scripted_cluster& cluster) {
  auto copy = cluster.clone(a, clone_file::same);
  cluster.wait(10s);
  cluster.check(contains(cluster.problems(copy), "another process runs as node 'a' and answers"), "the clone reports why");
  cluster.check(cluster.problems(a).empty() && cluster.elections() == 0, "the real node is not disturbed");
  cluster.kill(copy);
  cluster.kill(b);
  cluster.expect(a, "SET key value", "OK", 100ms);
}

// This copy looks exactly like a virtual machine that was restarted on another host.
void copy_replaces_frozen_node(scripted_cluster& cluster) {
  cluster.allow_lost_writes();
  cluster.freeze(a);
  cluster.wait(100ms);
  auto copy = cluster.clone(a, clone_file::same);
  cluster.wait(990ms);
  cluster.check(contains(cluster.problems(copy), "not connected to b"), "the first process has a second to answer");
  cluster.wait(100ms);
  cluster.check(cluster.problems(copy).empty(), "the second process replaces the first");
  cluster.host(a).pause(false);
  cluster.wait_until("the first process exits", 2s, [&] { return !cluster.host(a).alive(); });
}

void clone_of_stopped_node(scripted_cluster& cluster) {
  cluster.kill(a);
  cluster.clone(a, clone_file::moved);
  cluster.wait(10s);
  cluster.check(contains(cluster.problems(b), "a process at 127.0.0.2:7301 claims to be node 'a'"), "status names the clone");
  cluster.start(a);
  cluster.kill(b);
  cluster.expect(a, "SET key value", "OK", 2s);
}

void all_nodes_move(scripted_cluster& cluster) {
  auto d = cluster.join();
  cluster.ctl("apply d");
  cluster.ctl("remove-node c");
  auto file = *cluster.host(d).file();
  for (auto& node : file.nodes)
    node.address.host = "127.0.0.3";
  for (auto moved : {a, b, d})
    cluster.kill(moved);
  for (auto moved : {a, b, d}) {
    cluster.host(moved).assign(std::make_shared<const synod::cluster>(file), cluster.host(moved).node_name());
    cluster.start(moved);
  }
  cluster.expect(d, "SET key value", "OK", 2s);
}

// -- older copies ---------------------------------------------------------------

/// Returns a copy of b's directory that lacks an acknowledged write. Only a knows that, and only a is still running.
simulated_disk::image copy_that_lacks_a_write(scripted_cluster& cluster) {
  cluster.kill(c);
  auto copy = cluster.host(b).disk().copy();
  cluster.expect(a, "SET key acknowledged", "OK");
  cluster.wait(2100ms); // b reports its last record within a second, and a stores it within another one.
  cluster.kill(b);
  return copy;
}

void older_copy_is_refused(scripted_cluster& cluster) {
  cluster.roll_back(b, copy_that_lacks_a_write(cluster));
  cluster.cut(a, b);
  cluster.start(c);
  cluster.expect(c, "GET key", "acknowledged");
  cluster.start(b);
  cluster.wait_until("b exits", 100ms, [&] { return !cluster.host(b).alive(); });
  cluster.check(contains(cluster.host(b).exit_reason(), "is an older copy"), "b reports why");
  cluster.check(!contains(cluster.problems(c), "older-copy-voted"), "there is no false alarm");
}

void older_copy_is_noticed_late(scripted_cluster& cluster) {
  cluster.allow_lost_writes();
  cluster.roll_back(b, copy_that_lacks_a_write(cluster));
  cluster.cut(a, b);
  cluster.cut(a, c);
  cluster.start(b);
  cluster.start(c);
  cluster.expect(c, "GET key", "(nil)");
  cluster.repair(a, c); // c reports the copy's start to a, which must keep its own evidence.
  cluster.wait_until("b exits", 6s, [&] { return !cluster.host(b).alive(); });
  cluster.wait(100ms);
  for (auto informed : {a, c})
    cluster.check(contains(cluster.problems(informed), "acknowledged writes may have been lost"), "status reports the loss");
}

void alarm_outlasts_empty_disk(scripted_cluster& cluster) {
  older_copy_is_noticed_late(cluster);
  cluster.join_as(b, true);
  cluster.wait(8s);
  cluster.ctl_fails("apply d", "remove node b");
  cluster.check(contains(cluster.problems(c), "older-copy-voted"), "the alarm stays");
  cluster.ctl("remove-node b");
  cluster.ctl("apply d");
  cluster.check(!contains(cluster.problems(c), "older-copy-voted"), "the alarm ends");
}

// -- names ----------------------------------------------------------------------

void name_is_used_again(scripted_cluster& cluster) {
  cluster.ctl("remove-node c");
  auto d = cluster.join();
  cluster.ctl("apply d");
  cluster.wait_until("c leaves", 2s, [&] { return cluster.host(c).has_left(); });
  auto new_c = cluster.join_as(c, true);
  cluster.ctl("apply e");
  cluster.wait(3s);
  for (auto member : {a, b, d, new_c})
    cluster.check(!contains(cluster.problems(member), "not connected"), "all members are connected");
  cluster.kill(a);
  cluster.expect(b, "SET key value", "OK", 1s); // The three remaining nodes are a minimal majority.
}

void isolated_node_misses_namesake(scripted_cluster& cluster) {
  cluster.ctl("remove-node c");
  auto d = cluster.join();
  cluster.ctl("apply d");
  cluster.wait_until("c leaves", 2s, [&] { return cluster.host(c).has_left(); });
  cluster.ctl("remove-node c", 2s); // A repetition succeeds.
  auto new_c = cluster.join_as(c, true);
  for (auto other : {b, d, new_c})
    cluster.cut(a, other);
  cluster.wait(5s);
  auto adding = cluster.start_ctl("apply e", b);
  cluster.wait_until("the new node c is added", 20s, [&] { return adding->is_done(); });
  cluster.ctl_fails("remove-node c", "cannot confirm");
}

void lost_disk_is_replaced(scripted_cluster& cluster) {
  auto stray = cluster.join_as(c, false);
  cluster.ctl_fails("apply d", "still answers");
  cluster.host(c).destroy();
  auto new_c = cluster.join_as(c, false);
  cluster.wait(25s);
  cluster.check(contains(cluster.problems(a), "another address or other roles; add the node"), "status names the remedy");
  cluster.ctl("apply a b e");
  cluster.ctl("apply a b e"); // The same command changes nothing.
  cluster.host(stray).destroy();
  cluster.check(cluster.host(a).members().number() == 1, "there is one change");
  for (auto stopped : {a, new_c})
    cluster.kill(stopped);
  cluster.start(new_c);
  cluster.expect(new_c, "GET started", "yes", 2s);
}

// -- changes --------------------------------------------------------------------

void replaced_host_is_destroyed(scripted_cluster& cluster) {
  for (int i = 0; i < 100; ++i)
    cluster.expect(a, fmt::format("SET key{} {}", i, std::string(1000, 'x')), "OK");
  cluster.join();
  uint64_t number = 0;
  for (auto* words : {"apply b", "remove-node a"}) {
    auto interrupted = cluster.start_ctl(words);
    cluster.wait_until("the change is decided", 10s, [&] { return cluster.host(a).members().number() > number; });
    ++number;
  }
  cluster.ctl("remove-node a");
  cluster.host(a).destroy();
  cluster.cut_power(b);
  cluster.start(b);
  cluster.expect(b, "DBSIZE", "101", 2s);
  cluster.expect(b, "SET key value", "OK", 2s);
}

void node_misses_first_change(scripted_cluster& cluster) {
  cluster.kill(b);
  auto d = cluster.join();
  cluster.ctl("apply d");
  cluster.ctl("remove-node c");
  auto updated = *cluster.host(d).file();
  std::erase_if(updated.nodes, [](auto& node) { return node.name == "c" || node.name > "d"; });
  cluster.host(b).assign(std::make_shared<const synod::cluster>(updated), "b");
  cluster.start(b);
  cluster.expect(b, "GET started", "yes", 2s);
  cluster.wait(2s);
  cluster.kill(a);
  cluster.expect(b, "GET started", "yes", 1s); // The gateway may still use the replica of a, and does not repeat a write.
  cluster.expect(b, "SET key value", "OK", 1s);
}

void apply_grows_cluster(scripted_cluster& cluster) {
  cluster.join();
  cluster.kill(cluster.join());
  cluster.ctl_fails("apply a b c", "node c does not answer");
  cluster.start(c);
  auto plan = cluster.start_ctl("apply --dry-run a b c");
  cluster.wait(3s);
  cluster.check(plan->is_done() && plan->text() == "add node b at 127.0.0.1:7302\nadd node c at 127.0.0.1:7303",
                "the plan is printed");
  cluster.check(cluster.host(a).members().number() == 0, "nothing has changed");
  cluster.ctl("apply a b c", 4s);
  cluster.ctl("apply a", 1s);
  cluster.check(cluster.host(a).members().number() == 2, "an outdated file removes no member");
  cluster.host(a).destroy();
  cluster.wait(3s);
  cluster.expect(b, "GET started", "yes");
  cluster.expect(c, "SET key value", "OK");
}

void apply_moves_node(scripted_cluster& cluster) {
  auto copy = cluster.clone(c, clone_file::moved);
  cluster.ctl_fails("apply clone-1", "may be a copy");
  cluster.kill(copy);
  cluster.kill(c);
  cluster.host(c).assign(cluster.host(copy).file(), "c");
  cluster.start(c);
  cluster.ctl("apply a b c");
  cluster.wait(2s);
  cluster.kill(a);
  cluster.expect(b, "SET key value", "OK", 2s);
}

void removed_node_finds_members(scripted_cluster& cluster) {
  cluster.kill(c);
  auto d = cluster.join();
  for (auto* words : {"apply d", "remove-node c", "remove-node a", "remove-node b"})
    cluster.ctl(words);
  for (auto removed : {a, b})
    cluster.host(removed).destroy();
  cluster.host(c).assign(cluster.host(d).file(), "c");
  cluster.start(c);
  cluster.wait_until("c leaves", 12s, [&] { return cluster.host(c).has_left(); });
}

/// Returns a stopped joiner that knows only node a, which b has replaced.
scripted_cluster::node joiner_with_outdated_members(scripted_cluster& cluster) {
  cluster.join();
  auto joiner = cluster.join();
  cluster.expect(joiner, "GET started", "yes");
  cluster.kill(joiner);
  cluster.ctl("apply b");
  cluster.ctl("remove-node a");
  cluster.host(a).destroy();
  return joiner;
}

void joiner_misses_replacement(scripted_cluster& cluster) {
  auto joiner = joiner_with_outdated_members(cluster);
  cluster.start(joiner);
  cluster.wait_until("the joiner finds b", 7s, [&] { return cluster.host(joiner).members().number() == 2; });
  cluster.wait(500ms); // The gateway refuses commands until a round of probes has found the majority.
  cluster.expect(joiner, "SET key value", "OK", 3s);
  cluster.ctl("apply c");
}

void joiner_finds_namesake(scripted_cluster& cluster) {
  auto joiner = joiner_with_outdated_members(cluster);
  cluster.join_as(a, true);
  cluster.ctl("apply d");
  cluster.ctl("remove-node b");
  cluster.host(b).destroy();
  cluster.start(joiner);
  cluster.wait_until("the joiner finds the new node a", 8s, [&] { return cluster.host(joiner).members().number() == 4; });
  cluster.ctl("apply c");
  cluster.expect(joiner, "SET key value", "OK", 3s);
}

void joiner_ignores_clone(scripted_cluster& cluster) {
  auto joiner = joiner_with_outdated_members(cluster);
  auto staging = cluster.clone(b, clone_file::staging);
  auto file = *cluster.host(joiner).file();
  file.nodes[b].address = cluster.host(staging).description().address;
  cluster.host(joiner).assign(std::make_shared<const synod::cluster>(file), "c");
  cluster.start(joiner);
  cluster.wait(15s);
  cluster.check(cluster.host(joiner).members().number() == 0, "the joiner learns nothing from the clone");
}

constexpr scenario all[] = {
  {"staging-clone", "a cluster on copies of the data directories never meets the real one", staging_clone},
  {"clone-of-running-node", "a second process with a member's directory and address does not replace the first",
   clone_of_running_node},
  {"copy-replaces-frozen-node", "a second process replaces a member that is silent for a second", copy_replaces_frozen_node},
  {"clone-of-stopped-node", "a copy at another address is refused, and the real node can return", clone_of_stopped_node},
  {"all-nodes-move", "nodes that have all moved find each other through their cluster files", all_nodes_move},
  {"older-copy-is-refused", "a node refuses an older copy on the evidence of a third node", older_copy_is_refused},
  {"older-copy-is-noticed-late", "an older copy that has voted exits, and status reports that writes may have been lost",
   older_copy_is_noticed_late},
  {"alarm-outlasts-empty-disk", "only remove-node ends the alarm about an older copy that has voted", alarm_outlasts_empty_disk},
  {"name-is-used-again", "a new node may have the name of a removed one", name_is_used_again},
  {"isolated-node-misses-namesake", "an isolated node does not report an old removal, because the name may be in use again",
   isolated_node_misses_namesake},
  {"lost-disk-is-replaced", "apply replaces a lost node with the one at the address of its cluster file", lost_disk_is_replaced},
  {"replaced-host-is-destroyed",
   "the old host may be destroyed as soon as remove-node succeeds",
   replaced_host_is_destroyed,
   {.full_nodes = 1, .options = "[replica]\nsnapshot-rate = \"64KiB\""}},
  {"node-misses-first-change", "a node that was down during the first change starts with the updated cluster file",
   node_misses_first_change},
  {"apply-grows-cluster",
   "apply turns one node into three within 4 s, and changes nothing while one is absent",
   apply_grows_cluster,
   {.full_nodes = 1}},
  {"apply-moves-node", "apply records the new address of a member, but not that of its clone", apply_moves_node},
  {"removed-node-finds-members", "a node that has missed its removal and all new members finds them through its cluster file",
   removed_node_finds_members},
  {"joiner-misses-replacement",
   "a joiner whose known members were all replaced finds the new ones through its cluster file",
   joiner_misses_replacement,
   {.full_nodes = 1}},
  {"joiner-finds-namesake",
   "a joiner finds a new member that has the name and the address of the only one that it knows",
   joiner_finds_namesake,
   {.full_nodes = 1}},
  {"joiner-ignores-clone",
   "a joiner that searches for members does not believe a clone in its cluster file",
   joiner_ignores_clone,
   {.full_nodes = 1}},
};

} // namespace member_stories

std::span<const scenario> member_scenarios() {
  return member_stories::all;
}

} // namespace synod::simulation
