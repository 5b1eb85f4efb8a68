#include "apps/store/gateway/connection_fixture.hpp"

#include <doctest/doctest.h>

#include <algorithm>

namespace synod::connection_test {

using fixture = test::connection_fixture;

TEST_CASE_FIXTURE(fixture, "replies come in the order of the commands") {
  CHECK(say("SET a 1").empty());
  CHECK(say("SET b 2").empty());
  CHECK(say("PING").empty());
  answer(1, "second");
  CHECK(out().empty());
  answer(0, "first");
  CHECK(out() == "+first\r\n+second\r\n+PONG\r\n");
}

TEST_CASE_FIXTURE(fixture, "a reply uses the RESP version that applied when its command was dispatched") {
  say("GET none");
  CHECK(say("HELLO 3").empty());
  say("GET none");
  CHECK(say("RESET").empty());
  for (size_t index : {0, 1}) {
    builder<schema::Reply> nothing;
    nothing->setNil();
    auto built = nothing.finish();
    subject.deliver(services_.all[index].origin.number, *built);
  }
  auto all = out();
  CHECK(all.starts_with("$-1\r\n%"));
  CHECK(all.ends_with("_\r\n+RESET\r\n"));
}

TEST_CASE_FIXTURE(fixture, "no command is started while many replies wait for an earlier one") {
  say("SET a 1");
  auto line = "ECHO " + std::string(900, 'x');
  for (int i = 0; i < 3000; ++i)
    say(line);
  CHECK(subject.must_pause_input());
  answer(0, "OK");
  size_t bytes = 0;
  while (true) {
    auto more = out().size();
    bytes += more;
    if (!subject.resume() && more == 0)
      break;
    CHECK(more < connection::waiting_limit_bytes + 2000);
  }
  CHECK(bytes > 3000 * 900);
}

TEST_CASE_FIXTURE(fixture, "a read goes through the log only while a write is in flight") {
  say("GET a");
  say("GET b");
  CHECK(submitted(0) == "read GET a");
  CHECK(submitted(1) == "read GET b");
  answer(0, "x");
  answer(1, "x");
  say("SET a 1");
  say("GET a");
  CHECK(submitted(3) == "decide GET a");
}

TEST_CASE_FIXTURE(fixture, "a write waits for the reads before it") {
  say("GET a");
  say("SET a 1");
  CHECK(submitted(1) == "nothing");
  CHECK(subject.must_pause_input());
  answer(0, "old");
  CHECK(submitted(1) == "decide SET a 1");
}

TEST_CASE_FIXTURE(fixture, "wrong arity and unknown commands are refused without a replica") {
  CHECK(say("GET") == "-ERR wrong number of arguments for 'get' command\r\n");
  CHECK(say("get a b") == "-ERR wrong number of arguments for 'get' command\r\n");
  CHECK(say("NOPE a b") == "-ERR unknown command 'NOPE', with args beginning with: 'a' 'b' \r\n");
  CHECK(services_.all.empty());
}

TEST_CASE_FIXTURE(fixture, "INFO combines the sections of gateway and state machine, also in a transaction") {
  CHECK(say("INFO").empty());
  CHECK(submitted(0) == "read INFO");
  write_bulk(0, "# Keyspace\r\n");
  CHECK(out() == "$24\r\n# Server\r\n\r\n# Keyspace\r\n\r\n");
  say("INFO keyspace");
  write_bulk(1, "# Keyspace\r\n");
  CHECK(out() == "$12\r\n# Keyspace\r\n\r\n");
  say("MULTI\r\nPING\r\nINFO\r\nEXEC");
  out();
  CHECK(submitted(2) == "transaction 1 commands");
  builder<schema::Reply> reply;
  reply->initArray(1)[0].setBulk(as_data("# Keyspace\r\n"));
  subject.deliver(services_.all[2].origin.number, *reply.finish());
  CHECK(out() == "*2\r\n+PONG\r\n$24\r\n# Server\r\n\r\n# Keyspace\r\n\r\n");
}

TEST_CASE_FIXTURE(fixture, "INFO returns the gateway's sections if the read fails") {
  say("INFO");
  subject.deliver_error(services_.all[0].origin.number, "TIMEOUT no reply");
  CHECK(out() == "$10\r\n# Server\r\n\r\n");
}

TEST_CASE_FIXTURE(fixture, "INFO of the gateway's own sections needs no majority") {
  CHECK(say("INFO server Clients") == "$0\r\n\r\n"); // The fixture returns text only for INFO without arguments.
  CHECK(services_.all.empty());
  services_.majority = false;
  CHECK(say("INFO") == "$10\r\n# Server\r\n\r\n");
  CHECK(services_.all.empty());
}

TEST_CASE_FIXTURE(fixture, "commands that need a majority are refused immediately while there is none") {
  services_.majority = false;
  const std::string refused = "-TRYAGAIN no majority answers: the command was not performed\r\n";
  CHECK(say("GET a") == refused);
  CHECK(say("SET a 1") == refused);
  CHECK(say("PING") == "+PONG\r\n");
  CHECK(say("MULTI\r\nSET a 1\r\nEXEC") == "+OK\r\n+QUEUED\r\n" + refused);
  CHECK(say("EXEC") == "-ERR EXEC without MULTI\r\n");
  CHECK(say("WATCH a") == refused);
  services_.majority = true;
  say("MULTI\r\nSET a 1\r\nEXEC");
  CHECK(submitted(0) == "transaction 1 commands a@18446744073709551615"); // The failed WATCH makes EXEC fail.
}

TEST_CASE_FIXTURE(fixture, "WATCH is refused if the state machine has no versions") {
  services_.profile.can_watch = false;
  CHECK(say("WATCH a").starts_with("-ERR WATCH is not supported: the state machine has no key versions"));
  say("MULTI\r\nSET a 1\r\nEXEC");
  CHECK(submitted(0) == "transaction 1 commands a@18446744073709551615");
}

TEST_CASE_FIXTURE(fixture, "a paused connection starts no command, but writes the replies to commands in flight") {
  say("GET a");
  subject.pause(true);
  CHECK(subject.must_pause_input());
  CHECK(say("GET b").empty());
  answer(0, "one");
  CHECK(out() == "+one\r\n");
  CHECK(submitted(1) == "nothing");
  subject.pause(false);
  subject.resume();
  CHECK(submitted(1) == "read GET b");
}

TEST_CASE_FIXTURE(fixture, "a command waits while the session is full, until it is submitted or given up") {
  services_.full = true;
  CHECK(say("SET a 1").empty());
  CHECK(subject.waits_for_session());
  subject.give_up("TRYAGAIN later");
  CHECK(out() == "-TRYAGAIN later\r\n");
  CHECK(say("SET a 2").empty());
  services_.full = false;
  subject.resume();
  CHECK(submitted(0) == "decide SET a 2");
}

TEST_CASE_FIXTURE(fixture, "a half-closed connection finishes only after all complete commands are answered") {
  std::string all;
  constexpr size_t count = reply_queue::initial_pending + 36;
  for (size_t i = 0; i < count; ++i)
    all += "INCR n\r\n";
  subject.receive(all + "INCR", {});
  subject.end_input();
  size_t answered = 0;
  while (answered < count) {
    REQUIRE(services_.all.size() > answered);
    for (; answered < services_.all.size(); ++answered) {
      CHECK_FALSE(subject.finished());
      builder<schema::Reply> reply;
      reply->setInteger(1);
      subject.deliver(services_.all[answered].origin.number, *reply.finish());
    }
    if (answered < count)
      CHECK_FALSE(subject.finished());
    subject.resume();
  }
  CHECK(subject.finished());
}

TEST_CASE_FIXTURE(fixture, "an HTTP request closes the connection and performs nothing") {
  for (auto* first : {"POST / HTTP/1.1", "Host: here", "host: here"}) {
    fixture fresh;
    CHECK(fresh.say(std::string{first} + "\r\nSET a 1").empty());
    CHECK(fresh.subject.finished());
    CHECK(fresh.services_.all.empty());
    CHECK(fresh.services_.warned.contains("HTTP"));
  }
}

TEST_CASE_FIXTURE(fixture, "bytes that arrive while a command waits are not lost") {
  services_.full = true;
  say("SET a 1");
  say("SET b 2");
  services_.full = false;
  subject.resume();
  CHECK(submitted(0) == "decide SET a 1");
  CHECK(submitted(1) == "decide SET b 2");
}

TEST_CASE_FIXTURE(fixture, "HELLO chooses the version") {
  CHECK(say("HELLO 3").substr(0, 4) == "%7\r\n");
  CHECK(say("HELLO 2").substr(0, 5) == "*14\r\n");
  CHECK(say("HELLO 4") == "-NOPROTO unsupported protocol version\r\n");
  CHECK(say("HELLO 3 SETNAME me").substr(0, 1) == "%");
  CHECK(say("CLIENT GETNAME") == "$2\r\nme\r\n");
  CHECK(say("RESET") == "+RESET\r\n");
  CHECK(say("CLIENT GETNAME") == "$-1\r\n");
  CHECK(say("HELLO 2 AUTH default anything").starts_with("*14"));
  CHECK(say("HELLO 3 SETNAME you AUTH bob anything").starts_with("-WRONGPASS"));
  CHECK(say("CLIENT GETNAME") == "$3\r\nyou\r\n"); // As with Redis.
}

TEST_CASE("a local reply above the limit is replaced by an error") {
  test::test_services services;
  connection subject{9, {}, {200u << 20}, {}, services, services.shared};
  auto say = [&](const std::string& text) {
    subject.receive(text, {});
    return test::take_output(subject);
  };
  auto echo = [](size_t bytes) {
    return "*2\r\n$4\r\nECHO\r\n$" + std::to_string(bytes) + "\r\n" + std::string(bytes, 'x') + "\r\n";
  };
  CHECK(say(echo(reply_limit_bytes)) == "-ERR the reply is larger than the limit of 60 MiB\r\n");
  CHECK(say(echo(reply_limit_bytes - 100)).size() > reply_limit_bytes - 100);
  say("MULTI\r\n" + echo(reply_limit_bytes / 2) + echo(reply_limit_bytes / 2) + "CLIENT SETNAME me\r\nCLIENT LIST\r\nEXEC\r\n");
  builder<schema::Reply> reply;
  reply->initArray(0);
  subject.deliver(services.all.back().origin.number, *reply.finish());
  CHECK(say("CLIENT GETNAME\r\n")
        == "-ERR the transaction was performed, its reply is larger than the limit of 60 MiB\r\n$2\r\nme\r\n");
}

TEST_CASE_FIXTURE(fixture, "without users, AUTH accepts the default user with any password") {
  CHECK(say("AUTH default anything") == "+OK\r\n");
  CHECK(say("AUTH bob anything") == "-WRONGPASS invalid username-password pair or user is disabled.\r\n");
  CHECK(say("AUTH anything").starts_with("-ERR AUTH <password> called without any password configured"));
  CHECK(say("AUTH a b c") == "-ERR syntax error\r\n");
}

TEST_CASE_FIXTURE(fixture, "PING, SELECT, TIME and QUIT are answered locally") {
  CHECK(say("PING hi") == "$2\r\nhi\r\n");
  CHECK(say("SELECT 0") == "+OK\r\n");
  CHECK(say("SELECT 16") == "-ERR DB index is out of range\r\n");
  CHECK(say("SELECT x") == "-ERR value is not an integer or out of range\r\n");
  CHECK(say("TIME") == "*2\r\n$1\r\n1\r\n$6\r\n234567\r\n");
  CHECK(say("QUIT") == "+OK\r\n");
  CHECK(subject.finished());
}

TEST_CASE_FIXTURE(fixture, "a protocol error is answered and closes the connection") {
  CHECK(say("*1\r\n$-5") == "-ERR Protocol error: invalid bulk length\r\n");
  CHECK(subject.finished());
}

} // namespace synod::connection_test
