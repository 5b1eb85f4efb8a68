// A script or transaction is performed whole, or changes nothing.
#include "machine_calls.hpp"
#include "scripts_fixture.hpp"

#include "synod/actors/role/running/fiber.hpp"

#include <doctest/doctest.h>

#include <clocale>

namespace synod::whole_scripts_test {

namespace {

/// Changes the store in every way that has a record in the undo log.
const std::string all_changes = R"(local r = redis.call
  r('set', 'new', 1, 'px', 9) r('incr', 'number') r('incr', 'number') r('append', 'text', 'tail') r('setbit', 'text', 3, 0)
  r('bitfield', 'text', 'set', 'u8', 9, 7, 'set', 'u8', 999, 7) r('persist', 'text') r('setrange', 'text', 1, 'yy') r('del', 'text')
  r('pexpire', 'list', 50) r('lpop', 'list', 5) r('rename', 'list', 'hash') r('lpush', 'hash', 'x') r('zpopmin', 'ranked')
  r('publish', 'news', 'x') r('move', 'number', 3) r('xadd', 'stream', '*', 'f', 'v') r('copy', 'stream', 'text', 'db', 9) )";

struct fixture : test::scripts_fixture, notification_sink {
  fixture() {
    context.sink = this;
    at(1000);
    for (auto* line : {"CONFIG|SET notify-keyspace-events KEA", "CONFIG|SET synod-change-feed 1000",
                       "CONFIG|SET synod-receipt-keys jobs", "RPUSH jobs job", "gateway|pop 1 BLPOP jobs 0", "SET number 1",
                       "SET text xxxxx PX 5000", "HSET hash f v", "ZADD ranked 1 m", "XADD stream * f v"})
      (*this)(line);
    with_numbers({"RPUSH", "list"}, 0, 300);
  }
  virtual ~fixture() = default;

  position emit(std::string_view) override { return {++notifications}; }

  /// Returns all that a client can observe.
  std::string content() {
    auto all = std::to_string(notifications) + ' ' + std::to_string(subject.receipts().size()) + ' '
               + std::to_string(subject.next_deadline().value_or(0));
    for (auto* line : {"MGET new number text", "PTTL text", "PTTL list", "LRANGE list 0 -1", "HGETALL hash", "ZRANGE ranked 0 -1",
                       "XINFO STREAM stream FULL", "XRANGE __synod_changes__ - +", "INFO keyspace",
                       "CONFIG|GET notify* maxmemory synod-change-feed"})
      all += (*this)(line);
    return all;
  }

  std::optional<std::string> exec(const std::vector<std::vector<std::string>>& commands) {
    subject.begin_transaction({});
    for (auto& command : commands)
      run(command);
    return subject.end_transaction();
  }

  uint64_t notifications = 0;
};

uint64_t finish(snapshot_source& source) {
  while (!test::next_chunk(source).empty()) {
  }
  return source.digest();
}

bool contains(const std::string& text, const char* part) {
  return text.find(part) != text.npos;
}

} // namespace

TEST_CASE_FIXTURE(fixture, "a script that stops after any command changes nothing, not even a snapshot in progress") {
  auto before = content();
  auto source = all_changes + "r('flushall') r('set', 'number', 7) r('flushdb') r('set', 'hash', 7) ";
  for (size_t end = 0; (end = source.find(')', end + 1)) != source.npos;) {
    auto expected = finish(*subject.begin_snapshot());
    auto snapshot = subject.begin_snapshot();
    REQUIRE(eval(source.substr(0, end + 1) + " string.rep('x', 1e9)").ends_with("nothing was changed"));
    REQUIRE(content() == before);
    REQUIRE(finish(*snapshot) == expected);
    subject.for_each_database([](auto& data) { data.check_invariants(); });
  }
}

TEST_CASE_FIXTURE(fixture, "a script changes nothing, at whichever charge its work runs out") {
  auto before = content();
  auto sha = run({"SCRIPT", "LOAD", all_changes}).substr(1);
  auto expected = finish(*subject.begin_snapshot());
  auto snapshot = subject.begin_snapshot();
  auto& limit = subject.bounds().script_work;
  for (limit = 0; run({"EVALSHA", sha, "0"}).starts_with(work_error); limit += 50) {
    subject.on_new_limit(redis::limit_warning::work);
    REQUIRE(content() == before);
  }
  CHECK(limit / 50 > 1000); // the number of stops
  CHECK((*this)("LLEN hash") == ":296");
  CHECK(finish(*snapshot) == expected);
}

