// A connection in a blocking command, with subscriptions, or in another database.
#include "apps/store/gateway/connection_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::connection_listening_test {

namespace {

using namespace std::chrono_literals;

struct fixture : test::connection_fixture {
  void find_nothing(size_t index) {
    give(index, [](auto reply) { reply.setNoArray(); });
    subject.resume();
  }
  void wake() {
    services_.waiting.wake_all();
    subject.resume();
  }
  void fail(size_t index, const char* error) {
    subject.deliver_error(services_.all[index].origin.number, error);
    subject.resume();
  }
  void pass(std::chrono::milliseconds time) {
    services_.now += time;
    subject.resume();
  }
  /// Returns all confirmations that the connection has asked for.
  const std::vector<ticket>& confirmations() {
    while (auto next = services_.listening.take_confirmed(connection::time_point::max()))
      confirmed.push_back(*next);
    return confirmed;
  }
  /// Lets the feed reach `after_messages`.
  void deliver_all_messages() {
    builder<schema::Notifications> page;
    page->setOutcome(schema::Notifications::Outcome::DELIVERED);
    after_messages.write(page->initNext());
    services_.listening.on_page(page.finish());
  }
  /// Leaves the second attempt of a BLPOP in flight.
  void retry_pop() {
    say("BLPOP q 2\r\nPING");
    find_nothing(0);
    CHECK(submitted(1) == "nothing");
    wake();
    REQUIRE(submitted(1) == "decide gateway|retry 0 gateway|pop 1 BLPOP q 2");
  }

