// The scenarios that explain the paper. The web UI's menu offers them first.
#include "synod/apps/simulation/scenarios/scenario.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

namespace {

using namespace std::chrono_literals;

void first_write(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.expect(passive, "SET greeting hello", "OK", 10ms);
  cluster.wait(50ms);
  cluster.check(cluster.host(other).inspect().slot_out() == cluster.host(passive).inspect().slot_out(),
                "every replica has performed the write");
  cluster.expect(other, "GET greeting", "hello", 10ms);
}

void majority_freezes(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.freeze(passive);
  cluster.freeze(other);
  auto performed = cluster.host(leader).inspect().slot_out();
  auto write = cluster.send(leader, "SET greeting hello");
  cluster.wait(1s);
  cluster.check(cluster.host(leader).inspect().slot_out() == performed, "one vote decides nothing");
  cluster.host(passive).pause(false);
  cluster.check(cluster.reply_to(write, 2s) == "OK", "the write is performed when a majority is back");
}

void replica_catches_up(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.kill(other);
  for (int i = 1; i <= 3; ++i)
    cluster.expect(leader, "INCR n", std::to_string(i), 50ms);
  cluster.start(other);
  cluster.expect(other, "GET n", "3", 400ms);
}

// Section 2.4: the scout of the next leader finds the pvalue, and pmax makes that leader propose it again.
void value_survives_its_leader(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.cut(leader, other);
  cluster.host(leader).disk_jobs.delay = 100ms;
  cluster.send(leader, "SET value kept");
  cluster.wait_until_sent(passive, "p2b");
  cluster.cut_power(leader); // Only one vote is durable, but the next leader cannot know that.
  cluster.expect(other, "GET value", "kept", 2s);
}

// Invariant C2. Both votes are on disk, so the value is chosen, although no actor knows that.
void chosen_value_stays_chosen(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  std::set<scripted_cluster::node> voters;
  cluster.on_message = [&](auto from, const caf::message& content) {
    if (content.match_elements<message<schema::P2b>>())
      voters.insert(from);
  };
  cluster.cut(leader, other);
  cluster.send(leader, "SET value chosen");
  cluster.wait_until("two acceptors vote", 50ms, [&] { return voters.size() == 2; });
  cluster.cut_power(leader);
  cluster.expect(other, "GET value", "chosen", 2s);
}

/// Makes replicas a and b both propose, as in the paper.
void separate_replicas(scripted_cluster& cluster) {
  cluster.reset_connection(0, 1);
  cluster.cut(0, 1);
  cluster.wait(60ms);                          // Both ends notice the reset.
  for (scripted_cluster::node node : {0u, 1u}) // A new proposer fences the sessions, and a write opens the next one.
    cluster.expect(node, "SET started yes", "OK");
  cluster.wait(60ms);
  cluster.start_story();
  cluster.narrate("Here, replicas a and b both propose.",
                  "They cannot reach each other. Usually one replica proposes, and the others forward their requests to it.");
}

/// Sends a write to a and one to b, and checks that they compete for a slot. Returns both replies.
std::array<std::string, 2> compete(scripted_cluster& cluster, const std::string& at_a, const std::string& at_b) {
  std::map<slot_number, std::set<scripted_cluster::node>> proposers;
  separate_replicas(cluster);
  cluster.on_message = [&](auto from, const caf::message& content) {
    if (content.size() > 1 && content.match_element<propose_atom>(0))
      proposers[content.get_as<message<schema::Pvalue>>(1)->getSlot()].insert(from);
  };
  auto first = cluster.send(0, at_a), second = cluster.send(1, at_b);
  std::array replies{cluster.reply_to(first, 20ms), cluster.reply_to(second, 20ms)};
  cluster.on_message = nullptr;
  cluster.check(proposers.begin()->second.size() == 2, "both replicas have proposed for the same slot");
  return replies;
}

// Section 2.1.
void two_proposals_for_one_slot(scripted_cluster& cluster) {
  auto word = compete(cluster, "APPEND word ab", "APPEND word cd")[0] == "2" ? "abcd" : "cdab";
  cluster.expect(0, "GET word", word, 10ms);
  cluster.expect(1, "GET word", word, 10ms);
}

// Section 3. On a slow network, the second leader starts its election before it learns of the first one.
void duelling_leaders(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.set_latency(180ms);
  cluster.narrate("The network becomes slow.",
                  "Each message now takes 180 ms. A leader can start an election before it learns of another one.");
  cluster.kill(leader);
  cluster.expect(passive, "SET winner one", "OK", 4s);
  cluster.wait(1s);
  cluster.check(cluster.elections() >= 2, "both leaders have started an election");
  auto elections = cluster.elections();
  cluster.wait(3s);
  cluster.check(cluster.elections() == elections, "the preempted leader stays passive");
}

// Section 2.1. A configuration is a value in a slot, and applies WINDOW slots later.
void fourth_member(scripted_cluster& cluster) {
  auto added = cluster.join();
  cluster.narrate("Node d first copies the state.", "That takes many steps. Shift and → skip to the next key event.");
  cluster.wait_until("the new node catches up", cluster.patience,
                     [&] { return cluster.host(added).inspect().slot_out() == cluster.host(0).inspect().slot_out(); });
  cluster.wait(200ms);
  cluster.ctl("apply d");
  cluster.narrate("Node d is a member.", "From now on, a majority has three of four acceptors.");
  cluster.expect(added, "SET members four", "OK", 2s);
  cluster.check(cluster.host(0).members().is_member(cluster.host(added).id()), "the other nodes know the new member");
}

// -- the tour "Why Paxos?", which tests/web_ui/tour_runs.mjs records ----------------

/// Nodes a and b have the replicas. Nodes c, d and e have the leaders and acceptors.
constexpr scenario_cluster tour_cluster{.full_nodes = 2, .witnesses = 3, .full_nodes_vote = false, .full_nodes_lead = false};

scripted_cluster::assignment tour_nodes(scripted_cluster& cluster) {
  std::array<scripted_cluster::node, 3> all{2, 3, 4};
  std::stable_partition(all.begin(), all.end(), [&](auto node) { return cluster.host(node).inspect().leads(); });
  return {all[0], all[1], all[2]};
}

void tour_two_clients(scripted_cluster& cluster) {
  for (auto& reply : compete(cluster, "SET color blue", "SET color orange"))
    cluster.check(reply == "OK", "both writes are performed");
  cluster.expect(1, "GET color", cluster.reply_to(cluster.send(0, "GET color")));
}

void tour_leader_fails(scripted_cluster& cluster) {
  separate_replicas(cluster);
  cluster.expect(0, "SET color blue", "OK");
  cluster.wait(200ms);
  cluster.cut_power(tour_nodes(cluster).leader);
  cluster.expect(1, "SET color orange", "OK");
  cluster.expect(0, "GET color", "orange");
}

void tour_majority_fails(scripted_cluster& cluster) {
  auto [leader, passive, other] = tour_nodes(cluster);
  cluster.kill(passive);
  cluster.kill(other);
  auto write = cluster.send(0, "SET color blue");
  cluster.wait(300ms); // After about a second without a majority, the gateway would disconnect its client.
  cluster.check(cluster.received(write).empty(), "the write waits");
  cluster.start(passive);
  cluster.check(cluster.reply_to(write) == "OK", "the write is performed when a majority is back");
  cluster.expect(1, "GET color", "blue");
}

constexpr scenario all_paper_scenarios[] = {
  {"first-write", "a write takes less than 10 ms, and reaches every replica", first_write},
  {"two-proposals-for-one-slot",
   "two replicas propose different commands for one slot, and both perform them in the same order",
   two_proposals_for_one_slot,
   {.full_nodes = 2, .witnesses = 1, .full_nodes_lead = false}},
  {"duelling-leaders", "two leaders start elections at once; one is preempted and stays passive", duelling_leaders},
  {"majority-freezes", "a write waits while two of three nodes are frozen, and is performed when one resumes", majority_freezes},
  {"replica-catches-up", "a restarted replica learns the slots that it has missed within 400 ms", replica_catches_up},
  {"value-survives-its-leader", "a value that a leader has left unfinished is decided by the next leader",
   value_survives_its_leader},
  {"chosen-value-stays-chosen", "the next leader decides a chosen value again, although it has missed it",
   chosen_value_stays_chosen},
  {"fourth-member",
   "the cluster decides on a new member like on any other value, and the change applies WINDOW slots later",
   fourth_member,
   {.options = "[replica]\nwindow = 2"}},
  {"tour-two-clients", "two clients write at once, and both replicas reach the same state", tour_two_clients, tour_cluster},
  {"tour-leader-fails", "a write is performed although the leader has failed", tour_leader_fails, tour_cluster},
  {"tour-majority-fails", "a write waits while two of three acceptors are down", tour_majority_fails, tour_cluster},
};

} // namespace

std::span<const scenario> paper_scenarios() {
  return all_paper_scenarios;
}

} // namespace synod::simulation
