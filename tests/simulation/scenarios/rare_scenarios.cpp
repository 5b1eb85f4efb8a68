// Scenarios for the marked states that few random runs reach. Unlike those runs, they have the usual limits and large data.
#include "simulation/scenarios/scenarios.hpp"
#include "synod/actors/client/operation_buffer.hpp"
#include "synod/apps/simulation/faults/rewriting.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

namespace rare_stories {

using namespace std::chrono_literals;
using node = scripted_cluster::node;

/// Returns `count` copies of `pattern`, with their numbers in place of `{0}`.
std::string numbered(const char* pattern, int count) {
  std::string all;
  for (int i = 0; i < count; ++i)
    all += fmt::format(fmt::runtime(pattern), i);
  return all;
}

/// Sends lines of commands on one connection. Returns all replies in RESP, followed by that of QUIT.
std::string pipeline(scripted_cluster& cluster, node to, const std::string& lines) {
  return cluster.all_replies_to(cluster.send(to, lines + "\nQUIT"));
}

void write_filler(scripted_cluster& cluster, node to, int count, size_t bytes) {
  for (int i = 0; i < count; ++i) {
    cluster.expect(to, set_command("filler", bytes), "OK");
    cluster.wait(30ms);
  }
}

void restart(scripted_cluster& cluster, node restarted) {
  cluster.kill(restarted);
  cluster.start(restarted);
}

// -- snapshots ------------------------------------------------------------------

// The invariant "snapshot" compares each file with the state at its start.
void collections_change_during_snapshot(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.expect(leader, "RPUSH list" + numbered(" element-{0}", 4000), "4000");
  cluster.expect(leader, "HSET hash" + numbered(" field-{0} {0}", 3000), "3000");
  cluster.expect(leader, "ZADD ranked" + numbered(" {0} m{0}", 3000), "3000");
  cluster.expect(leader, "SETRANGE text 300000 x", "300001");
  cluster.host(passive).slow_down_disk(20ms);
  // The first change copies a shared root, so each kind of change gets a snapshot of its own.
  for (auto* changes :
       {"LPOP list\nHDEL hash field-7\nZREM ranked m7\nAPPEND text y", "LPUSH list x\nHSET hash field-7 7\nZADD ranked 7 m7",
        "LSET list 2000 ELEMENT-2000\nHSET hash field-9 8\nSETRANGE text 0 z\nPEXPIRE ranked 900000",
        "LTRIM list 1900 2100\nZREMRANGEBYRANK ranked 10 2990\nRENAME hash text", "FLUSHALL\nRPUSH list last"}) {
    cluster.wait(500ms);
    cluster.request_comparison(leader);
    cluster.wait(5ms);
    cluster.check(!pipeline(cluster, leader, changes).contains("-ERR"), "all changes succeed");
  }
  cluster.wait(500ms);
  restart(cluster, passive);
  cluster.expect(passive, "LRANGE list 0 -1", "last");
}

// With this many keys, some are in the shards on both sides of the snapshot's position.
void keys_change_during_snapshot(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  auto writes = numbered("EVAL \"for i = 1, 4000 do redis.call('incr', 'key-{0}-' .. i) end\" 0\n", 10);
  pipeline(cluster, leader, writes);
  cluster.host(passive).slow_down_disk(100ms);
  cluster.host(other).slow_down_disk(70ms);
  cluster.request_comparison(leader);
  cluster.wait(330ms);
  pipeline(cluster, leader, writes);
  cluster.wait(2s);
  cluster.expect(passive, "GET key-9-4000", "2");
}

// The work of the first batch makes a snapshot due. The replica is within the next batch when the previous snapshot completes.
void snapshot_is_due_within_batch(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.slow_down({"INCR", 1ms, machine_work::work_per_turn});
  cluster.check(pipeline(cluster, leader, numbered("INCR n\n", 200)).ends_with(":200\r\n+OK\r\n"), "all commands are answered");
  cluster.wait(100ms);
  restart(cluster, passive);
  cluster.expect(passive, "GET n", "200");
}

void latest_snapshot_is_damaged(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.expect(leader, "SET key value", "OK");
  write_filler(cluster, leader, 4, 8000);
  for (auto stopped : {leader, passive, other})
    cluster.kill(stopped);
  for (auto damaged : {leader, passive, other}) {
    auto files = cluster.host(damaged).disk().copy();
    auto latest = std::find_if(files.rbegin(), files.rend(), [](auto& file) { return file.first.ends_with(".snapshot"); });
    cluster.check(latest != files.rend(), "each node has a snapshot");
    latest->second[latest->second.size() / 2] ^= std::byte{1};
    cluster.host(damaged).disk().put_back(files);
    cluster.start(damaged);
  }
  for (auto restarted : {leader, passive, other})
    cluster.expect(restarted, "GET key", "value");
}

/// Lets a passive node fetch a snapshot. While it reads the file, the decisions of the same slots arrive after all.
void decisions_arrive_during_fetch(scripted_cluster& cluster, duration time_per_command) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.cut(leader, passive, true);
  cluster.cut(other, passive, true);
  pipeline(cluster, leader, numbered("INCR n\n", 8));
  write_filler(cluster, leader, 4, 8000);
  cluster.host(passive).slow_down_disk(40ms);
  cluster.repair(other, passive);
  auto read = cluster.send(passive, "GET n");
  cluster.wait_until_sent(other, "snapshot chunk");
  cluster.wait(60ms);
  cluster.slow_down({"INCR", time_per_command, machine_work::work_per_turn});
  cluster.repair(leader, passive);
  cluster.check(cluster.reply_to(read) == "8", "the passive node has each command once");
  cluster.wait(200ms);
  cluster.expect(passive, "INCR n", "9");
}

