#include "apps/store/gateway/connection_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::server_commands_test {

using namespace std::chrono_literals;
using fixture = test::connection_fixture;

namespace {

void write_limit(schema::Reply::Builder reply) {
  auto pair = reply.initArray(2);
  pair[0].setBulk(as_data("maxmemory"));
  pair[1].setBulk(as_data("7"));
}

constexpr const char* both_settings = "*4\r\n$10\r\nmaxclients\r\n$2\r\n10\r\n$9\r\nmaxmemory\r\n$1\r\n7\r\n";

} // namespace

TEST_CASE_FIXTURE(fixture, "CONFIG GET combines the gateway's settings with a read of the replicated ones") {
  CHECK(say("CONFIG GET max*").empty());
  CHECK(submitted(0) == "read config|get max*");
  SUBCASE("the read succeeds") {
    give(0, write_limit);
    CHECK(out() == both_settings);
  }
  SUBCASE("the read fails") {
    subject.deliver_error(services_.all[0].origin.number, "TIMEOUT");
    CHECK(out() == "*2\r\n$10\r\nmaxclients\r\n$2\r\n10\r\n");
  }
}

TEST_CASE_FIXTURE(fixture, "CONFIG GET of only a replicated setting passes a failure on") {
  say("CONFIG GET maxmemory");
  subject.deliver_error(services_.all[0].origin.number, "TIMEOUT");
  CHECK(out() == "-TIMEOUT\r\n");
  CHECK(services_.statistics.error_replies() == 1);
}

TEST_CASE_FIXTURE(fixture, "SLOWLOG waits for the earlier commands of its connection") {
  say("SET key 1\r\nSLOWLOG LEN");
  services_.now += 10ms;
  answer(0, "OK");
  subject.resume();
  CHECK(out() == "+OK\r\n:1\r\n");
}

TEST_CASE_FIXTURE(fixture, "CONFIG GET works in a transaction") {
  CHECK(say("MULTI\r\nCONFIG GET max*\r\nEXEC") == "+OK\r\n+QUEUED\r\n");
  give(0, [](auto reply) { write_limit(reply.initArray(1)[0]); });
  CHECK(out() == std::string{"*1\r\n"} + both_settings);
}

TEST_CASE("a transaction has a limited number of commands such as INFO") {
  test::test_services services;
  for (std::string_view name : {"info", "command", "command|info", "client|list", "slowlog|get"}) {
    transaction subject{1u << 20};
    std::vector args{name};
    for (size_t i = 0; i <= transaction::max_reports; ++i)
      CHECK(subject.queue(args, *services.profile.commands.find(name)) == (i < transaction::max_reports));
    CHECK(subject.failed());
  }
}

TEST_CASE_FIXTURE(fixture, "only CONFIG SET maxmemory reaches the log") {
  CHECK(say("CONFIG SET requirepass secret").starts_with("-ERR Unknown option"));
  CHECK(say("CONFIG SET maxmemory 1gb requirepass secret").starts_with("-ERR CONFIG SET failed"));
  CHECK(say("CONFIG SET slowlog-max-len 5 maxclients 11").ends_with("can't set immutable config\r\n"));
  CHECK(services_.slow.max_entries() == 128);
  CHECK(say("CONFIG SET slowlog-max-len 5 maxclients 10") == "+OK\r\n");
  CHECK(services_.slow.max_entries() == 5);
  CHECK(say("config|set maxmemory 1").starts_with("-ERR unknown command"));
  CHECK(services_.all.empty());
  say("CONFIG SET MaxMemory 1gb");
  CHECK(submitted(0) == "decide config|set MaxMemory 1gb");
}

TEST_CASE_FIXTURE(fixture, "a replica that does not report its memory limit lets no maxmemory pass") {
  services_.profile.has_replica = true;
  CHECK(say("CONFIG SET maxmemory 1gb").starts_with("-TRYAGAIN"));
  CHECK(services_.all.empty());
}

TEST_CASE_FIXTURE(fixture, "SLOWLOG has the commands that took at least the threshold, the newest first") {
  say("SET fast 1");
  services_.now += 1us;
  say("PING\r\nSET key " + std::string(130, 'x'));
  services_.now += 9998us;
  answer(0, "OK");
  say("DEL other");
  services_.now += 10ms;
  answer(1, "OK");
  answer(2, "OK");
  out();
  CHECK(say("SLOWLOG LEN") == ":2\r\n");
  CHECK(say("SLOWLOG GET 1")
        == "*1\r\n*6\r\n:1\r\n:1\r\n:10000\r\n*2\r\n$3\r\nDEL\r\n$5\r\nother\r\n$11\r\n127.0.0.1:1\r\n$0\r\n\r\n");
  CHECK(say("SLOWLOG GET -1").contains("\r\n" + std::string(128, 'x') + "... (2 more bytes)\r\n"));
  CHECK(say("SLOWLOG RESET\r\nSLOWLOG GET") == "+OK\r\n*0\r\n");
}

TEST_CASE_FIXTURE(fixture, "SLOWLOG has no passwords, and only the latest entries") {
  say("CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 2\r\nAUTH default secret\r\nHELLO 2 AUTH default secret");
  CHECK(say("SLOWLOG LEN") == ":0\r\n");
  for (size_t i = 0; i < 3; ++i) {
    say("MULTI\r\nAUTH default secret\r\nSET key value\r\nEXEC");
    report_list(i, {1});
  }
  out();
  auto entries = say("SLOWLOG GET");
  CHECK(entries.starts_with("*2\r\n*6\r\n:2\r\n"));
  CHECK(entries.find("secret") == entries.npos);
}

TEST_CASE("the queue of arguments keeps the commands in flight while earlier ones are released") {
  argument_queue queue;
  std::deque<std::pair<uint64_t, uint32_t>> in_flight;
  for (size_t i = 0; i < 1000; ++i) {
    auto number = std::to_string(i);
    auto position = queue.end();
    in_flight.emplace_back(position, queue.push(std::vector<std::string_view>(1 + i % 40, number)));
    if (i < 5)
      continue;
    auto oldest = argument_queue::unpack(queue.at(in_flight.front().first, in_flight.front().second));
    auto count = 1 + (i - 5) % 40;
    REQUIRE(oldest.front() == std::to_string(i - 5));
    REQUIRE(oldest.back() == (count <= 32 ? oldest.front() : "... (" + std::to_string(count - 31) + " more arguments)"));
    in_flight.pop_front();
    queue.release_before(in_flight.front().first);
  }
}

TEST_CASE("the slow log keeps the newest entries with their clients and times while its length changes") {
  slow_log log;
  size_t expected_size = 0;
  uint64_t added = 0;
  for (size_t length : {3, 9, 9, 2, 0, 4}) {
    log.set_max_entries(length);
    expected_size = std::min(expected_size + 5, length);
    for (auto end = added + 5; added < end; ++added) {
      client_state client{added / 4, std::to_string(added / 4), "", {}, {}};
      client.name = std::to_string(added);
      log.set_time(client_state::time_point{std::chrono::seconds{added / 2}}, [&] { return static_cast<int64_t>(added); });
      log.add(client.name, 1s, client);
    }
    REQUIRE(log.size() == expected_size);
    for (size_t i = 0; i < log.size(); ++i) {
      auto number = added - 1 - i;
      CHECK(log[i].packed_arguments == std::to_string(number));
      CHECK(log[i].client_name == std::to_string(number));
      CHECK(log[i].client_address == std::to_string(number / 4));
      CHECK(log[i].wall_clock_us == static_cast<int64_t>(number / 2 * 2));
    }
  }
}

} // namespace synod::server_commands_test