  static constexpr position after_messages{12, 0, 77};
  std::vector<ticket> confirmed;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "new input does not overtake the input that arrived during a wait") {
  say("BLPOP q 0");
  say("ECHO a");
  subject.pause(true);
  answer(0, "element");
  CHECK(say("ECHO b") == "+element\r\n");
  subject.pause(false);
  subject.resume();
  CHECK(out() == "$1\r\na\r\n$1\r\nb\r\n");
}

TEST_CASE_FIXTURE(fixture, "a waiter has one attempt in flight, and does not time out during it") {
  retry_pop();
  wake();
  pass(5s);
  CHECK(submitted(2) == "nothing");
  CHECK(out().empty());
  SUBCASE("it gets the element") {
    answer(1, "element");
    CHECK(out() == "+element\r\n+PONG\r\n");
  }
  SUBCASE("it times out afterwards") {
    find_nothing(1);
    CHECK(out() == "*-1\r\n+PONG\r\n");
  }
  CHECK(services_.waiting.empty());
}

TEST_CASE_FIXTURE(fixture, "after an unknown outcome, a waiter gets the error and never pops again") {
  retry_pop();
  fail(1, "UNKNOWN no majority");
  CHECK(out() == "-UNKNOWN no majority\r\n+PONG\r\n");
  wake();
  CHECK(submitted(2) == "nothing");
}

TEST_CASE_FIXTURE(fixture, "a pop whose result was lost recovers it, even after its timeout") {
  retry_pop();
  give(1, [](auto reply) { reply.setError(result_not_kept_error); });
  pass(5s);
  REQUIRE(submitted(2) == "decide gateway|retry 0 gateway|recover 1 BLPOP q 2");
  SUBCASE("it gets the element") {
    answer(2, "element");
    CHECK(out() == "+element\r\n+PONG\r\n");
  }
  SUBCASE("a refused recovery does not hide the earlier attempt") {
    fail(2, "DISKFULL the command was not performed");
    CHECK(out().starts_with("-ERR the command was performed"));
    CHECK(services_.receipts.has_unsent());
  }
}

TEST_CASE_FIXTURE(fixture, "a pop is repeated without a receipt if the store's version has none for it") {
  say("BZPOPMIN z 0");
  REQUIRE(submitted(0) == "decide gateway|attempt 0 gateway|pop 0 BZPOPMIN z 0");
  give(0, [](auto reply) { reply.setError("ERR syntax error"); });
  subject.resume();
  REQUIRE(submitted(1) == "decide gateway|attempt 0 BZPOPMIN z 0");
  find_nothing(1);
  wake();
  REQUIRE(submitted(2) == "decide gateway|retry 0 BZPOPMIN z 0");
  find_nothing(2);
  pass(receipt_tracker::version_check_interval);
  wake();
  CHECK(submitted(3) == "decide gateway|retry 0 gateway|pop 1 BZPOPMIN z 0");
  CHECK(out().empty());
}

TEST_CASE_FIXTURE(fixture, "a retry that was not performed is repeated after a pause") {
  retry_pop();
  fail(1, "DISKFULL the command was not performed");
  CHECK(submitted(2) == "nothing");
  pass(500ms);
  CHECK(submitted(2) == submitted(1));
  CHECK(out().empty());
}

TEST_CASE_FIXTURE(fixture, "a waiter keeps reading, and pops nothing after the end of its input") {
  say("BLPOP q 0\r\nBLPOP q 0");
  find_nothing(0);
  CHECK(subject.wants_input());
  subject.end_input();
  wake();
  CHECK(submitted(1) == "nothing");
  CHECK(subject.finished());
  CHECK(out().empty());
}

TEST_CASE_FIXTURE(fixture, "a wait ends when the connection could no longer notice the end of its input") {
  say("BLPOP q 0");
  find_nothing(0);
  subject.receive(std::string(2 << 20, '\n'), {});
  wake();
  CHECK(submitted(1) == "nothing");
  CHECK(out().starts_with("-ERR too much input"));
}

TEST_CASE_FIXTURE(fixture, "an attempt is not queued while the gateway has no session") {
  services_.has_session = false;
  say("BLPOP q 0");
  CHECK(subject.waits_for_session());
  subject.end_input();
  services_.has_session = true;
  subject.resume();
  CHECK(submitted(0) == "nothing");
}

TEST_CASE_FIXTURE(fixture, "XREAD resolves $ once, and takes no slot") {
  say("SELECT 4\r\nXREAD BLOCK 0 STREAMS a b $ 7");
  CHECK(submitted(0) == "read gateway|attempt 4 XREAD BLOCK 0 STREAMS a b $ 7");
  write_bulk(0, "5-1 7-0");
  wake();
  CHECK(submitted(1) == "read gateway|retry 4 XREAD BLOCK 0 STREAMS a b 5-1 7-0");
}

TEST_CASE_FIXTURE(fixture, "a SELECT in a transaction applies to the commands after it") {
  say("MULTI\r\nGET a\r\nSELECT 2\r\nGET b");
  auto& queued = subject.view().queue.commands();
  CHECK(queued.front().args == std::vector<std::string>{"GET", "a"});
  CHECK(queued.back().args == std::vector<std::string>{"gateway|select", "2", "GET", "b"});
  say("DISCARD\r\nGET c");
  CHECK(submitted(0) == "read GET c");
  CHECK(say("gateway|select 2 GET c").empty());
  answer(0, "x");
  CHECK(out().starts_with("+x\r\n-ERR unknown command"));
}

TEST_CASE_FIXTURE(fixture, "a subscription starts and ends with a read, and messages wait for its confirmation") {
  say("SUBSCRIBE news\r\nGET k");
  CHECK(submitted(0) == "read synod.at");
  CHECK(services_.subscribed.client_count() == 0);
  give(0, [](auto reply) { reply.initArray(2)[0].setBulk(as_data(to_string(position{9}))); });
  subject.push({redis::channel_kind::plain, "news", "x"}, std::nullopt);
  subject.resume();
  CHECK(out().empty());
  subject.confirm(confirmations().at(0).number);
  CHECK(out().starts_with(
    "*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$1\r\nx\r\n-ERR Can't execute 'get'"));
  say("UNSUBSCRIBE");
  give(1, [](auto reply) { reply.initArray(2)[0].setBulk(as_data(to_string(after_messages))); });
  subject.resume();
  CHECK(services_.subscribed.client_count() == 1);
  deliver_all_messages();
  subject.resume();
  CHECK(services_.subscribed.client_count() == 0);
}

TEST_CASE_FIXTURE(fixture, "the read of a SUBSCRIBE does not wait for earlier changes of subscriptions") {
  constexpr size_t rounds = 2 * reply_queue::initial_pending;
  for (size_t i = 0; i < rounds; ++i)
    say("SUBSCRIBE old\r\nUNSUBSCRIBE old");
  say("SUBSCRIBE new\r\nPING");
  for (size_t i = 0; i <= 2 * rounds; ++i) {
    REQUIRE(submitted(i) == "read synod.at");
    give(i, [&](auto reply) { reply.initArray(2)[0].setBulk(as_data(to_string(i == 0 ? position{9} : after_messages))); });
  }
  CHECK(confirmations().size() == 1);
  deliver_all_messages();
  subject.resume();
  for (auto& origin : confirmations())
    subject.confirm(origin.number);
  CHECK(out().ends_with("$3\r\nold\r\n:0\r\n*3\r\n$9\r\nsubscribe\r\n$3\r\nnew\r\n:1\r\n*2\r\n$4\r\npong\r\n$0\r\n\r\n"));
  test::take_output(subject);
  CHECK(subject.waiting_bytes() == 0);
}

TEST_CASE_FIXTURE(fixture, "a protocol error follows the confirmation of an earlier SUBSCRIBE") {
  CHECK(say("SUBSCRIBE a\r\n*x").empty());
  give(0, [](auto reply) { reply.initArray(2)[0].setBulk(as_data(to_string(position{9}))); });
  subject.confirm(confirmations().at(0).number);
  CHECK(out().starts_with("*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n-ERR Protocol error"));
  CHECK(subject.finished());
}

TEST_CASE_FIXTURE(fixture, "CLIENT REPLY silences the replies of one command, or of all") {
  CHECK(say("CLIENT REPLY SKIP\r\nSET a 1\r\nPING").empty());
  answer(0, "OK");
  CHECK(out() == "+PONG\r\n");
  CHECK(say("CLIENT REPLY OFF\r\nPING\r\nNOSUCH\r\nCLIENT REPLY ON") == "+OK\r\n");
}

TEST_CASE_FIXTURE(fixture, "WAIT reports the copies of a quorum, unless the outcome of the last write is unknown") {
  services_.set_accept_quorum(3);
  CHECK(say("SET k 1\r\nWAIT 1 0\r\nWAITAOF 1 1 0").empty());
  fail(0, "UNKNOWN");
  CHECK(out() == "-UNKNOWN\r\n:0\r\n*2\r\n:0\r\n:0\r\n");
  CHECK(say("SET k 1\r\nWAIT 1 0\r\nWAITAOF 1 2 0").empty());
  answer(1, "OK");
  CHECK(out() == "+OK\r\n:2\r\n*2\r\n:1\r\n:2\r\n");
  for (auto* invalid : {"WAIT x 0", "WAIT 1 -1", "WAITAOF 2 0 0", "WAITAOF 1 x 0", "WAITAOF 1 1 x"})
    CHECK(say(invalid).starts_with("-ERR"));
}

TEST_CASE_FIXTURE(fixture, "WAIT for more copies than a quorum has") {
  services_.set_accept_quorum(2);
  SUBCASE("lasts until its timeout") {
    CHECK(say("WAIT 2 500\r\nPING").empty());
    pass(499ms);
    CHECK(out().empty());
    pass(1ms);
    CHECK(out() == ":1\r\n+PONG\r\n");
  }
  SUBCASE("lasts until the client leaves, if it has no timeout") {
    say("WAIT 2 0");
    pass(24h);
    CHECK((out().empty() && subject.wants_input()));
    subject.end_input();
    subject.resume();
    CHECK(subject.finished());
  }
  SUBCASE("returns at once in a transaction") {
    say("MULTI\r\nWAIT 2 0\r\nEXEC");
    report_list(0, {});
    CHECK(out() == "*1\r\n:1\r\n");
  }
}

} // namespace synod::connection_listening_test