void snapshot_overtakes_batch(scripted_cluster& cluster) {
  decisions_arrive_during_fetch(cluster, 20ms);
}

void decisions_overtake_snapshot(scripted_cluster& cluster) {
  decisions_arrive_during_fetch(cluster, 0ms);
}

// -- the log --------------------------------------------------------------------

// Not every power cut tears the write, so the story repeats it. The invariant "storage" checks each repair.
void first_write_is_torn(scripted_cluster& cluster) {
  constexpr node a = 0, witness = 2; // A gateway would open a session, whose small record cannot be torn.
  auto& victim = cluster.host(witness);
  victim.disk().behaviour().torn = true;
  for (int cuts = 0; victim.cuts() < 2; ++cuts) {
    cluster.check(cuts < 1000, "some power cuts tear a write");
    if (victim.cuts() == 0)
      cluster.terminate(witness);
    else
      cluster.kill(witness);
    cluster.start(witness);
    victim.disk_jobs.on_next_write = [&victim] { victim.stop(simulated_host::stop_mode::power); };
    for (int writes = 0; victim.alive(); ++writes) {
      cluster.check(writes < 100, "the witness gets a p2a");
      write_filler(cluster, a, 1, 9000);
    }
    cluster.start(witness);
  }
}

void values_exceed_segments(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  write_filler(cluster, leader, 6, 100'000);
  write_filler(cluster, leader, 10, 30'000);
  restart(cluster, passive);
  cluster.expect(passive, "STRLEN filler", "30000");
}

// With a slow link, the p2a messages are in flight before the leader learns that the disk is full.
void pvalues_meet_full_disk(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.kill(other);
  cluster.set_latency(leader, passive, 150ms);
  cluster.host(passive).disk().fill(0);
  std::vector<scripted_cluster::request> writes;
  for (int i = 0; i < 12; ++i, cluster.wait(10ms))
    writes.push_back(cluster.send(leader, set_command("key" + std::to_string(i), 30'000)));
  cluster.wait(500ms);
  cluster.check(cluster.received(writes.back()).empty(), "no write is acknowledged without space on a majority");
  cluster.host(passive).disk().fill(std::nullopt);
  for (auto write : writes)
    cluster.check(cluster.reply_to(write) == "OK", "the writes in flight succeed");
}

// -- commands and replies ---------------------------------------------------------

void command_throws(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.expect(passive, "ORDER many", command_failed_error);
  cluster.expect(other, "ORDER 7", "7");
  cluster.request_comparison(leader);
  cluster.wait(100ms);
  restart(cluster, passive);
  cluster.expect(passive, "ORDER 1", "8");
}

void full_store_refuses_transaction(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.expect(leader, "CONFIG SET maxmemory 1mb", "OK");
  cluster.expect(leader, "SETRANGE large 1048575 x", "1048576");
  auto replies = pipeline(cluster, passive, "MULTI\nDEL started\nSET moved yes\nEXEC");
  cluster.check(replies.find("-EXECABORT") != replies.npos, "the transaction is refused");
  cluster.expect(other, "MGET started moved", "yes, (nil)");
}

void reply_is_too_large(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.expect(leader, "SETRANGE large 1048575 x", "1048576");
  auto replies = pipeline(cluster, passive, "INCR n\nMGET" + numbered(" large", 61) + "\nINCR n");
  cluster.check(replies.starts_with(":1\r\n-ERR") && replies.ends_with("\r\n:2\r\n+OK\r\n"), "only the large reply is an error");
}

void replies_exceed_flow_control(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.expect(leader, "SETRANGE large 1048575 x", "1048576");
  auto replies = pipeline(cluster, passive, "GETEX large\nGETEX large\nINCR n");
  cluster.check(replies.find("-ERR the command was performed") != replies.npos, "an error replaces the later replies");
  cluster.expect(passive, "INCR n", "2");
}

void unread_replies_exceed_limit(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.expect(leader, "SETRANGE large 8000000 x", "8000001");
  cluster.send_without_reading(leader, numbered("GET large\n", 8));
  cluster.send_without_reading(leader, "GET large");
  cluster.wait(100ms);
  cluster.check(pipeline(cluster, leader, "INFO clients").contains("connected_clients:2\r"),
                "one of the two clients is disconnected");
}

// The reads that arrive during a pause share a turn of the gateway.
void reads_of_clients_share_query(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  cluster.expect(leader, "MSET" + numbered(" key{0} {0}", 4), "OK");
  cluster.slow_down({"GET", 1ms, machine_work::work_per_turn});
  std::vector<scripted_cluster::request> clients(4);
  for (auto& client : clients)
    client = cluster.send(passive, "PING");
  cluster.wait(10ms);
  cluster.freeze(passive);
  for (int i = 0; i < 4; ++i)
    cluster.send_next(clients[i], fmt::format("GET key{0}\nGET started\nQUIT", i));
  cluster.wait(10ms);
  cluster.host(passive).pause(false);
  for (int i = 0; i < 4; ++i)
    cluster.check(cluster.all_replies_to(clients[i]) == fmt::format("$1\r\n{}\r\n$3\r\nyes\r\n+OK\r\n", i),
                  "each client gets its replies");
}

// -- sessions, as clients of the library use them -----------------------------------

message<schema::Request> opening(uint64_t number, uint64_t replaced_session = 0) {
  builder<schema::Request> request;
  request->initOpen().setNumber(number);
  request->getOpen().setKeepResults(true);
  request->getOpen().setReplaces(replaced_session);
  return request.finish();
}

message<schema::Request> increments(uint64_t session, int count) {
  operation_buffer commands;
  for (int i = 0; i < count; ++i)
    commands.add([](operation_writer& to) { to.command({"INCR", "n"}); });
  return commands.take_request(session, 1);
}

/// Sends a request to the node's replica, and waits for `time`. Returns the opened session, or the replies to the commands.
std::vector<uint64_t> ask_replica(scripted_cluster& cluster, node at, const message<schema::Request>& request, duration time) {
  auto numbers = std::make_shared<std::vector<uint64_t>>(); // Replies may arrive after this call.
  cluster.host(at).ask(caf::make_message(request), [numbers](const caf::message& content) {
    if (auto* opened = part<message<schema::Opened>>(content))
      numbers->push_back((*opened)->getSession());
    if (auto* replies = part<message<schema::CommandReplies>>(content))
      for (unsigned i = 0; i < (*replies)->getReplyCount(); ++i)
        numbers->push_back(static_cast<uint64_t>((*replies)->getReplies()[i].getInteger()));
  });
  cluster.wait(time);
  return *numbers;
}

uint64_t open_session(scripted_cluster& cluster, node at) {
  auto opened = ask_replica(cluster, at, opening(1), 30ms);
  cluster.check(opened.size() == 1, "the session is opened");
  return opened.front();
}

void request_is_repeated_within_batch(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  auto request = increments(open_session(cluster, passive), 8);
  cluster.slow_down({"INCR", 10ms, machine_work::work_per_turn});
  ask_replica(cluster, passive, request, 25ms);
  cluster.check(ask_replica(cluster, other, request, 1s) == std::vector<uint64_t>{1, 2, 3, 4, 5, 6, 7, 8},
                "the second replica sends each reply once");
}

void restore_skips_replaced_session(scripted_cluster& cluster) {
  auto leader = cluster.nodes().leader;
  auto session = open_session(cluster, leader);
  cluster.set_latency(20ms); // The command is proposed before the replacement is decided.
  ask_replica(cluster, leader, opening(2, session), 5ms);
  ask_replica(cluster, leader, increments(session, 1), 1s);
  cluster.expect(leader, "GET n", "(nil)");
  cluster.expect(cluster.start(cluster.restore({cluster.host(leader).disk().copy()}, true)), "GET n", "(nil)");
}

// -- subscribers and waiters ------------------------------------------------------

// Each page of messages needs a round trip between the gateway and its replica.
void unsubscribe_follows_messages(scripted_cluster& cluster) {
  constexpr node a = 0, gateway = 3;
  auto subscriber = cluster.send(gateway, "SUBSCRIBE news");
  cluster.wait(100ms);
  cluster.expect(a, R"(EVAL "for i = 1, 12 do redis.call('publish', 'news', ('x'):rep(2e5) .. i) end" 0)", "(nil)");
  cluster.send_next(subscriber, "UNSUBSCRIBE\nQUIT");
  auto late = cluster.send(gateway, "SUBSCRIBE news");
  cluster.check(cluster.all_replies_to(subscriber).contains("x12\r\n*3\r\n$11\r\nunsubscribe"),
                "the last message precedes the confirmation");
  cluster.wait(100ms);
  cluster.check(cluster.received(late).ends_with("news\r\n:1\r\n"), "a later subscriber gets none of the messages");
}

void delivery_takes_several_turns(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  std::vector<scripted_cluster::request> subscribers(30);
  for (size_t i = 0; i < subscribers.size(); ++i)
    subscribers[i] = cluster.send(passive, i < 25 ? "SUBSCRIBE news" : "PSUBSCRIBE n*");
  cluster.wait(100ms);
  cluster.expect(leader, R"x(EVAL "return redis.call('publish', 'news', ('x'):rep(2e5))" 0)x", "30");
  cluster.expect(leader, "PUBLISH news last", "30");
  cluster.wait(100ms);
  for (auto subscriber : subscribers) {
    auto& received = cluster.received(subscriber);
    cluster.check(received.size() / 200'000 == 1 && received.ends_with("last\r\n"), "each subscriber gets both messages once");
  }
}

void waiter_meets_full_disks(scripted_cluster& cluster) {
  constexpr node a = 0, b = 1, gateway = 3;
  auto waiter = cluster.send(gateway, "BLPOP queue 0");
  cluster.wait(100ms);
  cluster.freeze(gateway);
  cluster.expect(a, "RPUSH queue job", "1");
  for (auto full : {a, b})
    cluster.host(full).disk().fill(0);
  cluster.wait(1500ms);
  cluster.expect(a, "SET key value", "DISKFULL");
  cluster.host(gateway).pause(false);
  cluster.wait(1s);
  for (auto full : {a, b})
    cluster.host(full).disk().fill(std::nullopt);
  cluster.check(cluster.reply_to(waiter) == "queue, job", "the waiter gets the element, and no error");
}

// -- operating ------------------------------------------------------------------

void leader_is_moved(scripted_cluster& cluster) {
  auto [leader, passive, other] = cluster.nodes();
  auto command = cluster.start_ctl("move-leader", other);
  for (int i = 1; i <= 20; ++i)
    cluster.expect(passive, "INCR n", std::to_string(i), 30ms);
  cluster.check(cluster.nodes().leader == other && cluster.elections() == 1, "one election makes the chosen node the leader");
}

constexpr scenario_cluster with_snapshots{.options = "[replica]\nsnapshot-after = \"4KiB\""};

constexpr scenario all[] = {
  {"collections-change-during-snapshot", "a snapshot of large collections contains no later change",
   collections_change_during_snapshot},
  {"keys-change-during-snapshot", "a snapshot of 40,000 keys contains no later change", keys_change_during_snapshot},
  {"snapshot-is-due-within-batch", "a snapshot waits for the end of a batch that takes several turns",
   snapshot_is_due_within_batch, with_snapshots},
  {"latest-snapshot-is-damaged", "if each node's latest snapshot is damaged, the older ones and the logs have all data",
   latest_snapshot_is_damaged, with_snapshots},
  {"snapshot-overtakes-batch", "a fetched snapshot replaces a state that is within a batch", snapshot_overtakes_batch,
   with_snapshots},
  {"decisions-overtake-snapshot", "a replica discards a fetched snapshot that it has passed", decisions_overtake_snapshot,
   with_snapshots},
  {"first-write-is-torn",
   "a start removes all remains of a torn write, also if it followed a clean stop",
   first_write_is_torn,
   {.full_nodes = 2, .witnesses = 1}},
  {"values-exceed-segments", "values that are larger than a segment of the log are stored and truncated", values_exceed_segments,
   with_snapshots},
  {"pvalues-meet-full-disk", "writes that are in flight to a full disk wait, and succeed when it has space",
   pvalues_meet_full_disk},
  {"command-throws",
   "a command that throws fails equally on all replicas",
   command_throws,
   {.release = orders_release{.is_later = true}}},
  {"full-store-refuses-transaction", "a full store performs no part of a transaction that adds data",
   full_store_refuses_transaction},
  {"reply-is-too-large", "an error replaces a reply above 60 MiB, and no other reply of the pipeline", reply_is_too_large},
  {"replies-exceed-flow-control",
   "a command whose reply exceeds flow control is performed once, and its error says so",
   replies_exceed_flow_control,
   {.options = "[replica]\npeer-limit = \"64KiB\""}},
  {"unread-replies-exceed-limit",
   "above unread-limit, only one client is disconnected",
   unread_replies_exceed_limit,
   {.options = "[gateway]\nunread-limit = \"64MiB\""}},
  {"request-is-repeated-within-batch", "a request that is repeated while it is performed gets all its replies",
   request_is_repeated_within_batch},
  {"reads-of-clients-share-query", "clients whose slow reads share a query get their own replies in order",
   reads_of_clients_share_query},
  {"restore-skips-replaced-session", "a restore skips a command that was decided after its session was replaced",
   restore_skips_replaced_session},
  {"unsubscribe-follows-messages",
   "a subscriber gets all messages that were acknowledged before its UNSUBSCRIBE",
   unsubscribe_follows_messages,
   {.gateways = 1}},
  {"delivery-takes-several-turns", "a large message reaches each of 30 subscribers once, and so does the next one",
   delivery_takes_several_turns},
  {"waiter-meets-full-disks",
   "a waiter whose pop is refused keeps waiting, and gets the element later",
   waiter_meets_full_disks,
   {.gateways = 1}},
  {"leader-is-moved", "move-leader causes one election, and no write waits for more than 30 ms", leader_is_moved},
};

} // namespace rare_stories

std::span<const scenario> rare_scenarios() {
  return rare_stories::all;
}

} // namespace synod::simulation
