#include "apps/store/gateway/gateway_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::gateway_test {

using namespace synod::test;
using fixture = gateway_fixture;

TEST_CASE_FIXTURE(fixture, "a command goes to the replica in the session, and its reply to the client") {
  reach(local_replica, 1);
  open(local_replica, 77);
  clients->connect(5);
  receive(5, "SET a 1\r\nSET b 2\r\n");
  auto [request] = local_replica->take<message<schema::Request>>();
  CHECK(request->getCommands().getSession() == 77);
  CHECK(request->getCommands().getFirstCid() == 1);
  CHECK(request->getCommands().getOperations().getCount() == 2);
  respond(local_replica, 77, 1, "first");
  respond(local_replica, 77, 2, "second");
  CHECK(clients->take(5) == "+first\r\n+second\r\n");
  CHECK_FALSE(environment_->reported("command")); // The normal path has no events.
  respond(local_replica, 76, 1, "late");
  CHECK(environment_->reported("ignored responses: they belong to an earlier session; session=76"));
}

TEST_CASE_FIXTURE(fixture, "events about refused commands contain no input of the client") {
  clients->connect(5);
  receive(5, "secret secret\r\nCLIENT secret\r\nGET secret secret\r\nAUTH secret secret\r\n");
  CHECK(environment_->reported("gateway refused command: unknown command; client=5"));
  CHECK(environment_->reported("gateway refused command: wrong number of arguments; client=5"));
  CHECK_FALSE(environment_->reported("secret"));
}

TEST_CASE_FIXTURE(fixture, "a read goes to the replica as a query") {
  reach(local_replica, 1);
  open(local_replica, 77);
  clients->connect(5);
  receive(5, "GET a\r\n");
  auto [query] = local_replica->take<message<schema::Query>>();
  builder<schema::QueryReplies> replies;
  replies->setNumber(query->getNumber());
  replies->setReplyCount(1);
  replies->initReplies(1)[0].setInteger(3);
  local_replica.send(subject, replies.finish());
  in.run();
  clients->turn_end();
  CHECK(clients->take(5) == ":3\r\n");
}

TEST_CASE_FIXTURE(fixture, "the gateway switches to another replica when its replica is lost") {
  reach(remote_replica, 0);
  CHECK(remote_replica->has<message<schema::Request>>());
  open(remote_replica, 70);
  reach(local_replica, 1); // The session stays where it is.
  CHECK_FALSE(local_replica->has<message<schema::Request>>());
  clients->connect(5);
  receive(5, "SET a 1\r\n");
  caf::anon_send(subject, peer{0, "replica", nullptr});
  in.run();
  clients->turn_end();
  CHECK(clients->take(5).substr(0, 8) == "-UNKNOWN");
  CHECK(environment_->logged().contains("the connection to the replica was lost"));
  open(local_replica, 77);
  receive(5, "SET a 1\r\n");
  CHECK(local_replica->has<message<schema::Request>>());
}

TEST_CASE_FIXTURE(fixture,
                  "the gateway leaves a slow replica when its writes have replies or have timed out, and closes nothing") {
  auto report_slow = [&] { report_health([](auto health) { health.initSlowReplicas(1).set(0, 1); }); };
  reach(local_replica, 1);
  reach(remote_replica, 2);
  open(local_replica, 77);
  clients->connect(5);
  receive(5, "SET a 1\r\nSET a 2\r\n");
  report_health();
  respond(local_replica, 77, 1, "OK");
  in.pass(std::chrono::seconds{4});
  report_slow();
  CHECK_FALSE(remote_replica->has<message<schema::Request>>());
  in.pass(std::chrono::seconds{1}); // request-timeout
  report_slow();
  open(remote_replica, 70);
  CHECK(clients->closed.empty());
}

TEST_CASE_FIXTURE(fixture, "the gateway leaves a lagging replica and sends the waiting commands to the next one") {
  auto report_lag = [&](probe& replica) {
    auto [request] = replica->take<message<schema::Request>>();
    builder<schema::Opened> opened;
    opened->setNumber(request->getOpen().getNumber());
    opened->setLagging();
    replica.send(subject, opened.finish());
    in.run();
  };
  reach(local_replica, 1);
  clients->connect(5);
  clients->connect(6);
  receive(5, "GET a\r\n");
  receive(6, "SET a 1\r\n");
  report_lag(local_replica);
  CHECK(environment_->reported("ignored lag report: no other replica is connected"));
  reach(remote_replica, 2);
  CHECK_FALSE(remote_replica->has<message<schema::Request>>());
  in.pass(std::chrono::milliseconds{100});
  report_lag(local_replica);
  CHECK(environment_->logged().contains("the replica is lagging"));
  CHECK(remote_replica->has<message<schema::Query>>());
  report_lag(remote_replica);
  CHECK(environment_->reported("ignored lag report: the last switch is too recent"));
  local_replica->inbox.clear();
  in.pass(std::chrono::milliseconds{100});
  CHECK_FALSE(local_replica->has<message<schema::Request>>());
  open(remote_replica, 70);
  CHECK(std::get<0>(remote_replica->take<message<schema::Request>>())->getCommands().getSession() == 70);
}

