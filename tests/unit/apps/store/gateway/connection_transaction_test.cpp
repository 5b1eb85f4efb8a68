// How a connection handles transactions and WATCH.
#include "apps/store/gateway/connection_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::connection_transaction_test {

using fixture = test::connection_fixture;

TEST_CASE_FIXTURE(fixture, "WATCH is decided after a write in flight, and later commands wait for WATCH") {
  say("SET a 1");
  say("WATCH a");
  say("SET a 2");
  CHECK(submitted(1) == "decide-versions a");
  CHECK(submitted(2) == "nothing");
  answer(0, "OK");
  report_list(1, {5});
  CHECK(submitted(2) == "decide SET a 2");
}

TEST_CASE_FIXTURE(fixture, "EXEC waits for the reads before it") {
  say("GET a");
  say("MULTI");
  say("SET a 1");
  say("EXEC");
  CHECK(submitted(1) == "nothing");
  answer(0, "old");
  CHECK(submitted(1) == "transaction 1 commands");
}

TEST_CASE_FIXTURE(fixture, "a transaction is submitted as a whole, and local replies keep their positions") {
  CHECK(say("MULTI") == "+OK\r\n");
  CHECK(say("SET a 1") == "+QUEUED\r\n");
  CHECK(say("ECHO hi") == "+QUEUED\r\n");
  CHECK(say("INCR a") == "+QUEUED\r\n");
  CHECK(say("MULTI") == "-ERR MULTI calls can not be nested\r\n");
  CHECK(say("WATCH a") == "-ERR WATCH inside MULTI is not allowed\r\n");
  CHECK(say("EXEC").empty());
  CHECK(submitted(0) == "transaction 2 commands");
  report_list(0, {7, 8});
  CHECK(out() == "*3\r\n:7\r\n$2\r\nhi\r\n:8\r\n");
  CHECK(say("EXEC") == "-ERR EXEC without MULTI\r\n");
  CHECK(say("DISCARD") == "-ERR DISCARD without MULTI\r\n");
}

TEST_CASE_FIXTURE(fixture, "an error while a transaction is queued discards it") {
  say("MULTI");
  CHECK(say("SET a").substr(0, 4) == "-ERR");
  CHECK(say("EXEC") == "-EXECABORT Transaction discarded because of previous errors.\r\n");
  CHECK(services_.all.empty());
}

TEST_CASE_FIXTURE(fixture, "the error of EXEC names the limit that a transaction has exceeded") {
  say("MULTI");
  for (int i = 0; i < 20; ++i)
    say("SET a 1");
  CHECK(say("EXEC").ends_with("command-limit; nothing was changed\r\n"));
  CHECK(services_.all.empty());
}

TEST_CASE_FIXTURE(fixture, "an invalid subcommand discards a transaction") {
  for (auto* wrong : {"CONFIG GET", "CONFIG", "CLIENT KILL", "CLIENT NOPE", "CLIENT ID 1"}) {
    say("MULTI");
    say("SET a 1");
    CHECK(say(wrong).starts_with("-ERR"));
    CHECK(say("EXEC") == "-EXECABORT Transaction discarded because of previous errors.\r\n");
  }
  CHECK(services_.all.empty());
}

TEST_CASE_FIXTURE(fixture, "EXEC ends a transaction, and forgets the watched keys, also with a wrong number of arguments") {
  say("WATCH k");
  CHECK(say("EXEC now").empty()); // The error follows the reply to WATCH.
  report_list(0, {7});
  CHECK(out() == "+OK\r\n-EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command\r\n");
  say("MULTI");
  say("SET a 1");
  say("EXEC now");
  CHECK(out().empty());
  CHECK(say("EXEC") == "-ERR EXEC without MULTI\r\n");
  say("MULTI");
  say("EXEC");
  CHECK(submitted(1) == "transaction 0 commands");
}

TEST_CASE_FIXTURE(fixture, "an empty transaction is answered with an empty list") {
  say("MULTI");
  say("EXEC");
  report_list(0, {});
  CHECK(out() == "*0\r\n");
}

TEST_CASE_FIXTURE(fixture, "WATCH asks for versions, which EXEC carries; UNWATCH and EXEC forget them") {
  say("WATCH a b");
  CHECK(submitted(0) == "versions a b");
  say("MULTI"); // Arrives before the versions.
  report_list(0, {5, 0});
  CHECK(out() == "+OK\r\n+OK\r\n");
  say("EXEC");
  CHECK(submitted(1) == "transaction 0 commands a@5 b@0");
  report_list(1, {});
  out();
  say("WATCH a");
  report_list(2, {6});
  say("UNWATCH");
  say("MULTI");
  say("EXEC");
  CHECK(submitted(3) == "transaction 0 commands");
}

