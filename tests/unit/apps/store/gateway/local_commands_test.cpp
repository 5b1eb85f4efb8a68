#include "synod/apps/store/gateway/local_commands.hpp"

#include "apps/store/gateway/connection_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::local_commands_test {

using fixture = test::connection_fixture;

namespace {

/// Another client of the same gateway.
struct fixture_of_two : fixture {
  fixture_of_two() { services_.connections = {&other, &subject}; }
  std::string say_other(const std::string& line) {
    other.receive(line + "\r\n", client_state::time_point{} + std::chrono::seconds{60});
    return test::take_output(other);
  }
  connection other{4,         {"127.0.0.1:3", "127.0.0.1:2"},
                   {1000},    client_state::time_point{} + std::chrono::seconds{30},
                   services_, services_.shared};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a client reads its id, and sets its name and its library") {
  CHECK(say("CLIENT ID") == ":9\r\n");
  CHECK(say("CLIENT GETNAME") == "$-1\r\n");
  CHECK(say("CLIENT SETNAME me") == "+OK\r\n");
  CHECK(say("CLIENT GETNAME") == "$2\r\nme\r\n");
  CHECK(say("CLIENT SETINFO lib-name redis-py") == "+OK\r\n");
  CHECK(say("CLIENT SETINFO LIB-VER 5.0") == "+OK\r\n");
  CHECK(say("CLIENT SETINFO x y") == "-ERR Unrecognized option 'x'\r\n");
  services_.connections = {&subject};
  auto info = say("CLIENT INFO");
  CHECK(info.contains("id=9 addr=127.0.0.1:1 "));
  CHECK(info.contains(" name=me "));
  CHECK(info.contains(" lib-name=redis-py lib-ver=5.0\n"));
}

TEST_CASE("the texts that a client sets about itself are at most 1024 bytes long") {
  test::test_services services;
  connection subject{9, {}, {10'000}, {}, services, services.shared};
  for (auto* command : {"CLIENT SETNAME ", "CLIENT SETINFO lib-name ", "CLIENT SETINFO lib-ver ", "HELLO 2 SETNAME "}) {
    auto say = [&](size_t size) {
      subject.receive(command + std::string(size, 'x') + "\r\n", {});
      return test::take_output(subject);
    };
    CHECK_FALSE(say(client_text_limit_bytes).starts_with("-"));
    CHECK(say(client_text_limit_bytes + 1).ends_with(" cannot be longer than 1024 bytes.\r\n"));
  }
}

TEST_CASE_FIXTURE(fixture_of_two, "CLIENT LIST describes all clients of the node in the order of their ids") {
  say_other("MULTI");
  auto all = say("CLIENT LIST");
  CHECK(all.find("id=4 addr=127.0.0.1:3 laddr=127.0.0.1:2 ") < all.find("id=9 "));
  CHECK(all.contains(" age=40 idle=10 flags=x "));
  CHECK(all.contains(" cmd=client|list "));
}

TEST_CASE_FIXTURE(fixture_of_two, "CLIENT KILL disconnects the clients that match all options, and the caller only on request") {
  CHECK(say("CLIENT KILL 127.0.0.1:9") == "-ERR No such client\r\n");
  CHECK(say("CLIENT KILL 127.0.0.1:3") == "+OK\r\n");
  CHECK(services_.ended == std::vector<uint64_t>{4});
  CHECK(say("CLIENT KILL ID 4 ADDR 127.0.0.1:1") == ":0\r\n");
  CHECK(say("CLIENT KILL ID 4 ADDR 127.0.0.1:3 SKIPME yes") == ":1\r\n");
  CHECK(say("CLIENT KILL ID 0") == "-ERR client-id should be greater than 0\r\n");
  CHECK(say("CLIENT KILL ID 4 SKIPME maybe") == "-ERR syntax error\r\n");
  CHECK(say("CLIENT KILL ID 4 ADDR") == "-ERR syntax error\r\n");
  CHECK(say("CLIENT KILL TYPE normal") == ":1\r\n");
  CHECK_FALSE(subject.finished());
  CHECK(say("CLIENT KILL TYPE normal SKIPME no") == ":2\r\n");
  CHECK(subject.finished());
}

TEST_CASE_FIXTURE(fixture_of_two, "CLIENT LIST selects clients by type or by ids") {
  CHECK(say("CLIENT LIST TYPE Normal") == say("CLIENT LIST ID 9 4 77"));
  CHECK(say("CLIENT LIST ID 4").contains("id=4 "));
  CHECK(!say("CLIENT LIST ID 4").contains("id=9 "));
  CHECK(say("CLIENT LIST TYPE pubsub") == "$0\r\n\r\n");
  CHECK(say("CLIENT LIST TYPE replica") == "$0\r\n\r\n");
  CHECK(say("CLIENT LIST TYPE x") == "-ERR Unknown client type 'x'\r\n");
  CHECK(say("CLIENT LIST ID 4 x") == "-ERR Invalid client ID\r\n");
}

TEST_CASE_FIXTURE(fixture_of_two, "CLIENT KILL selects clients by local address, user and age") {
  CHECK(say("CLIENT KILL LADDR 127.0.0.1:3") == ":0\r\n");
  CHECK(say("CLIENT KILL LADDR 127.0.0.1:2 USER default") == ":1\r\n");
  CHECK(say("CLIENT KILL USER bob") == "-ERR No such user 'bob'\r\n");
  CHECK(say("CLIENT KILL MAXAGE 41") == ":0\r\n");
  CHECK(say("CLIENT KILL MAXAGE 39") == ":1\r\n");
  CHECK(say("CLIENT KILL TYPE master") == ":0\r\n");
}

TEST_CASE_FIXTURE(fixture, "CONFIG GET returns the settings whose names match a pattern") {
  const std::string save = "$4\r\nsave\r\n$0\r\n\r\n", timeout = "$7\r\ntimeout\r\n$1\r\n0\r\n";
  CHECK(say("CONFIG GET timeout") == "*2\r\n" + timeout);
  CHECK(say("CONFIG GET Time*") == "*2\r\n" + timeout);
  CHECK(say("CONFIG GET timeout save nope t*") == "*4\r\n" + save + timeout);
  CHECK(say("CONFIG GET SAVE") == "*2\r\n$4\r\nSAVE\r\n$0\r\n\r\n"); // As with Redis.
  CHECK(say("CONFIG GET nope") == "*0\r\n");
}

TEST_CASE("CONFIG GET refuses patterns that take long to match") {
  test::test_services services;
  connection subject{9, {}, {2u << 20}, {}, services, services.shared};
  subject.receive("*3\r\n$6\r\nCONFIG\r\n$3\r\nGET\r\n$1048577\r\n" + std::string(1048577, '*') + "\r\n", {});
  CHECK(subject.output() == "-ERR the patterns take too long to match\r\n");
}

TEST_CASE_FIXTURE(fixture, "COMMAND describes all commands in the form of Redis 7") {
  const std::string nothing_else = "*0\r\n*0\r\n*0\r\n*0\r\n";
  const std::string get = "*10\r\n$3\r\nget\r\n:2\r\n*1\r\n+readonly\r\n:1\r\n:1\r\n:1\r\n" + nothing_else;
  const std::string mset = "*10\r\n$4\r\nmset\r\n:-3\r\n*1\r\n+write\r\n:1\r\n:-1\r\n:2\r\n" + nothing_else;
  const std::string ping = "*10\r\n$4\r\nping\r\n:-1\r\n*0\r\n:0\r\n:0\r\n:0\r\n" + nothing_else;
  auto count = say("COMMAND COUNT").substr(1);
  auto all = say("COMMAND");
  CHECK(all.starts_with("*" + count));
  CHECK(all == say("COMMAND INFO"));
  for (auto& each : {get, mset, ping})
    CHECK(all.contains(each));
  CHECK(say("COMMAND INFO mset nope get") == "*3\r\n" + mset + "$-1\r\n" + get);
}

TEST_CASE_FIXTURE(fixture, "the error for an unknown subcommand names HELP, which lists the known ones") {
  CHECK(say("CONFIG REWRITE") == "-ERR unknown subcommand 'REWRITE'. Try CONFIG HELP.\r\n");
  CHECK(say("CONFIG HELP") == "*3\r\n+get\r\n+help\r\n+set\r\n");
  CHECK(say("COMMAND DOCS") == "-ERR unknown subcommand 'DOCS'. Try COMMAND HELP.\r\n");
  CHECK(say("COMMAND HELP") == "*3\r\n+count\r\n+help\r\n+info\r\n");
  CHECK(say("CLIENT TRACKING on") == "-ERR unknown subcommand 'TRACKING'. Try CLIENT HELP.\r\n");
  CHECK(say("CLIENT HELP").starts_with("*9\r\n+getname\r\n"));
}

TEST_CASE_FIXTURE(fixture, "COMMAND INFO has a limit, because other clients wait meanwhile") {
  connection large_limit{9, {"127.0.0.1:1", "127.0.0.1:2"}, {100'000}, {}, services_, services_.shared};
  auto ask = [&](int names) {
    std::string text = "COMMAND INFO";
    for (int i = 0; i < names; ++i)
      text += " x";
    large_limit.receive(text + "\r\n", {});
    return test::take_output(large_limit);
  };
  CHECK(ask(512).starts_with("*512\r\n"));
  CHECK(ask(513) == "-ERR COMMAND INFO takes at most 512 names\r\n");
}

} // namespace synod::local_commands_test