TEST_CASE_FIXTURE(fixture, "the gateway keeps a replica that answers some commands, or that is the only one") {
  reach(local_replica, 1);
  open(local_replica, 77);
  clients->connect(5);
  SUBCASE("the replica answers one command") {
    reach(remote_replica, 2);
    in.pass(std::chrono::seconds{20});
    receive(5, "SET a 1\r\nSET a 2\r\n");
    in.pass(std::chrono::seconds{3});
    respond(local_replica, 77, 1, "OK");
  }
  SUBCASE("there is no other replica") {
    receive(5, "SET a 1\r\n");
    in.pass(std::chrono::seconds{3});
  }
  in.pass(std::chrono::seconds{3});
  clients->turn_end();
  CHECK(clients->take(5).contains("-UNKNOWN no majority"));
  CHECK_FALSE(remote_replica->has<message<schema::Request>>());
  receive(5, "SET a 3\r\n");
  CHECK(local_replica->has<message<schema::Request>>());
}

TEST_CASE_FIXTURE(fixture, "the gateway switches to the local replica when nothing is in flight") {
  reach(remote_replica, 0);
  open(remote_replica, 70);
  clients->connect(5);
  receive(5, "SET a 1\r\n");
  reach(local_replica, 1);
  in.pass(std::chrono::seconds{1});
  report_health();
  CHECK_FALSE(local_replica->has<message<schema::Request>>());
  respond(remote_replica, 70, 1, "OK");
  CHECK(clients->take(5) == "+OK\r\n");
  in.pass(std::chrono::milliseconds{200});
  open(local_replica, 77);
}

TEST_CASE_FIXTURE(fixture, "the gateway does not return to a local replica that lags") {
  reach(remote_replica, 2);
  reach(local_replica, 1);
  in.pass(std::chrono::seconds{20});
  report_health([](auto health) { health.setLocalReplicaLags(true); });
  CHECK_FALSE(local_replica->has<message<schema::Request>>());
  report_health();
  open(local_replica, 77);
}

TEST_CASE_FIXTURE(fixture, "repeated warnings about clients are throttled and counted") {
  auto count = [&](const std::string& text) {
    auto logged = environment_->logged();
    size_t found = 0;
    for (auto at = logged.find(text); at != std::string::npos; at = logged.find(text, at + 1))
      ++found;
    return found;
  };
  for (uint64_t id = 5; id < 9; ++id) {
    clients->connect(id);
    receive(id, "Host: here\r\n");
  }
  CHECK(clients->closed.size() == 4);
  CHECK(count("sent an HTTP request") == 1);
  in.pass(std::chrono::seconds{6});
  CHECK(count("sent an HTTP request") == 2);
  CHECK(count("127.0.0.1:1; similar messages were suppressed: count=2") == 1);
}

TEST_CASE_FIXTURE(fixture, "ack offsets return to their replica at the next tick, or immediately after many bytes") {
  reach(local_replica, 1);
  open(local_replica, 77);
  clients->connect(5);
  receive(5, "SET a 1\r\nSET b 2\r\nSET c 3\r\n");
  respond(local_replica, 77, 1, "OK");
  in.pass(std::chrono::milliseconds{100});
  CHECK_FALSE(local_replica->has<message<schema::Received>>()); // The reply had no ack offset.
  respond(local_replica, 77, 2, "OK", 1000);
  CHECK_FALSE(local_replica->has<message<schema::Received>>());
  in.pass(std::chrono::milliseconds{100});
  auto [received] = local_replica->take<message<schema::Received>>();
  CHECK(received->getAckOffset() == 1000);
  CHECK(received->getNode() == 1);
  respond(local_replica, 77, 3, "OK", 3'000'000);
  CHECK(std::get<0>(local_replica->take<message<schema::Received>>())->getAckOffset() == 3'000'000);
}

TEST_CASE_FIXTURE(fixture, "the gateway does not read from a client while its command waits") {
  reach(local_replica, 1);
  open(local_replica, 77);
  clients->connect(5);
  receive(5, "WATCH a\r\n");
  CHECK(clients->reading[5]);
  receive(5, "SET a 1\r\n");
  CHECK_FALSE(clients->reading[5]);
  builder<schema::QueryReplies> versions;
  versions->setNumber(1);
  versions->setReplyCount(1);
  versions->initReplies(1)[0].initArray(1)[0].setInteger(7);
  local_replica.send(subject, versions.finish());
  in.run();
  clients->turn_end();
  CHECK(clients->reading[5]);
}