TEST_CASE_FIXTURE(fixture, "an EXEC that is given up ends its transaction") {
  say("WATCH k");
  report_list(0, {7});
  say("MULTI");
  CHECK(say("SET a 1").contains("QUEUED"));
  services_.full = true;
  CHECK(say("EXEC").empty());
  REQUIRE(subject.waits_for_session());
  subject.give_up("TRYAGAIN later");
  CHECK(out() == "-TRYAGAIN later\r\n");
  services_.full = false;
  CHECK(say("EXEC") == "-ERR EXEC without MULTI\r\n");
  CHECK(say("SET b 2").empty());
  CHECK(submitted(1) == "decide SET b 2");
}

TEST_CASE_FIXTURE(fixture, "after a failed WATCH, EXEC carries a version that no key has") {
  const std::string never = "@18446744073709551615";
  SUBCASE("WATCH got an error") {
    say("WATCH k other");
    subject.deliver_error(services_.all[0].origin.number, "TRYAGAIN later");
    CHECK(out() == "-TRYAGAIN later\r\n");
    say("MULTI\r\nSET k 1\r\nEXEC");
    CHECK(submitted(1) == "transaction 1 commands k" + never + " other" + never);
  }
  SUBCASE("the session was full") {
    services_.full = true;
    say("WATCH k");
    REQUIRE(subject.waits_for_session());
    subject.give_up("TRYAGAIN later");
    services_.full = false;
    say("MULTI\r\nSET k 1\r\nEXEC");
    CHECK(submitted(0) == "transaction 1 commands k" + never);
  }
  SUBCASE("UNWATCH clears the failure") {
    say("WATCH k");
    subject.deliver_error(services_.all[0].origin.number, "TRYAGAIN later");
    say("UNWATCH\r\nMULTI\r\nSET k 1\r\nEXEC");
    CHECK(submitted(1) == "transaction 1 commands");
  }
}

TEST_CASE_FIXTURE(fixture, "the reply to WATCH is OK for any number of versions") {
  say("SET x 1");
  say("WATCH " + std::string(100, 'k'));
  answer(0, "OK");
  report_list(1, std::vector<int64_t>(100, 7));
  CHECK(out() == "+OK\r\n+OK\r\n");
}

TEST_CASE_FIXTURE(fixture, "the limit for a transaction's reply includes the gateway's own text") {
  connection large_limit{9, {"127.0.0.1:1", "127.0.0.1:2"}, {100'000}, {}, services_, services_.shared};
  auto reply_to = [&](int commands) {
    std::string text = "MULTI\r\n";
    for (int i = 0; i < commands; ++i)
      text += "INFO\r\n";
    large_limit.receive(text + "EXEC\r\n", {});
    test::take_output(large_limit);
    builder<schema::Reply> of_machine;
    for (auto each : of_machine->initArray(static_cast<unsigned>(commands)))
      each.setBulk(as_data(""));
    auto built = of_machine.finish();
    large_limit.deliver(services_.all.back().origin.number, *built);
    return test::take_output(large_limit);
  };
  services_.information = std::string(1u << 20, 'x');
  CHECK(reply_to(59).size() > 59u << 20);
  auto refused = reply_to(100);
  CHECK(refused.starts_with("-ERR the transaction was performed, its reply is larger"));
  CHECK(refused.size() < 200);
  large_limit.receive("PING\r\n", {});
  CHECK(large_limit.output() == "+PONG\r\n");
}

TEST_CASE_FIXTURE(fixture, "pipelined transactions are in flight together, until one has a command of the gateway") {
  say("MULTI\r\nINCR a\r\nEXEC\r\nGET a\r\nMULTI\r\nINCR a\r\nINCR b\r\nEXEC");
  say("MULTI\r\nSELECT 1\r\nINCR a\r\nEXEC\r\nINCR c");
  CHECK(submitted(1) == "decide GET a");
  CHECK(submitted(2) == "transaction 2 commands");
  CHECK(submitted(3) == "transaction 1 commands");
  CHECK(submitted(4) == "nothing");
  report_list(0, {1});
  write_bulk(1, "1");
  report_list(2, {2, 1});
  CHECK(out() == "*1\r\n:1\r\n$1\r\n1\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:2\r\n:1\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n");
  CHECK(submitted(4) == "nothing");
  report_list(3, {1});
  CHECK(out() == "*2\r\n+OK\r\n:1\r\n");
  CHECK(submitted(4).ends_with(" 1 INCR c"));
}

} // namespace synod::connection_transaction_test
