// Reads while log time lags: they return no expired key, and wait no longer than necessary.
#include "simulation/scenarios/scenarios.hpp"
#include "synod/apps/library/roles/interceptor.hpp"
#include "synod/apps/library/roles/role_of.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

namespace {

using namespace std::chrono_literals;

constexpr scripted_cluster::node three_nodes[] = {0, 1, 2};

void stop_all_for(scripted_cluster& cluster, duration outage) {
  for (auto node : three_nodes)
    cluster.kill(node);
  cluster.wait(outage);
  for (auto node : three_nodes)
    cluster.start(node);
}

void set_clock_ahead(scripted_cluster& cluster, scripted_cluster::node at, std::chrono::microseconds ahead) {
  cluster.host(at).clocks.set_wall_clock(ahead.count(), 0);
}

/// Sends a read to all nodes at once.
void expect_at_all(scripted_cluster& cluster, const std::string& read, const std::string& expected, duration limit) {
  for (auto sent : {cluster.send(0, read), cluster.send(1, read), cluster.send(2, read)})
    cluster.check(cluster.reply_to(sent, limit) == expected, fmt::format("{} returns {}", read, expected));
}

void key_expires_during_outage(scripted_cluster& cluster) {
  cluster.expect(0, "SET lasting v EX 600", "OK");
  for (auto ahead : {0h, 1h}) {
    set_clock_ahead(cluster, 1, ahead);
    cluster.expect(0, "SET s v PX 1000", "OK");
    stop_all_for(cluster, 4s);
    expect_at_all(cluster, "GET s", "(nil)", 1500ms);
    expect_at_all(cluster, "GET lasting", "v", 20ms);
  }
}

void key_expires_without_leader(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.expect(passive, "SET s v PX 1000", "OK");
  cluster.cut_power(leader);
  cluster.wait(800ms);
  cluster.expect(passive, "GET s", "v", 20ms);
  cluster.wait(310ms);
  cluster.expect(passive, "GET s", "(nil)", 3s);
}

// The leader fails four times, and one of the two remaining clocks is wrong.
void lock_outlasts_failovers(scripted_cluster& cluster) {
  cluster.expect(0, "SET lock holder EX 30", "OK", 10ms);
  auto start = cluster.now();
  auto expect_lifetime = [&](scripted_cluster::node at) {
    cluster.expect(at, "SET lock other NX", "(nil)");
    std::chrono::milliseconds left{std::stoll(cluster.reply_to(cluster.send(at, "PTTL lock"), 20ms))};
    auto elapsed = cluster.now() - start;
    cluster.check(std::chrono::abs(elapsed + left - 30s) <= elapsed / 50 + 30ms, "the lock ages at the right rate, within 2 %");
  };
  for (auto error : {3'600'000ms, -3'600'000ms, 300ms, -300ms}) {
    auto [leader, passive, other] = cluster.nodes();
    set_clock_ahead(cluster, passive, error);
    cluster.cut_power(leader);
    cluster.wait(2s);
    expect_lifetime(passive);
    cluster.start(leader);
    cluster.wait(3s);
    expect_lifetime(leader);
    set_clock_ahead(cluster, passive, 0ms);
    cluster.wait(1s);
  }
}

thread_local std::chrono::milliseconds vote_delay{0};

class late_voter : public interceptor<> {
  void on_send(paxos_message message) override {
    auto is_vote = message.what() == paxos_message::p1b || message.what() == paxos_message::p2b;
    if (is_vote && message.from() != message.to() && vote_delay > 0ms)
      after(vote_delay, [this, message] { pass(message); });
    else
      pass(message);
  }
};

role_definition late_voter_role() {
  vote_delay = 0ms;
  return role_of<late_voter>("late-voter", "delays its votes");
}

// If the votes counted as readings of the witnesses' clocks, log time would fall 2.5 s behind, and jump forward in the end.
void lock_outlasts_late_votes(scripted_cluster& cluster) {
  vote_delay = 2500ms;
  for (auto end = cluster.now() + 2min; cluster.now() < end;)
    cluster.reply_to(cluster.send(0, "SET key value"), 30s);
  auto start = cluster.now();
  cluster.expect(0, "SET lock holder NX PX 10000", "OK");
  vote_delay = 0ms;
  cluster.wait(start + 9750ms - cluster.now());
  cluster.expect(0, "SET lock other NX", "(nil)", 40ms);
  cluster.wait(3s);
  cluster.expect(0, "SET lock other NX", "OK");
}

// The empty batch for the first key is in flight when the second key expires, so the read index does not cover that expiry.
void keys_expire_on_slow_disks(scripted_cluster& cluster) {
  cluster.expect(0, "SET first v PX 950", "OK");
  cluster.expect(0, "SET second v PX 1000", "OK");
  for (auto node : three_nodes)
    cluster.host(node).slow_down_disk(400ms);
  cluster.wait(1110ms);
  expect_at_all(cluster, "GET second", "(nil)", 800ms);
  cluster.check(cluster.elections() == 0, "there is no election");
}

// The removal takes 20 batches of 200 ms. A million keys take about as long on fast disks.
void many_keys_expire(scripted_cluster& cluster) {
  std::string commands = "MULTI\r\n";
  for (int i = 0; i < 5000; ++i)
    commands += fmt::format("SET k{} v PX 1000\r\n", i);
  cluster.all_replies_to(cluster.send(0, commands + "EXEC\r\nQUIT"));
  for (auto node : three_nodes)
    cluster.host(node).slow_down_disk(200ms);
  cluster.wait(1110ms);
  for (int i = 0; i < 5; ++i)
    expect_at_all(cluster, "GET k999", "(nil)", 420ms);
  cluster.check(std::stoi(cluster.reply_to(cluster.send(0, "DBSIZE"))) > 1000, "the removal is still in progress");
}

void reads_with_wrong_clock(scripted_cluster& cluster) {
  cluster.expect(0, "SET lasting v EX 600", "OK");
  for (auto ahead : {1h, -1h}) {
    auto wrong = cluster.nodes().passive;
    set_clock_ahead(cluster, wrong, ahead);
    cluster.expect(wrong, "SET s v PX 1000", "OK");
    cluster.kill(wrong);
    cluster.start(wrong);
    expect_at_all(cluster, "GET s", "v", 400ms);
    cluster.wait(1100ms);
    expect_at_all(cluster, "GET s", "(nil)", 20ms);
    expect_at_all(cluster, "GET lasting", "v", 20ms);
  }
}

void reads_with_full_disks(scripted_cluster& cluster) {
  cluster.expect(0, "SET s v PX 3000", "OK");
  for (auto node : three_nodes)
    cluster.host(node).disk().fill(0);
  cluster.wait(4s);
  expect_at_all(cluster, "GET s", "v", 20ms);
  stop_all_for(cluster, 1s);
  expect_at_all(cluster, "GET s", "v", 1500ms);
  for (auto node : three_nodes)
    cluster.host(node).disk().fill(std::nullopt);
  cluster.wait(3s);
  expect_at_all(cluster, "GET s", "(nil)", 20ms);
}

} // namespace