TEST_CASE_FIXTURE(fixture, "each limit undoes a script or transaction, and names its setting") {
  run({"CONFIG|SET", "synod-script-memory", "4mb"});
  run({"CONFIG|SET", "synod-script-limit", "400000000"});
  auto before = content();
  for (auto [rest, part] : std::initializer_list<std::pair<const char*, const char*>>{
         {"local s = ('x'):rep(1e6) while true do s:find('y', 1, true) end", "synod-script-limit"},
         {"while true do string.rep('x', 1e5) end", "synod-script-memory"},
         {"for i = 1, 2000 do redis.pcall('copy', 'hash', i) end", "synod-script-memory"},
         {"local s = ('x'):rep(1e5) for i = 1, 99 do redis.pcall('publish', 'c', s) end", "synod-script-memory"},
         {"local s = ('x'):rep(1e5) for i = 1, 99 do redis.pcall('set', 'k', s) end", "synod-script-memory"},
         {"r('setrange', 0, 1e5, 'x') for i = 1, 99 do r('rename', i - 1, i) end", "synod-script-memory"},
         {"r('rename', 'hash', 0) for i = 1, 2000 do r('rename', i - 1, i) r('lset', i, 9, i) end", "synod-script-memory"},
         {"local s, t = ('x'):rep(1e6), {} for i = 1, 63 do t[i] = s end return t", "60 MiB"},
         {"redis.pcall('setrange', 'k', 1e8, 'x')", "proto-max-bulk-len"},
         {"redis.pcall('setbit', 'k', 1e9, 1)", "proto-max-bulk-len"},
       }) {
    auto source = all_changes + rest;
    CAPTURE(source);
    CHECK(contains(eval_alone(source), part));
    CHECK(contains(exec({{"CONFIG|SET", "maxmemory", "9gb"},
                         {"CONFIG|SET", "synod-change-feed", "0"},
                         {"CONFIG|SET", "notify-keyspace-events", ""},
                         {"EVAL", source, "0"},
                         {"FLUSHALL"}})
                     .value(),
                   part));
    subject.on_new_limit(redis::limit_warning::work);
    CHECK(content() == before);
  }
}

TEST_CASE_FIXTURE(fixture, "a script's own error keeps its earlier writes and their notifications") {
  auto before = notifications;
  CHECK(eval("redis.call('incr', 'number') redis.call('incr', 'list')").starts_with("-WRONGTYPE"));
  CHECK(notifications > before);
  CHECK_FALSE(exec({{"INCR", "number"}, {"EVAL", "error()", "0"}, {"INCR", "list"}, {"INCR", "number"}}));
  CHECK(run({"GET", "number"}) == "$4");
}

TEST_CASE_FIXTURE(fixture, "a waiter's notification is repeated if the first one was undone") {
  run({"CONFIG|SET", "synod-change-feed", "0"});
  run({"CONFIG|SET", "notify-keyspace-events", ""});
  auto before = notifications;
  CHECK(exec({{"RPUSH", "queue", "a"}, {"SETRANGE", "k", "100000000", "x"}}));
  run({"RPUSH", "queue", "b"});
  CHECK(notifications == before + 2); // the name of the key, and its hash
}

TEST_CASE_FIXTURE(fixture, "maxmemory applies only at the start of a transaction, and refuses it as a whole") {
  const std::vector<std::string> grow{"EVAL", "redis.call('rpush', 'jobs', ('x'):rep(1e5))", "0"};
  run({"CONFIG|SET", "maxmemory", "50kb"});
  CHECK_FALSE(exec({grow, grow, grow}));
  CHECK(contains(exec({{"LPOP", "jobs"}, grow}).value(), "OOM"));
  CHECK(contains(exec({grow, {"LPOP", "jobs"}}).value(), "OOM"));
  CHECK(eval("redis.pcall('set', 'k', 1) redis.call('lpop', 'jobs')").starts_with("-OOM"));
  CHECK(eval("return redis.pcall('set', 'k', 1).err:sub(1, 3)") == "$OOM");
  CHECK(run({"LLEN", "jobs"}) == ":3");
}

TEST_CASE_FIXTURE(fixture, "a transaction may change, rename and delete values that exceed its memory limit") {
  run({"CONFIG|SET", "synod-script-memory", "1mb"});
  for (auto* key : {"a", "b"})
    run({"RPUSH", key, std::string(2 << 20, 'x')});
  run({"SETRANGE", "bits", "8000000", "x"});
  CHECK_FALSE(exec(
    {{"RENAME", "a", "b"}, {"RPUSH", "b", "x"}, {"SETBIT", "bits", "9", "1"}, {"EXPIRE", "bits", "9"}, {"DEL", "b", "bits"}}));
}

TEST_CASE("the scripts of two replicas in one thread pause in turn, also while they are undone") {
  fixture replicas[2];
  fiber stacks[2];
  std::string results[2];
  auto locale = uselocale({});
  for (int i : {0, 1})
    stacks[i].start([&, i] {
      results[i] =
        replicas[i].eval("for i = 1, 2e4 do redis.call('set', i, i) end return #('x'):rep(" + std::to_string(i) + "e9)");
    });
  while (stacks[0].is_paused() || stacks[1].is_paused())
    for (int i : {0, 1}) {
      auto before = replicas[i].subject.work();
      if (stacks[i].is_paused())
        stacks[i].resume();
      REQUIRE(replicas[i].subject.work() - before < 2 * machine_work::work_per_turn);
      REQUIRE(uselocale({}) == locale);
    }
  CHECK(results[0] == ":0");
  CHECK(replicas[0]("DBSIZE") == ":20006");
  CHECK(replicas[1]("DBSIZE") == ":6");
  stacks[0].start([&] { replicas[0].eval("while true do pcall(string.gsub, 'x', '.', function() while true do end end) end"); });
  CHECK(stacks[0].is_paused()); // The destructor unwinds Lua's frames.
}

} // namespace synod::whole_scripts_test
