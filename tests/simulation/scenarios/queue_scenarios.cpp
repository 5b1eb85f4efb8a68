// Scenarios about job queues: many waiters, and receipts.
#include "simulation/scenarios/scenarios.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

namespace queue_stories {

using namespace std::chrono_literals;
using node = scripted_cluster::node;
using request = scripted_cluster::request;

/// Returns the command that appends the jobs from `first` to `end - 1`.
std::string push(const std::string& key, int first, int end) {
  auto command = "RPUSH " + key;
  for (auto job = first; job < end; ++job)
    command += fmt::format(" {}", job);
  return command;
}

/// Starts waiters one after the other.
std::vector<request> block(scripted_cluster& cluster, node at, const std::string& command, int count) {
  std::vector<request> all(count);
  for (auto& sent : all)
    sent = cluster.send(at, command);
  cluster.wait(100ms);
  return all;
}

void expect_slots(scripted_cluster& cluster, node at, const std::string& command, slot_number limit) {
  auto before = *cluster.host(at).inspect().slot_out();
  cluster.reply_to(cluster.send(at, command));
  cluster.wait(300ms);
  auto slots = *cluster.host(at).inspect().slot_out() - before;
  cluster.check(slots <= limit, fmt::format("the waiters take at most {} slots (they have taken {})", limit, slots));
}

void push_feeds_many_waiters(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  auto waiters = block(cluster, passive, "BLPOP q 0", 1001);
  expect_slots(cluster, leader, push("q", 0, 1), 3);
  expect_slots(cluster, leader, push("q", 1, 1001), 20);
  for (size_t i = 0; i < waiters.size(); ++i)
    cluster.check(cluster.reply_to(waiters[i]) == fmt::format("q, {}", i), "the waiters are served in their order");
  for (auto at : {leader, passive, other})
    block(cluster, at, "BLPOP q 0", 334);
  expect_slots(cluster, leader, push("q", 0, 1000), 20);
}

void waiters_share_keys(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.expect(leader, "XGROUP CREATE s g $ MKSTREAM", "OK");
  for (auto at : {leader, passive, other})
    for (auto* command : {"BLPOP p q 0.7", "BLPOP p q 0", "BRPOP q 0", "XREADGROUP GROUP g c COUNT 1 BLOCK 0 STREAMS s >"})
      block(cluster, at, command, 10);
  auto all = "MULTI\n" + push("p", 0, 10) + '\n' + push("q", 0, 40);
  for (int i = 0; i < 30; ++i)
    all += "\nXADD s * f v";
  expect_slots(cluster, leader, all + "\nEXEC", 20);
  cluster.expect(leader, "EXISTS p q", "0");
  cluster.expect(leader, "XPENDING s g", "30,");
  block(cluster, other, "BLPOP r 0", 50);
  auto producer = cluster.send(other, push("r", 0, 50));
  cluster.send_next(producer, "LLEN r");
  cluster.check(cluster.reply_to(producer) == "0", "a producer reads after the waiters of its node");
}

// -- receipts -------------------------------------------------------------------

scripted_cluster::assignment prepare(scripted_cluster& cluster, int jobs) {
  auto nodes = cluster.nodes();
  cluster.expect(nodes.leader, "CONFIG SET synod-receipt-keys q*", "OK");
  cluster.expect(nodes.leader, push("q", 0, jobs), std::to_string(jobs));
  return nodes;
}

/// Returns the connection of a worker that has received a job.
request start_job(scripted_cluster& cluster, node at, const std::string& commands = "BLPOP q 0") {
  auto worker = cluster.send(at, commands);
  cluster.wait(50ms);
  cluster.check(cluster.received(worker).starts_with("*2\r\n$1\r\nq\r\n"), "the worker gets a job");
  return worker;
}

/// Waits until the session of a stopped gateway has ended.
void await_session_end(scripted_cluster& cluster, node survivor) {
  cluster.wait(3s);
  cluster.expect(survivor, "SET time passes", "OK");
}

void node_dies_during_pops(scripted_cluster& cluster) {
  constexpr int jobs = 40;
  for (auto kills_leader : {false, true}) {
    auto [leader, passive, other] = prepare(cluster, jobs);
    auto victim = kills_leader ? leader : passive;
    for (int i = 0; i < jobs; ++i) { // The kill meets each pop at another step.
      cluster.send(victim, "BLPOP q 0");
      cluster.wait(200us);
    }
    cluster.kill(victim);
    await_session_end(cluster, other);
    for (int job = 0; job < jobs; ++job)
      cluster.expect(other, "LPOP q", std::to_string(job));
    cluster.start(victim);
    cluster.wait(2s);
  }
}

void clients_confirm_receipts(scripted_cluster& cluster) {
  auto [leader, passive, other] = prepare(cluster, 5);
  cluster.send_next(start_job(cluster, passive), "PING");
  cluster.all_replies_to(start_job(cluster, passive, "BLPOP q 0\nQUIT"));
  start_job(cluster, passive, "BLPOP q 0\nPING");
  auto resets = start_job(cluster, passive);
  cluster.send_without_reading(passive, "BLPOP q 0");
  cluster.wait(50ms);
  auto waiter = cluster.send(other, "BLMOVE q done LEFT LEFT 0");
  cluster.wait(50ms);
  cluster.reply_to(resets);
  cluster.check(cluster.reply_to(waiter, 100ms) == "3", "a reset returns the job, which wakes a waiter");
  cluster.expect(other, "BLMOVE q done LEFT LEFT 0", "4", 5200ms); // The client's host acknowledges nothing.
  cluster.expect(other, "LLEN q", "0");
  cluster.kill(passive);
  await_session_end(cluster, other);
  cluster.check(cluster.reply_to(cluster.send(other, "LRANGE q 0 -1")) == "2", "a command before the reply confirms nothing");
}

void snapshot_hides_pop(scripted_cluster& cluster) {
  auto [leader, passive, other] = prepare(cluster, 2);
  auto worker = cluster.send(passive, "BLPOP q 0");
  cluster.wait_until_sent(leader, "p2a");
  cluster.cut(leader, passive);
  cluster.cut(other, passive);
  for (int i = 0; i < 8; ++i) {
    cluster.expect(leader, set_command("filler", 8000), "OK");
    cluster.wait(30ms);
  }
  cluster.repair(leader, passive);
  cluster.repair(other, passive);
  cluster.wait_until("the worker gets a reply", 3s, [&] { return !cluster.received(worker).empty(); });
  cluster.expect(leader, "LLEN q", "1");
  cluster.check(cluster.reply_to(worker) == "q, 0", "the worker gets its job");
}

void receipts_outlive_replica(scripted_cluster& cluster) {
  constexpr node gateway = 3;
  prepare(cluster, 3);
  auto finishes = start_job(cluster, gateway), fails = start_job(cluster, gateway);
  cluster.send_next(finishes, "INCR done");
  cluster.wait_until_sent(gateway, "request"); // The confirmation is in flight.
  for (node replica : {0, 1, 2})
    cluster.reset_connection(gateway, replica);
  cluster.wait(3s);
  cluster.expect(gateway, "LRANGE q 0 -1", "2");
  cluster.reply_to(fails);
  cluster.wait(50ms);
  cluster.kill(gateway);
  await_session_end(cluster, 0);
  cluster.expect(0, "LRANGE q 0 -1", "1, 2");
}

void node_stops_during_jobs(scripted_cluster& cluster) {
  auto [leader, passive, other] = prepare(cluster, 4);
  auto slow = start_job(cluster, passive), quick = start_job(cluster, passive);
  cluster.send_without_reading(passive, "BLPOP q 0");
  cluster.wait(50ms);
  cluster.host(passive).announce_stop();
  cluster.host(passive).stop_gateway();
  cluster.wait(100ms);
  cluster.send_next(quick, "BLPOP q 0");
  cluster.all_replies_to(slow, 1100ms);
  cluster.wait(100ms);
  cluster.terminate(passive);
  await_session_end(cluster, other);
  cluster.expect(other, "LRANGE q 0 -1", "2, 3");
}

void receipts_are_restored(scripted_cluster& cluster) {
  auto [leader, passive, other] = prepare(cluster, 3);
  cluster.send_next(start_job(cluster, passive), "PING");
  start_job(cluster, other);
  cluster.wait(1s);
  auto restored = cluster.start(cluster.restore({cluster.host(leader).disk().copy()}, false));
  await_session_end(cluster, restored);
  cluster.expect(restored, "LRANGE q 0 -1", "1, 2");
}

// -- default settings -----------------------------------------------------------

void waiters_leave_after_push(scripted_cluster& cluster) {
  constexpr int count = 30;
  auto [leader, passive, other] = cluster.nodes();
  cluster.set_latency(passive, leader, 10ms);
  cluster.set_latency(passive, other, 10ms);
  for (std::string pop : {"BLPOP k 0", "BRPOP k 0", "BLMPOP 0 1 k LEFT", "BZPOPMIN k 0", "BZPOPMAX k 0", "BZMPOP 0 1 k MAX"}) {
    auto is_list = !pop.starts_with("BZ");
    auto waiters = block(cluster, passive, pop, count);
    std::string add = is_list ? "RPUSH k" : "ZADD k";
    for (int i = 0; i < count; ++i)
      add += is_list ? fmt::format(" {}", i) : fmt::format(" {0} {0}", i);
    cluster.send(leader, add);
    cluster.wait_until("five waiters are served", 1s, [&] { return !cluster.received(waiters[4]).empty(); });
    cluster.wait(2ms); // The attempts of the next waiters are in flight.
    auto unserved = std::ranges::count_if(waiters, [&](auto sent) { return cluster.received(sent).empty(); });
    for (auto sent : waiters)
      cluster.end_input(sent);
    cluster.wait(300ms);
    auto left = cluster.reply_to(cluster.send(leader, is_list ? "LLEN k" : "ZCARD k"));
    cluster.check(left == std::to_string(unserved), fmt::format("{} leaves {} elements (it has left {})", pop, unserved, left));
    cluster.expect(leader, "DEL k", "1");
  }
  cluster.expect(leader, "RPUSH k prompt", "1");
  auto half_closed = cluster.send(passive, "BLPOP k 0");
  cluster.wait(5ms); // The attempt is in flight.
  cluster.end_input(half_closed);
  cluster.check(cluster.all_replies_to(half_closed).contains("prompt"), "a client that has not waited gets its element");
}

void only_jobs_return(scripted_cluster& cluster) {
  const std::pair<std::string, std::string> jobs[] = {{"queue:default", "a"},
                                                      {"rq:queue:high", "b"},
                                                      {"celery", "c"},
                                                      {"app:queue:mail", R"('{"jid":"d"}')"},
                                                      {"reports", R"('{"properties": {"delivery_tag": "e"}}')"}};
  auto [leader, passive, other] = cluster.nodes();
  for (auto& [key, job] : jobs) {
    cluster.expect(leader, fmt::format("RPUSH {} {}", key, job), "1");
    cluster.await_reply(cluster.send(passive, "BRPOP " + key + " 0"));
  }
  cluster.expect(leader, "RPUSH mutex token", "1");
  cluster.await_reply(cluster.send(passive, "BLPOP mutex 0"));
  cluster.kill(passive); // before the token's confirmation
  await_session_end(cluster, other);
  for (auto& [key, job] : jobs)
    cluster.expect(other, "LLEN " + key, "1");
  cluster.expect(other, "LLEN mutex", "0");
}

void gateway_outlives_session(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.expect(leader, "RPUSH mutex held unwritten", "2");
  cluster.await_reply(cluster.send(passive, "BLPOP mutex 0"));
  cluster.set_latency(passive, leader, 10ms);
  cluster.set_latency(passive, other, 10ms);
  auto waiter = cluster.send(passive, "BLPOP mutex 0");
  cluster.wait_until_sent(leader, "p2a");
  cluster.cut(leader, passive);
  cluster.cut(other, passive);
  cluster.wait(1s);
  cluster.end_input(waiter);
  await_session_end(cluster, other);
  cluster.expect(other, "LLEN mutex", "0");
  cluster.repair(leader, passive);
  cluster.repair(other, passive);
  cluster.wait(8s);
  cluster.check(cluster.reply_to(cluster.send(other, "LRANGE mutex 0 -1")) == "unwritten", "only the unwritten element returns");
}

void holder_of_token_vanishes(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.expect(leader, "RPUSH mutex token", "1");
  cluster.reply_to(cluster.send(passive, "BLPOP mutex 0")); // The client resets this connection, and still holds the token.
  cluster.wait(1s);
  cluster.expect(other, "LLEN mutex", "0");
}

constexpr const char* short_times = "[gateway]\nunread-timeout = \"5s\"";

constexpr scenario all[] = {
  {"push-feeds-many-waiters", "one push serves 1,000 waiters in their order, and in at most 20 slots", push_feeds_many_waiters},
  {"waiters-share-keys", "waiters for several keys on several nodes leave no element", waiters_share_keys},
  {"node-dies-during-pops",
   "all unconfirmed jobs of a killed node return in their order",
   node_dies_during_pops,
   {.options = short_times}},
  {"clients-confirm-receipts",
   "only a later command or an orderly close confirms a receipt",
   clients_confirm_receipts,
   {.options = short_times}},
  {"snapshot-hides-pop",
   "a worker gets its job although its replica skips the slot of the pop",
   snapshot_hides_pop,
   {.options = "[replica]\nsnapshot-after = \"4KiB\""}},
  {"receipts-outlive-replica",
   "a gateway that changes its session repeats no job",
   receipts_outlive_replica,
   {.options = short_times, .gateways = 1}},
  {"node-stops-during-jobs", "a clean stop neither loses nor repeats a job", node_stops_during_jobs, {.options = short_times}},
  {"receipts-are-restored",
   "a cluster that is restored from a survivor returns the unconfirmed jobs",
   receipts_are_restored,
   {.options = short_times}},
  {"waiters-leave-after-push", "no blocking pop loses an element to a waiter that has left", waiters_leave_after_push},
  {"only-jobs-return", "by default, the jobs of a killed node return, and the token of a mutex does not", only_jobs_return},
  {"gateway-outlives-session", "a gateway that was cut off returns the elements that it has never written",
   gateway_outlives_session},
  {"holder-of-token-vanishes", "a written element that is no job never returns", holder_of_token_vanishes},
};

} // namespace queue_stories

std::span<const scenario> queue_scenarios() {
  return queue_stories::all;
}

} // namespace synod::simulation
