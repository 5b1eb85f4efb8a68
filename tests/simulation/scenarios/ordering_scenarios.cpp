// Scenarios in which a replica meets two events in an unusual order.
#include "simulation/scenarios/scenarios.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"
#include "synod/apps/simulation/workloads/local_readers.hpp"

namespace synod::simulation {

namespace ordering_stories {

using namespace std::chrono_literals;

constexpr scripted_cluster::node a = 0, b = 1;

/// Puts a probe of the node at the end of a backlog in the mailbox of its replica.
void queue_probe(simulated_host& host) {
  auto replica = std::ranges::find(host.roles(), "replica", &participant::role::name)->handle;
  for (int i = 0; i < 50; ++i)
    caf::anon_send(replica, wake_atom_v);
  builder<schema::Probe> probe;
  caf::send_as(host.roles().back().handle, replica, probe.finish());
}

// Only witnesses vote, so the other replica can learn a value while the leader's process is paused.
void probe_waits_before_leased(scripted_cluster& cluster) {
  local_readers readers{cluster.context, {"GET", "route"}};
  cluster.terminate(a);
  cluster.start(a); // Only a new process has a reader.
  cluster.wait(5s);
  cluster.ctl("move-leader a");
  cluster.expect(b, "SET route old", "OK");
  cluster.wait(2s);
  cluster.check(cluster.host(a).leased_rounds() > 0, "node a reads with a lease");

  auto write = cluster.send(b, "SET route new");
  cluster.wait_until_sent(a, "propose");
  queue_probe(cluster.host(a));
  cluster.wait_until_sent(a, "p2a");
  cluster.freeze(a);
  for (scripted_cluster::node other = b; other < 5; ++other)
    cluster.context.net->cut(other, a, false); // The p2a arrives, but node a never sees a vote.
  cluster.wait(5ms);
  cluster.expect(b, "GET route", "new", 500ms);
  cluster.check(cluster.reply_to(write, 500ms) == "OK", "the other replica acknowledges the write");
  auto acknowledged = cluster.now();
  cluster.wait(300ms);
  cluster.host(a).pause(false);
  cluster.wait(100ms);
  auto& latest = readers.latest(a);
  cluster.check(latest.text == "\"old\"", "node a lacks the write, but has read " + latest.text);
  cluster.check(latest.age >= cluster.now() - acknowledged - 80ms, "the age covers the acknowledged write");
}

// The last slot of the old configuration has no replica on the leader's node, so each replica proposes it.
void leader_gains_replica(scripted_cluster& cluster) {
  auto [leader, writer, other] = cluster.nodes();
  auto joiner = cluster.join();
  cluster.wait(2s);
  auto is_decided = false;
  cluster.on_message = [&](auto, const caf::message& content) {
    if (content.match_elements<decision_atom, message<schema::Pvalue>, uint64_t>())
      for (auto request : content.get_as<message<schema::Pvalue>>(1)->getValue().getRequests())
        is_decided |= request.isConfiguration();
  };
  auto change = cluster.start_ctl("apply d");
  cluster.wait_until("the change is decided", scripted_cluster::patience, [&] { return is_decided; });
  cluster.freeze(leader);
  std::vector<scripted_cluster::request> writes;
  for (int i = 0; i < 6; ++i) {
    writes.push_back(cluster.send(writer, "INCR n"));
    cluster.wait(5ms);
  }
  cluster.start_election(joiner);
  for (auto sent : writes)
    cluster.reply_to(sent, 1s);
  cluster.check(cluster.host(joiner).inspect().leads(), "the new member leads");
  cluster.expect(other, "GET n", "6");
}

constexpr scenario all_ordering_scenarios[] = {
  {"probe-waits-before-leased",
   "the age of a local read covers a write that was acknowledged while the probe waited in the lease holder's mailbox",
   probe_waits_before_leased,
   {.full_nodes = 2, .witnesses = 3, .options = "[leader]\nlease = \"2s\"\n", .full_nodes_vote = false}},
  {"leader-gains-replica",
   "a replica forwards its remaining requests at once when the leader's node has a replica from the next slot on",
   leader_gains_replica,
   {.options = "[replica]\nwindow = 2\nbatch-count = 1\n"}},
};

} // namespace ordering_stories

std::span<const scenario> ordering_scenarios() {
  return ordering_stories::all_ordering_scenarios;
}

} // namespace synod::simulation