TEST_CASE_FIXTURE(fixture, "an unanswered request to open a session is repeated") {
  reach(local_replica, 1);
  in.pass(std::chrono::milliseconds{200});
  CHECK(local_replica->count<message<schema::Request>>() == 2);
}

TEST_CASE_FIXTURE(fixture, "local commands continue while the socket accepts their replies") {
  clients->connect(5);
  std::string all;
  for (int i = 0; i < 5000; ++i)
    all += "ECHO " + std::string(900, 'x') + "\r\n";
  receive(5, all);
  for (int turn = 0; turn < 80; ++turn) { // Each turn has 64 KiB. The first tick comes later.
    in.pass(std::chrono::milliseconds{1});
    clients->turn_end();
  }
  CHECK(clients->take(5).size() > 5000 * 900);
}

TEST_CASE_FIXTURE(fixture, "CLIENT KILL disconnects another client of the same gateway") {
  clients->connect(5);
  clients->connect(6);
  receive(5, "CLIENT KILL ID 6\r\nCLIENT KILL ID 6\r\n");
  CHECK(clients->take(5) == ":1\r\n:0\r\n");
  CHECK(clients->closed == std::set<uint64_t>{6});
  receive(5, "CLIENT LIST\r\n");
  auto listed = clients->take(5);
  CHECK(listed.contains("id=5 "));
  CHECK(!listed.contains("id=6 "));
}

TEST_CASE_FIXTURE(fixture, "reads continue after a write has timed out") {
  reach(local_replica, 1);
  open(local_replica, 77);
  clients->connect(5);
  receive(5, "SET a 1\r\n");
  in.pass(std::chrono::milliseconds{5200});
  clients->turn_end();
  CHECK(clients->take(5).starts_with("-UNKNOWN"));
  receive(5, "GET a\r\n");
  CHECK(clients->take(5).empty());
  CHECK(local_replica->has<message<schema::Query>>());
}

TEST_CASE_FIXTURE(fixture, "without a majority clients are refused at once, until the node reports one") {
  reach(local_replica, 1);
  for (uint64_t i = 0; i < readiness::reports_until_refusal; ++i)
    report_health([](auto health) { health.setIsCutOff(true); });
  clients->connect(5);
  receive(5, "GET a\r\n");
  CHECK(clients->take(5) == "-TRYAGAIN no majority answers: the command was not performed\r\n");
  CHECK(environment_->reported("refused command: no majority answers; client=5"));
  report_health();
  CHECK(environment_->reported("is now in contact with a majority"));
  clients->connect(6);
  receive(6, "GET a\r\n");
  CHECK(clients->take(6).empty());
  CHECK(local_replica->has<message<schema::Query>>());
}

TEST_CASE_FIXTURE(fixture, "a client that reads is not idle") {
  clients->connect(5);
  for (int i = 0; i < 10; ++i) {
    clients->unsent = static_cast<size_t>(1000 - i);
    in.pass(std::chrono::seconds{20});
  }
  CHECK(clients->closed.empty());
  in.pass(std::chrono::seconds{61});
  CHECK(clients->closed.contains(5));
}

TEST_CASE_FIXTURE(fixture, "a client above max-clients is refused") {
  CHECK(clients->connect(5).empty());
  CHECK(clients->connect(6).empty());
  CHECK(clients->connect(7) == "-ERR max number of clients reached\r\n");
  CHECK(environment_->reported("refused connection: max-clients is reached"));
}

TEST_CASE_FIXTURE(fixture, "only a client that is idle for longer than idle-timeout is disconnected") {
  reach(local_replica, 1);
  open(local_replica, 77);
  clients->connect(5);
  in.pass(std::chrono::seconds{30});
  clients->connect(6);
  in.pass(std::chrono::seconds{31});
  CHECK(clients->closed == std::set<uint64_t>{5});
  CHECK(environment_->reported("idle-timeout expired; client=5"));
}

