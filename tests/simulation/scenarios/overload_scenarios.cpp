// Scenarios about a user's state machine with slow or failing functions, and about the library's clients.
#include "simulation/scenarios/scenarios.hpp"
#include "simulation/scenarios/typed_caller.hpp"
#include "synod/messages/reserved_commands.hpp"

namespace synod::simulation {

namespace overload_stories {

using namespace std::chrono_literals;
using node = scripted_cluster::node;

struct set_key {
  std::string key, value;
};
struct add {};
struct add_in_steps {
  int steps;
};
struct grow {
  uint32_t bytes;
};
struct total {};
struct scan {};
struct scan_in_steps {
  int steps;
};
struct explode {
  int kind;
};

/// The running story, which the state machines cannot reach in another way. Paused commands use further threads.
scripted_cluster* story = nullptr;
std::multiset<const strand*> scans; // by process

struct service {
  int64_t sum = 0;
  std::string filler;

  void apply(const set_key&) {}
  int64_t apply(const grow& command) { return std::ssize(filler.append(command.bytes, 'x')); }
  int64_t apply(const add&) { return ++sum; }
  int64_t apply(const add_in_steps& command, step& at) {
    for (int i = 0; i < command.steps && is_in_replica(); ++i) {
      story->context.time.occupy_current(10ms);
      at.pause();
    }
    return ++sum;
  }
  int64_t query(const total&) const { return sum; }
  int64_t query(const scan&) const {
    scans.insert(story->context.time.current());
    return sum;
  }
  int64_t query(const scan_in_steps& command) const {
    scans.insert(story->context.time.current());
    for (int i = 0; i < command.steps; ++i) {
      story->context.time.occupy_current(10ms);
      step::pause();
    }
    return sum;
  }
  int64_t query(const explode& command) const {
    if (command.kind == 0)
      throw std::bad_alloc{};
    if (command.kind == 1)
      throw std::system_error{std::make_error_code(std::errc::io_error)};
    if (command.kind == 2)
      throw std::length_error{"too long"};
    throw command.kind;
  }