std::span<const scenario> expiry_scenarios() {
  static constexpr scenario table[] = {
    {"key-expires-during-outage", "after a restart of all nodes, the first read finds no key that has expired meanwhile",
     key_expires_during_outage},
    {"key-expires-without-leader",
     "while a lost leader's lease delays the election, reads wait from 100 ms after an expiry",
     key_expires_without_leader,
     {.options = "[leader]\nlease = \"3s\""}},
    {"lock-outlasts-failovers", "a lock ages at most 2 % too fast or too slowly while leaders fail and a clock is wrong",
     lock_outlasts_failovers},
    {"lock-outlasts-late-votes",
     "a lock of 10 s lasts that long, although interceptors have delayed all votes by 2.5 s until it was taken",
     lock_outlasts_late_votes,
     {.full_nodes = 1, .witnesses = 2, .role = late_voter_role}},
    {"keys-expire-on-slow-disks", "a read returns no key 100 ms after its expiry, and waits for at most two syncs",
     keys_expire_on_slow_disks},
    {"keys-expire-under-lease",
     "a read under a lease returns no key 100 ms after its expiry, although the disks are slow",
     keys_expire_on_slow_disks,
     {.options = "[leader]\nlease = \"3s\""}},
    {"many-keys-expire", "reads wait for at most two syncs while the removal of expired keys takes seconds", many_keys_expire},
    {"reads-with-wrong-clock", "a node whose clock is wrong by an hour serves correct reads within 400 ms after its start",
     reads_with_wrong_clock},
    {"reads-with-full-disks", "full disks stop expiry but no read, even after a restart of all nodes", reads_with_full_disks},
  };
  return table;
}

} // namespace synod::simulation
