#include "actors/replica/fresh_state.hpp"
#include "harness.hpp"

#include "synod/actors/client/operation_buffer.hpp"
#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/actors/role/machine/command_table.hpp"
#include "synod/apps/simulation/checks/history.hpp"

#include <doctest/doctest.h>

#include <deque>
#include <new>
#include <stdexcept>

namespace synod::execution_test {

using namespace synod::test;

namespace {

using outcome = execution::outcome;
using kind = outcome::kind;
using outcomes = std::vector<outcome>;

struct client_replies : execution::replies {
  bool wanted(uint64_t session) override { return session == waits; }
  bool can_send() override { return writable; }
  void send(builder<schema::CommandReplies>& part) override { replies.push_back(part.finish()); }

  uint64_t waits = 0;
  bool writable = true;
  std::vector<message<schema::CommandReplies>> replies;
};

struct answered : reply_sink<query_format> {
  bool can_send() override { return parts.size() < max_count; }
  void send(builder<schema::QueryReplies>& part) override { parts.push_back(part.finish()); }
  size_t max_count = SIZE_MAX;
  std::vector<message<schema::QueryReplies>> parts;
};

struct fixture {
  explicit fixture(replicated_state initial = fresh()) : subject{std::move(initial), running} {}

  std::vector<outcome> perform(std::vector<message<schema::Request>> requests, int64_t time = 0,
                               uint16_t rules = rules_versions.newest) {
    auto decided = pvalue_of({1, 0, 1}, subject.slot_out(), std::move(requests), time, 1, rules);
    while (true) {
      running.begin_turn();
      if (auto all = subject.perform(decided, client); !subject.is_in_batch())
        return all;
    }
  }
  std::vector<std::string> texts() const {
    std::vector<std::string> all;
    for (auto& part : client.replies)
      for (unsigned i = 0; i < part->getReplyCount(); ++i)
        all.push_back(simulation::reply_text(part->getReplies()[i]));
    return all;
  }