  /// The checks have a state machine too, which must take no time.
  static bool is_in_replica() {
    for (node at = 0; at < 3; ++at)
      if (auto& host = story->host(at); host.alive() && host.roles().front().on == story->context.time.current())
        return host.inspect().find<replica>()->performed().is_in_batch();
    return false;
  }
};

machine<service> described() {
  return machine<service>("service")
    .command<set_key>("set")
    .command<add>("add")
    .command<add_in_steps>("steps")
    .command<grow>("grow")
    .command<total>("total")
    .command<scan>("scan")
    .command<scan_in_steps>("scan-in-steps")
    .command<explode>("explode");
}

struct caller : typed_caller<service> {
  caller(scripted_cluster& cluster, node first, client_options options = {})
    : typed_caller{cluster, described(), first, options} {
    story = &cluster;
    scans.clear();
  }
};

void expect_scans(scripted_cluster& cluster, size_t limit) {
  cluster.wait(2s);
  cluster.check(scans.size() <= limit, fmt::format("at most {} queries run, found {}", limit, scans.size()));
}

void slow_queries(scripted_cluster& cluster) {
  auto leader = cluster.nodes().leader;
  cluster.slow_down({"scan", 10ms, 0});
  caller reader{cluster, leader}, other{cluster, leader};
  auto reads = reader.call(scan{}, 300);
  for (int i = 1; i <= 4; ++i) {
    other.expect(other.call(add{}), std::to_string(i), 200ms);
    other.expect(other.call(total{}), std::to_string(i), 200ms);
  }
  reader.expect(reads, "4", 3200ms);
  expect_scans(cluster, 300);
  cluster.check(cluster.elections() == 0, "there is no election");
}

void slow_queries_of_many(scripted_cluster& cluster) {
  auto passive = cluster.nodes().passive;
  cluster.slow_down({"scan", 50ms, 0});
  std::deque<caller> readers;
  caller::results reads;
  for (int i = 0; i < 40; ++i)
    std::ranges::copy(readers.emplace_back(cluster, passive).call(scan{}, 2), std::back_inserter(reads));
  cluster.on_message = [&](node from, const caf::message& content) {
    if (content.match_elements<message<schema::QueryReplies>>() && from != passive)
      if (auto replies = content.get_as<message<schema::QueryReplies>>(0)->getReplies();
          replies.size() > 0 && replies[0].isInteger())
        cluster.context.checks->fail("scenario", "a client has left a busy replica");
  };
  readers.front().expect(reads, "0", 4400ms);
  expect_scans(cluster, 80);
}

void very_slow_query(scripted_cluster& cluster) {
  for (auto length : {1s, 3s, 30s}) {
    cluster.slow_down({"scan", length, 0});
    auto first = cluster.nodes().passive;
    caller reader{cluster, first};
    // A simulated node sends its messages at the start of a step, so the network must delay the answer.
    cluster.on_message = [&cluster, length](node from, const caf::message&) {
      if (from < 3 && cluster.host(from).roles().front().on->free_at >= cluster.now() + length) {
        auto usual = std::exchange(cluster.context.net->between(from, 3).latency, length);
        if (usual != length)
          cluster.context.time.after(1us, [&cluster, from, usual] { cluster.context.net->between(from, 3).latency = usual; });
      }
    };
    auto read = reader.call(scan{}, 1, no_timeout);
    cluster.wait(length);
    cluster.check(!read.back().is_ready(), "the query takes its time");
    reader.expect(read, "0", 100ms);
    cluster.wait(5s);
    for (auto* process : scans)
      cluster.check(scans.count(process) == 1, "no replica repeats the query");
  }
}

void impatient_callers(scripted_cluster& cluster) {
  cluster.slow_down({"scan", 10ms, 0});
  caller reader{cluster, cluster.nodes().leader, {.max_calls = 300}};
  for (int i = 0; i < 5; ++i)
    reader.expect(reader.call(scan{}, 300, 200ms), "outcome_unknown", 205ms);
  reader.call(scan{}, 299, 100ms);
  reader.expect(reader.call(total{}), "0", 200ms);
  expect_scans(cluster, 120);
}

void busy_replica_freezes(scripted_cluster& cluster) {
  auto passive = cluster.nodes().passive;
  cluster.slow_down({"scan", 10ms, 0});
  caller reader{cluster, passive};
  auto reads = reader.call(scan{}, 200);
  cluster.wait_until("most queries have run", 3s, [] { return scans.size() == 190; });
  cluster.freeze(passive);
  reader.expect(reads, "0", 1300ms);
  expect_scans(cluster, 201);
  caller impatient{cluster, passive};
  for (int i = 0; i < 3; ++i)
    impatient.expect(impatient.call(total{}, 1, 300ms), "outcome_unknown", 305ms);
  impatient.expect(impatient.call(total{}, 1, 300ms), "0", 300ms);
}

void slow_commands(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.slow_down({"add", 10ms, 0});
  caller writer{cluster, leader};
  cluster.kill(other);
  auto writes = writer.call(add{}, 300);
  cluster.wait(2800ms);
  cluster.check(cluster.readiness(passive) == "ok", "the node stays ready");
  writer.expect(writes, "300", 400ms);
  cluster.start(other);
  cluster.wait(1s);
  cluster.kill(passive);
  writer.expect(writer.call(add{}), "301", 500ms); // Needs the vote of the node that catches up.
  cluster.check(cluster.elections() == 0, "there is no election");
}

void impatient_writer(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.slow_down({"add", 50ms, 0});
  caller writer{cluster, passive}, bystander{cluster, leader};
  bystander.expect(bystander.call(grow{0}), "0", 100ms);
  auto writes = writer.call(add{}, 1000, 2s);
  for (int i = 0; i < 3; ++i) {
    cluster.wait(100ms);
    bystander.expect(bystander.call(grow{0}), "0", 500ms);
  }
  writer.expect(writes, "not_performed", 2s);
  writer.expect(writer.call(grow{0}), "0", 300ms);
}

void long_command(scripted_cluster& cluster) {
  caller writer{cluster, cluster.nodes().passive};
  writer.expect(writer.call(add_in_steps{3000}, 1, no_timeout), "1", 31300ms);
  writer.expect(writer.call(add{}), "2", 200ms);
  cluster.check(cluster.elections() == 0, "there is no election");
}

/// Another replica would answer earlier, but does not keep large results.
void write_during_snapshot(scripted_cluster& cluster) {
  auto passive = cluster.nodes().passive;
  caller writer{cluster, passive};
  writer.expect(writer.call(grow{8'000'000}), "8000000", 100ms);
  cluster.host(passive).disk_jobs.delay = 300ms;
  cluster.request_comparison(passive);
  cluster.wait(500ms);
  auto write = writer.call(add{});
  cluster.wait(2500ms);
  cluster.check(!write.back().is_ready(), "the client waits for its own replica");
  writer.expect(write, "1", 8s);
}

void query_pauses(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  caller reader{cluster, leader};
  auto slow = reader.call(scan_in_steps{600});
  cluster.wait(100ms);
  for (int count = 1; count <= 20; ++count, cluster.wait(200ms))
    cluster.expect(passive, "add", std::to_string(count), 200ms);
  reader.expect(slow, "0", 3s);
  reader.expect(reader.call(total{}), "20", 100ms);
  cluster.check(scans.size() == 1 && cluster.elections() == 0, "the query runs once, and causes no election");
}

/// Each node in turn is the only idle one. Its writes fill more than the window of the other two.
void two_replicas_query(scripted_cluster& cluster) {
  auto count = 0;
  for (node idle : {0u, 1u, 2u, 0u}) {
    caller first{cluster, (idle + 1) % 3}, second{cluster, (idle + 2) % 3};
    auto before = std::to_string(count);
    auto one = first.call(scan_in_steps{500}), other = second.call(scan_in_steps{500});
    cluster.wait(100ms);
    for (int i = 0; i < 40; ++i)
      cluster.expect(idle, "add", std::to_string(++count), 1s);
    first.expect(one, before, 6s);
    second.expect(other, before, 1s);
    cluster.wait(2s);
  }
}

// The disk needs 16 s for the state. If a write could overtake the snapshot, the rest of the state would be in memory twice.
void long_snapshot(scripted_cluster& cluster) {
  constexpr uint64_t state_bytes = 40'000'000, max_buffered_bytes = 5u << 20;
  auto [slow, passive, other] = cluster.nodes();
  cluster.expect(slow, fmt::format("grow {}", state_bytes), std::to_string(state_bytes));
  cluster.host(slow).disk_jobs.delay = 100ms;
  auto& role = *cluster.host(slow).inspect().find<replica>();
  cluster.request_comparison(slow);
  cluster.wait(500ms);
  cluster.expect(passive, "add", "1", write_hold::max_time + 1s);
  auto performed = cluster.host(passive).inspect().slot_out();
  cluster.check(role.slot_out() < performed, "the other replicas perform the write first");
  cluster.wait_until("the slow replica performs it", 10s, [&] { return role.slot_out() >= performed; });
  cluster.check(role.parts().snapshots.bytes_in_progress() >= state_bytes - max_buffered_bytes, "the state is not copied");
}

void throwing_queries(scripted_cluster& cluster) {
  caller reader{cluster, cluster.nodes().leader};
  for (int kind = 0; kind < 4; ++kind) {
    reader.expect(reader.call(explode{kind}), "command_error", 20ms);
    reader.call_words({"explode", std::to_string(kind)}); // in a slot
  }
  reader.expect(reader.call(add{}), "1", 100ms);
}

void calls_without_majority(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  caller holder{cluster, leader, {.max_in_flight = 1}};
  holder.call_words({std::string{reserved::acquire}, "job", "0", "0", "7", "2000"});
  auto end = cluster.now() + 1800ms;
  auto held = std::make_shared<tenure>("job", 7, end, [&] { return cluster.now(); });
  holder.expect(holder.call(add{}, 1, *held), "1", 100ms);
  cluster.kill(passive);
  cluster.kill(other);
  auto sent = holder.call(add{}, 1, *held);
  auto patient = holder.call(add{});
  auto unsent = holder.call(add{}, 1, *held);
  holder.expect(holder.call(add{}, 5, 1s), "not_performed", 1005ms);
  auto read = holder.call(total{}, 1, *held);
  holder.expect(sent, "outcome_unknown", end - cluster.now() + 55ms);
  for (auto& calls : {unsent, read, holder.call(add{}, 1, *held)})
    holder.expect(calls, "stale_token", 1ms);
  cluster.start(passive);
  holder.expect(patient, "3", 15s);
  holder.expect(holder.call(add{}), "4", 1s);
}

constexpr scenario_cluster with_service{.gateways = 1, .machine = []() -> state_machine_definition { return described(); }};

constexpr const char* small_window = "[replica]\nwindow = 16";

constexpr scenario all_overload_scenarios[] = {
  {"slow-queries", "300 queries of 10 ms run once each, while another client writes and reads", slow_queries, with_service},
  {"slow-queries-of-many", "40 clients stay with a busy replica, although each waits 2 s for its turn", slow_queries_of_many,
   with_service},
  {"very-slow-query", "a query that blocks its node for 1, 3 or 30 s returns its first answer, and no replica repeats it",
   very_slow_query, with_service},
  {"impatient-callers", "a replica drops the queries of callers that time out and retry", impatient_callers, with_service},
  {"busy-replica-freezes", "a client leaves a frozen replica after 1 s, and repeats only its unanswered queries",
   busy_replica_freezes, with_service},
  {"slow-commands", "300 commands of 10 ms cause no election, and a node votes while it catches up", slow_commands, with_service},
  {"impatient-writer", "1,000 commands of 50 ms delay other clients by at most 500 ms, and end with their timeout",
   impatient_writer, with_service},
  {"long-command", "a command of 30 s that pauses causes no election", long_command, with_service},
  {"write-during-snapshot", "a client stays with a replica whose writes wait for its snapshot", write_during_snapshot,
   with_service},
  {"query-pauses", "a query of 6 s that pauses on the leader's node delays no write of another node", query_pauses, with_service},
  {"long-snapshot", "a snapshot for a slow disk stays out of memory, and other replicas perform writes after 10 s", long_snapshot,
   with_service},
  {"two-replicas-query",
   "long queries on two of three replicas delay the writes of the third by less than 1 s",
   two_replicas_query,
   {.options = small_window, .gateways = 1, .machine = with_service.machine}},
  {"two-replicas-query-without-leaders",
   "the same holds if the leaders run on other nodes",
   two_replicas_query,
   {.witnesses = 2, .options = small_window, .full_nodes_lead = false, .machine = with_service.machine}},
  {"two-replicas-query-with-one-leader",
   "the same holds if only one of the three nodes has a leader",
   two_replicas_query,
   {.options = small_window, .gateways = 1, .machine = with_service.machine, .nodes_without_leader = 2}},
  {"throwing-queries", "no exception of a query stops a node", throwing_queries, with_service},
  {"calls-without-majority", "calls end with their tenure or timeout, and unsent ones are never performed",
   calls_without_majority, with_service},
};

} // namespace overload_stories

std::span<const scenario> overload_scenarios() {
  return overload_stories::all_overload_scenarios;
}

} // namespace synod::simulation