TEST_CASE_FIXTURE(fixture, "commands that wait too long for a full session fail together, and the connection stays usable") {
  reach(local_replica, 1);
  open(local_replica, 77);
  clients->connect(5);
  std::string all;
  for (int i = 0; i < 100; ++i)
    all += "SET a " + std::string(900, 'x') + "\r\n";
  receive(5, all);
  respond_to_all(local_replica, 77, 1, 8); // The replies are small, so more commands may be in flight.
  respond_to_all(local_replica, 77, 9, 20);
  clients->connect(6);
  receive(6, "SET b 1\r\nSET b 2\r\nPING\r\n");
  CHECK(clients->take(6).empty());
  CHECK(environment_->reported("delayed command: the session has too much in flight"));
  in.pass(std::chrono::milliseconds{4800});
  clients->turn_end();
  CHECK(clients->take(6).empty()); // The timeout has not expired.
  in.pass(std::chrono::milliseconds{400});
  clients->turn_end();
  auto replies = clients->take(6);
  CHECK(std::count(replies.begin(), replies.end(), '\n') == 3);
  CHECK(replies.find("-TRYAGAIN") == 0);
  CHECK(replies.contains("+PONG"));
  receive(6, "PING\r\n");
  CHECK(clients->take(6) == "+PONG\r\n");
}

TEST_CASE_FIXTURE(fixture, "a half-closed client gets its replies and is then disconnected") {
  reach(local_replica, 1);
  open(local_replica, 77);
  clients->connect(5);
  receive(5, "SET a 1\r\nPING\r\n");
  clients->end(5);
  in.run();
  CHECK(clients->closed.empty());
  respond(local_replica, 77, 1, "done");
  CHECK(clients->take(5) == "+done\r\n+PONG\r\n");
  CHECK(clients->closed.contains(5));
  clients->connect(6);
  receive(6, "SET b"); // Half a command.
  clients->end(6);
  CHECK(clients->closed.contains(6));
}

TEST_CASE_FIXTURE(fixture, "a half-closed client is disconnected even if it had the maximum of commands in flight") {
  reach(local_replica, 1);
  open(local_replica, 77);
  clients->connect(5);
  std::string all;
  for (size_t i = 0; i < reply_queue::initial_pending; ++i)
    all += "SET a 1\r\n";
  receive(5, all);
  clients->end(5);
  in.run();
  respond_to_all(local_replica, 77, 1, reply_queue::initial_pending);
  CHECK(clients->take(5).size() == 5 * reply_queue::initial_pending);
  CHECK(clients->closed.contains(5));
}

TEST_CASE_FIXTURE(fixture, "QUIT closes the connection after its reply was sent") {
  clients->connect(5);
  clients->unsent = 1;
  receive(5, "QUIT\r\n");
  CHECK(clients->closed.empty());
  clients->unsent = 0;
  receive(5, "");
  CHECK(clients->sent[5] == "+OK\r\n");
  CHECK(clients->closed == std::set<uint64_t>{5});
}

TEST_CASE_FIXTURE(fixture, "a gateway that exits stops its sockets") {
  in.end(caf::actor_cast<caf::actor>(subject));
  CHECK(clients->stopped);
}

TEST_CASE_FIXTURE(fixture, "during an orderly shutdown the gateway stops reading and answers the commands in flight") {
  reach(local_replica, 1);
  open(local_replica, 77);
  clients->connect(5);
  receive(5, "SET a 1\r\n");
  caf::anon_send_exit(subject, caf::exit_reason::normal);
  in.run();
  CHECK_FALSE(clients->stopped);
  CHECK_FALSE(clients->reading[5]);
  SUBCASE("it exits when all commands are answered") {
    respond(local_replica, 77, 1, "done");
    CHECK(clients->take(5) == "+done\r\n");
    CHECK_FALSE(clients->reading[5]);
    in.pass(std::chrono::milliseconds{200});
  }
  SUBCASE("it exits after the shutdown timeout") {
    in.pass(gateway::shutdown_timeout + std::chrono::milliseconds{200});
    CHECK(clients->take(5).starts_with("-UNKNOWN"));
  }
  CHECK(clients->stopped);
}

TEST_CASE_FIXTURE(fixture, "unanswered reads get an error at shutdown") {
  reach(local_replica, 1);
  open(local_replica, 77);
  clients->connect(5);
  receive(5, "GET a\r\n");
  caf::anon_send_exit(subject, caf::exit_reason::normal);
  in.pass(gateway::shutdown_timeout + std::chrono::milliseconds{200});
  CHECK(clients->take(5).starts_with("-TIMEOUT"));
  CHECK(clients->stopped);
}

TEST_CASE_FIXTURE(fixture, "a gateway that stops waits for a slow client, and ignores a reply after its deadline") {
  reach(local_replica, 1);
  open(local_replica, 77);
  clients->connect(5);
  clients->buffer_bytes = 0;
  receive(5, "SET a 1\r\n");
  caf::anon_send_exit(subject, caf::exit_reason::normal);
  in.pass(gateway::shutdown_timeout + std::chrono::milliseconds{100});
  REQUIRE_FALSE(clients->stopped);
  respond(local_replica, 77, 1, "late");
  in.pass(gateway::linger_time);
  CHECK(!clients->take(5).contains("late"));
  CHECK(clients->stopped);
}

} // namespace synod::gateway_test