  runner running;
  execution subject;
  client_replies client;
};

constexpr uint64_t first_session = max_requests;

std::string unknown_in_version_1(const std::string& name) {
  return "ERR unknown command '" + name
         + "' in version 1 of the state machine; a command of a later version needs synod-ctl raise-version";
}

/// A cluster at version 1 with an open session, on a release of the state machine with orders.
struct release_fixture : fixture {
  explicit release_fixture(bool is_later = true) : fixture{fresh_with_orders(is_later)} {
    perform({open_request(5, true)}, 0, 1);
    client.waits = first_session;
  }
  void perform_under(cluster_version version) {
    builder<schema::Pvalue> pvalue;
    pvalue->setSlot(subject.slot_out());
    version.write(pvalue->initValue());
    subject.perform(pvalue.finish(), client);
  }
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a session's id consists of the slot and the index of its open request") {
  CHECK(perform({open_request(5), open_request(6)})
        == outcomes{{kind::opened, first_session, 5}, {kind::opened, first_session + 1, 6}});
  CHECK(perform({open_request(7), open_request(5)})
        == outcomes{{kind::opened, 2 * max_requests, 7}, {kind::opened, first_session, 5}});
  CHECK(subject.slot_out() == 3);
}

TEST_CASE_FIXTURE(fixture, "all commands are applied, but replies are built only for waiting clients") {
  perform({open_request(5), open_request(6)});
  client.waits = first_session + 1;
  auto done =
    perform({request_of(first_session, 1, {{"INCR", "n"}}), request_of(first_session + 1, 1, {{"INCR", "n"}, {"INCR", "n"}})});
  REQUIRE(client.replies.size() == 1);
  CHECK(client.replies[0]->getSession() == first_session + 1);
  CHECK(client.replies[0]->getFirstCid() == 1);
  CHECK(client.replies[0]->getReplies()[1].getInteger() == 3);
  CHECK(done == outcomes{{kind::performed, first_session, 2}, {kind::performed, first_session + 1, 3}});
}

TEST_CASE_FIXTURE(fixture, "a partly performed request continues with its first new command") {
  perform({open_request(5)});
  client.waits = first_session;
  perform({request_of(first_session, 1, {{"INCR", "n"}, {"INCR", "n"}})});
  perform({request_of(first_session, 2, {{"INCR", "n"}, {"INCR", "n"}})});
  REQUIRE(client.replies.size() == 2);
  CHECK(client.replies[1]->getFirstCid() == 3);
  CHECK(client.replies[1]->getReplies()[0].getInteger() == 3);
  CHECK(subject.commands_performed() == 3);
  CHECK(subject.commands_skipped() == 1);
}

TEST_CASE_FIXTURE(fixture, "a request counts as performed only when its last command is") {
  perform({open_request(5), request_of(first_session, 1, {{"INCR", "n"}})});
  CHECK(subject.is_performed(*request_of(first_session, 1, {{"INCR", "n"}})));
  CHECK_FALSE(subject.is_performed(*request_of(first_session, 1, {{"INCR", "n"}, {"INCR", "n"}})));
}

TEST_CASE_FIXTURE(fixture, "early, repeated and sessionless commands are skipped, and the outcomes report it") {
  auto done = perform({open_request(5), request_of(first_session, 2, {{"INCR", "n"}}), request_of(99, 1, {{"INCR", "n"}}),
                       request_of(first_session, 1, {{"INCR", "n"}}), request_of(first_session, 1, {{"INCR", "n"}})});
  CHECK(done
        == outcomes{{kind::opened, first_session, 5},
                    {kind::too_early, first_session, 2},
                    {kind::ended, 99, 1},
                    {kind::performed, first_session, 2},
                    {kind::performed, first_session, 2}});
  CHECK(subject.commands_performed() == 1);
}

TEST_CASE_FIXTURE(fixture, "a session that one of its commands closes has ended when its request is performed") {
  perform({open_request(5)});
  operation_writer operations;
  operations.command({"INCR", "n"});
  operations.close();
  operations.command({"INCR", "n"});
  CHECK(perform({request_of(first_session, 1, operations)})
        == outcomes{{kind::performed, first_session, 4}, {kind::ended, first_session}});
  CHECK(subject.commands_performed() == 2);
}

TEST_CASE_FIXTURE(fixture, "no command of a session is performed after the session was replaced") {
  perform({open_request(5), open_request(6)});
  auto before = request_of(first_session, 1, {{"INCR", "n"}});
  CHECK(perform({open_request(7, false, first_session), before})
        == outcomes{{kind::ended, first_session}, {kind::opened, 2 * max_requests, 7, true}, {kind::ended, first_session, 1}});
  CHECK(subject.commands_performed() == 0);
  CHECK(subject.sessions().size() == 2);
  // Repeating the open request opens and closes no further session.
  CHECK(perform({request_of(2 * max_requests, 1, {{"INCR", "n"}}), open_request(7, false, first_session)})
        == outcomes{{kind::performed, 2 * max_requests, 2}, {kind::opened, 2 * max_requests, 7}});
  CHECK(subject.sessions().next_cid(2 * max_requests) == 2);
}

TEST_CASE_FIXTURE(fixture, "a session can be replaced even if the table is full") {
  std::vector<message<schema::Request>> all;
  for (uint64_t number = 1; number <= session_table::limit; ++number)
    all.push_back(open_request(number));
  perform(all);
  CHECK(perform({open_request(100'000)}) == outcomes{{kind::opened, 0, 100'000}});
  CHECK(perform({open_request(100'000, false, first_session)}).back() == outcome{kind::opened, 3 * max_requests, 100'000, true});
}

TEST_CASE_FIXTURE(fixture, "a transaction is performed only if none of its watched keys has changed, not even the last one") {
  perform({open_request(5), request_of(first_session, 1, {{"SET", "a", "1"}, {"SET", "b", "1"}})}); // Versions 1 and 2.
  client.waits = first_session;
  auto is_performed = [&](uint64_t cid, uint64_t version_of_b) {
    operation_writer transaction;
    transaction.transaction(watched_keys{{"a", 1}, {"b", version_of_b}}, command_list{});
    perform({request_of(first_session, cid, transaction)});
    return client.replies.back()->getReplies()[0].isArray();
  };
  CHECK_FALSE(is_performed(3, 1));
  CHECK(is_performed(4, 2));
}

TEST_CASE_FIXTURE(fixture, "a client that flow control blocks gets errors which say that its commands were performed") {
  perform({open_request(5)});
  client.waits = first_session;
  client.writable = false;
  perform({request_of(first_session, 1, {{"SET", "k", "v"}, {"GET", "k"}})});
  REQUIRE(client.replies.size() == 1);
  CHECK(client.replies[0]->getReplyCount() == 2);
  CHECK(std::string{client.replies[0]->getReplies()[1].getError().cStr()} == commands_format::client_too_slow);
  CHECK(subject.commands_performed() == 2);
}

TEST_CASE_FIXTURE(fixture, "a query resumes where flow control stopped it, but a query with versions is never split") {
  perform({open_request(5), request_of(first_session, 1, {{"SET", "k", std::string(2 << 20, 'x')}})});
  auto request = query_of(3, {{"GET", "k"}, {"GET", "k"}, {"GET", "k"}});
  answered sink;
  sink.max_count = 2;
  CHECK(subject.answer(*request, 0, sink) == 2);
  sink.max_count = 9;
  CHECK(subject.answer(*request, 2, sink) == 3);
  REQUIRE(sink.parts.size() == 3);
  CHECK(sink.parts[2]->getFirst() == 2);
  CHECK(sink.parts[2]->getReplyCount() == 1);
  builder<schema::Query> with_versions{256};
  operation_writer operations;
  operations.command({"GET", "k"});
  operations.versions({"k"});
  operations.write(with_versions->initOperations());
  answered full;
  full.max_count = 0;
  CHECK(subject.answer(*with_versions.finish(), 0, full) == 2);
}

TEST_CASE_FIXTURE(fixture, "log time is the highest time of any batch, and expires sessions") {
  perform({open_request(5)}, 5000);
  perform({}, 4000);
  CHECK(subject.state().log_time == 5000);
  perform({}, 6001);
  CHECK(subject.sessions().size() == 0);
}

TEST_CASE_FIXTURE(fixture, "the number of an expired session can be reused") {
  perform({open_request(5)});
  CHECK(perform({open_request(5)}, 2000) == outcomes{{kind::opened, 2 * max_requests, 5}});
}

TEST_CASE_FIXTURE(fixture, "sessions are scanned for expiry once per hundredth of their lifetime, in log time") {
  perform({open_request(5)});
  perform({}, 995);
  perform({}, 1004);
  CHECK(subject.sessions().size() == 1);
  perform({}, 1005);
  CHECK(subject.sessions().size() == 0);
}

TEST_CASE_FIXTURE(fixture, "a session keeps all results of a large request") {
  constexpr size_t count = 256;
  perform({open_request(5, true)});
  perform({request_of(first_session, 1, std::vector<std::vector<std::string>>(count, {"INCR", "n"}))});
  CHECK(subject.sessions().result(first_session, 1)->getInteger() == 1);
  CHECK(subject.sessions().result(first_session, count)->getInteger() == count);
}

TEST_CASE("requests under unsupported rules are not performed, but a no-op needs no version") {
  auto before = set_violation_handler([](auto invariant, auto&) { throw std::runtime_error{std::string{invariant}}; });
  for (auto rules : {rules_versions.oldest - 1, rules_versions.newest + 1}) {
    fixture x;
    test::state_of(x.subject).version = {};
    x.perform({}, 0, 0);
    CHECK_THROWS_WITH(x.perform({open_request(5)}, 0, static_cast<uint16_t>(rules)), "version");
    CHECK(x.subject.slot_out() == 2);
    CHECK(x.subject.sessions().size() == 0);
  }
  set_violation_handler(before);
}

TEST_CASE("the releases with and without a later command refuse it with the same reply") {
  for (auto is_later : {false, true}) {
    release_fixture x{is_later};
    x.perform({request_of(first_session, 1, {{"ORDER", "7"}, {"ORDER"}, {"TOTAL"}})});
    CHECK(x.texts() == std::vector<std::string>{unknown_in_version_1("ORDER"), unknown_in_version_1("ORDER"), "0"});
  }
}

TEST_CASE_FIXTURE(release_fixture, "a batch raises the version in use, and neither a no-op nor an earlier version lowers it") {
  perform_under({rules_versions.newest, 2});
  perform_under({});
  perform({request_of(first_session, 1, {{"ORDER", "7"}})}, 0, 1);
  CHECK(texts() == std::vector<std::string>{"7"});
  CHECK(subject.state().version == cluster_version{rules_versions.newest, 2});
  CHECK(subject.state().machine_version() == 2);
}

TEST_CASE("a release stops at a version of the state machine that it does not support") {
  auto before = set_violation_handler([](auto, auto& text) { throw std::runtime_error{std::string{text}}; });
  release_fixture x{false};
  CHECK_THROWS_WITH(x.perform_under({1, 2}), doctest::Contains("upgrade this node"));
  CHECK(x.subject.slot_out() == 2);
  set_violation_handler(before);
}

TEST_CASE("a transaction with an unknown command performs nothing") {
  release_fixture x;
  operation_buffer packed;
  packed.add([](auto& to) {
    to.transaction(std::map<std::string, uint64_t>{}, std::vector<std::vector<std::string>>{{"INCR", "n"}, {"ORDER", "7"}});
  });
  x.perform({packed.take_request(first_session, 1), request_of(first_session, 2, {{"INCR", "n"}})});
  CHECK(x.texts().front().starts_with("EXECABORT"));
  CHECK(x.texts().back() == "1");
}

/// A state machine whose APPEND changes the state and then throws. The appended value selects the exception.
struct failing : string_machine {
  machine_traits traits() override { return {all}; }
  void apply(arguments command, reply result, context& at) override {
    string_machine::apply(command, result, at);
    if (command[0] == "APPEND" && command[2] == "memory")
      throw std::bad_alloc{};
    if (command[0] == "APPEND" && command[2] == "nothing")
      throw 5;
    if (command[0] == "APPEND")
      throw std::runtime_error{"a bad day"};
  }
  std::vector<command_spec> all{
    {"append", 3, command_spec::write}, {"incr", 2, command_spec::write}, {"get", 2, command_spec::read}};
};

replicated_state failing_state() {
  auto state = fresh();
  state.machine = std::make_unique<failing>();
  return state;
}

TEST_CASE("a command that throws returns an error, and its changes remain") {
  fixture x{failing_state()};
  std::vector<std::string> log;
  x.subject.on_failed = [&](auto& text) { log.push_back(text); };
  x.perform({open_request(5)});
  x.client.waits = first_session;
  x.perform({request_of(first_session, 1, {{"APPEND", "k", "v"}, {"GET", "k"}, {"INCR", "n"}})});
  CHECK(x.texts() == std::vector<std::string>{command_failed_error, "\"v\"", "1"});
  REQUIRE(log.size() == 1);
  CHECK(log[0] == "slot 2: command 'APPEND' has thrown: a bad day");
  CHECK(x.subject.state().commands_failed == 1);
}

TEST_CASE("an exception that may be specific to this host propagates, with slot and command") {
  for (auto* what : {"memory", "nothing"}) {
    fixture x{failing_state()};
    x.perform({open_request(5)});
    std::string error_text;
    try {
      x.perform({request_of(first_session, 1, {{"APPEND", "k", what}})});
    } catch (const std::exception& thrown) {
      error_text = thrown.what();
    }
    CHECK(error_text.starts_with("slot 2: command 'APPEND' has thrown: "));
  }
}

TEST_CASE_FIXTURE(fixture, "an unknown command or a wrong arity returns an error and does not count as failed") {
  perform({open_request(5)});
  client.waits = first_session;
  perform({request_of(first_session, 1, {{"nope"}, {"INCR"}, {"INCR", "n"}})});
  CHECK(texts() == std::vector<std::string>{unknown_in_version_1("nope"), wrong_arity_error("incr"), "1"});
  CHECK(subject.state().commands_failed == 0);
}

TEST_CASE_FIXTURE(fixture, "an oversized reply to a command becomes an error and does not affect other replies") {
  perform({open_request(5), request_of(first_session, 1, {{"SET", "k", std::string(7u << 20, 'x')}})});
  client.waits = first_session;
  std::vector<std::string> mget{"MGET"};
  mget.insert(mget.end(), 60, "k");
  perform({request_of(first_session, 2, {{"INCR", "n"}, mget, {"INCR", "n"}})});
  std::vector<schema::Reply::Reader> replies;
  for (auto& part : client.replies) {
    CHECK(part.size_bytes() < 1u << 20);
    for (unsigned i = 0; i < part->getReplyCount(); ++i)
      replies.push_back(part->getReplies()[i]);
  }
  REQUIRE(replies.size() == 3);
  CHECK(replies[0].getInteger() == 1);
  CHECK(std::string{replies[1].getError().cStr()} == commands_format::too_large);
  CHECK(replies[2].getInteger() == 2);
}

TEST_CASE_FIXTURE(fixture, "a batch of expensive commands takes several turns, in which nothing can be read") {
  perform({open_request(5)});
  client.waits = first_session;
  std::vector<std::string> expensive{"SETRANGE", "k", "8000000", "x"};
  auto decided =
    pvalue_of({1, 0, 1}, 2, {request_of(first_session, 1, {expensive, {"DEL", "k"}, expensive, {"INCR", "n"}}), open_request(6)});
  for (size_t answered_commands : {1, 3}) {
    CHECK(subject.perform(decided, client).empty());
    CHECK(texts().size() == answered_commands);
    CHECK(subject.slot_out() == 2);
    CHECK_FALSE(running.present_turn().allows_batches());
    running.begin_turn();
    CHECK_FALSE(subject.can_read());
  }
  CHECK(subject.perform(decided, client)
        == outcomes{{kind::performed, first_session, 5}, {kind::opened, 2 * max_requests + 1, 6}});
  CHECK(texts() == std::vector<std::string>{"8000001", "1", "8000001", "1"});
  CHECK(subject.commands_skipped() == 0);
  CHECK(running.batch_work() > 16'000'000);
  CHECK(subject.can_read());
  CHECK_FALSE(running.present_turn().allows_batches()); // Reads get their moment.
}

TEST_CASE_FIXTURE(fixture, "an oversized reply to a read becomes an error and does not affect other replies") {
  perform({open_request(5), request_of(first_session, 1, {{"SET", "k", std::string(7u << 20, 'x')}})});
  answered sink;
  auto mget = [](size_t keys) {
    std::vector<std::string> command{"MGET"};
    command.insert(command.end(), keys, "k");
    return command;
  };
  auto request = query_of(1, {{"STRLEN", "k"}, mget(8), mget(9), mget(200'000), {"STRLEN", "k"}});
  for (unsigned next = 0; next < 5; running.begin_turn())
    next = subject.answer(*request, next, sink);
  std::vector<schema::Reply::Reader> replies;
  for (auto& part : sink.parts)
    for (unsigned i = 0; i < part->getReplyCount(); ++i)
      replies.push_back(part->getReplies()[i]);
  REQUIRE(replies.size() == 5);
  CHECK(replies[1].getArray().size() == 8);
  CHECK(replies[2].isError());
  CHECK(std::string{replies[3].getError().cStr()} == query_format::too_large);
  CHECK(replies[4].getInteger() == 7 << 20);
}

TEST_CASE("the size limit for kept results is the same whether or not a client waits") {
  auto kept = [](bool waits, size_t bytes) {
    fixture one;
    one.perform({open_request(5, true), request_of(first_session, 1, {{"SET", "k", std::string(bytes, 'x')}})});
    one.client.waits = waits ? first_session : 0;
    one.perform({request_of(first_session, 2, {{"GETSET", "k", "y"}})});
    if (waits)
      CHECK(one.client.replies.at(0)->getReplies()[0].getBulk().size() == bytes);
    return bool{one.subject.sessions().result(first_session, 2)};
  };
  for (auto bytes : {session_table::result_limit_bytes - 100, session_table::result_limit_bytes + 1, size_t{4} << 20})
    CHECK(kept(true, bytes) == kept(false, bytes));
  CHECK(kept(false, session_table::result_limit_bytes - 100));
  CHECK_FALSE(kept(false, session_table::result_limit_bytes + 1));
}

namespace {

/// Checks that each command is prefetched before it is applied.
class prefetching_machine : public string_machine {
public:
  void prefetch(std::span<const arguments> commands) const override {
    max_count = std::max(max_count, commands.size());
    for (auto& command : commands)
      prefetched.emplace_back(command[1]);
  }
  void apply(arguments command, reply, context&) override {
    REQUIRE_FALSE(prefetched.empty());
    CHECK(prefetched.front() == command[1]);
    prefetched.pop_front();
    ++performed;
  }

  mutable std::deque<std::string> prefetched;
  mutable size_t max_count = 0;
  size_t performed = 0;
};

} // namespace

TEST_CASE("every command is prefetched before it is applied, in groups of bounded size") {
  auto state = fresh();
  auto owned = std::make_unique<prefetching_machine>();
  auto& machine = *owned;
  state.machine = std::move(owned);
  runner running;
  execution subject{std::move(state), running};
  client_replies client;
  operation_writer operations;
  for (int i = 0; i < 40; ++i) {
    operations.command({"GET", std::to_string(i)});
    operations.keep_alive();
  }
  subject.perform(pvalue_of({1, 0, 1}, 1, {open_request(5), request_of(first_session, 1, operations)}), client);
  CHECK(machine.performed == 40);
  CHECK(machine.prefetched.empty());
  CHECK(machine.max_count > 1);
  CHECK(machine.max_count <= machine_work::max_prefetched);
}

TEST_CASE("a kept result contains nothing of the previous result") {
  struct terse_machine : string_machine {
    void apply(arguments command, reply result, context& at) override {
      if (command[0] == "DEL")
        return;
      string_machine::apply(command, result, at);
      result.shape(schema::Reply::Shape::DECIMAL);
    }
  };
  auto state = fresh();
  state.machine = std::make_unique<terse_machine>();
  fixture one{std::move(state)};
  one.perform({open_request(5, true), request_of(first_session, 1, {{"INCR", "z"}, {"DEL", "z"}})});
  CHECK(one.subject.sessions().result(first_session, 1)->getShape() == schema::Reply::Shape::DECIMAL);
  CHECK(one.subject.sessions().result(first_session, 2)->getShape() == schema::Reply::Shape::PLAIN);
  CHECK(one.subject.sessions().result(first_session, 2)->isNil());
}

} // namespace synod::execution_test
