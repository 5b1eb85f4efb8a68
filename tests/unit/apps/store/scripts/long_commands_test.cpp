// Commands on whole collections share the limits of scripts, and a problem warns before those limits.
#include "machine_calls.hpp"
#include "scripts_fixture.hpp"

#include "synod/actors/role/running/fiber.hpp"
#include "synod/apps/store/collections/members.hpp"

#include <doctest/doctest.h>

namespace synod::long_store_commands_test {

namespace {

struct fixture : test::scripts_fixture {
  fixture() {
    subject.bounds() = {};
    at(1000);
  }

  void fill() {
    with_numbers({"ZADD", "ranked"}, 0, 20'000, 2);
    with_numbers({"SADD", "set"}, 0, 20'000);
    with_numbers({"RPUSH", "list"}, 0, 2, 10'000);
  }

  /// Returns a command that counts a million units for each operand, but needs little real time.
  std::vector<std::string> union_of(size_t operands) {
    run({"SADD", "wide", std::string(1'000'000, 'x')});
    std::vector<std::string> words{"SUNIONSTORE", "united"};
    words.insert(words.end(), operands, "wide");
    return words;
  }

  /// Returns the texts of all present problems.
  std::string problems() {
    status_entries all;
    subject.describe(all);
    builder<schema::RoleStatus> status;
    all.write("store", *status);
    std::string texts;
    for (auto problem : status->asReader().getProblems())
      texts += problem.getText().cStr();
    return texts;
  }
};

uint64_t digest_of(snapshot_source& source) {
  while (!test::next_chunk(source).empty()) {
  }
  return source.digest();
}

} // namespace

TEST_CASE_FIXTURE(fixture, "a long command has the budget of a script") {
  CHECK(run(union_of(2100)).ends_with("raise synod-script-limit"));
  CHECK(run({"EXISTS", "united"}) == ":0");
  CHECK(run(union_of(300)).starts_with("-TRYAGAIN"));
  CHECK(problems().starts_with("command sunionstore has recently failed"));
  at(11'000);
  CHECK(run(union_of(300)) == ":1");
  CHECK(eval("local t = {} for i = 1, 300 do t[i] = 'wide' end return redis.call('sunionstore', 'united', unpack(t))") == ":1");
}

TEST_CASE_FIXTURE(fixture, "a command that is refused before its work causes no restriction") {
  run({"SADD", "one", "member"});
  CHECK(eval("return redis.call('srandmember', 'one', -1e8)").contains("exceeds the work limit"));
  CHECK_FALSE(subject.busy_until());
}

TEST_CASE_FIXTURE(fixture, "a read neither causes a restriction nor suffers from one") {
  auto read_union = [this](size_t operands) {
    auto words = union_of(operands);
    words.front() = "SUNION";
    return run(words);
  };
  CHECK(read_union(2100).ends_with("raise synod-script-limit"));
  CHECK_FALSE(subject.busy_until());
  run(union_of(2100));
  CHECK(subject.busy_until() == 11'000);
  CHECK(read_union(300).front() == '*');
}

TEST_CASE_FIXTURE(fixture, "low settings leave a long command the budget of other commands") {
  run({"config|set", "synod-script-limit", "1000000"});
  run({"config|set", "synod-script-memory", "1mb"});
  CHECK(run(union_of(10)) == ":1");
}

TEST_CASE_FIXTURE(fixture, "the reply and the memory of a long command stay limited") {
  run({"SET", "value:1", std::string(8u << 20, 'x')});
  with_numbers({"RPUSH", "ones"}, 1, 2, 70);
  CHECK((*this)("SORT_RO ones LIMIT 0 8 GET value:*") == std::string{"-"} + redis::work_budget::exceeded_error);
  CHECK((*this)("SORT ones GET value:* STORE all").ends_with("raise synod-script-memory"));
  CHECK(run({"EXISTS", "all"}) == ":0");
}

TEST_CASE_FIXTURE(fixture, "a snapshot that continues within a long command has the earlier state") {
  fill();
  fiber stack;
  for (auto line : std::initializer_list<std::pair<std::string, std::string>>{
         {"ZUNIONSTORE other 2 ranked set", ":20000"},
         {"ZREMRANGEBYRANK ranked 5000 14999", ":10000"},
         {"EVAL \"return redis.call('zremrangebyrank', 'other', 0, 9999)\" 0", ":10000"},
         {"SINTERSTORE set set set", ":20000"},
         {"SORT set STORE sorted", ":20000"},
         {"LREM list 0 1", ":10000"}}) {
    CAPTURE(line.first);
    auto before = digest_of(*subject.begin_snapshot());
    auto source = subject.begin_snapshot();
    stack.start([&] { CHECK((*this)(line.first) == line.second); });
    CHECK(stack.is_paused());
    CHECK(digest_of(*source) == before);
    CHECK(test::scripts_fixture{}.eval("return 1") == ":1"); // Another replica may share the thread.
    while (stack.is_paused())
      stack.resume();
  }
  CHECK((*this)("ZMSCORE ranked 4999 5000 14999 15000") == "*$4999 nil nil $15000 ");
  CHECK((*this)("ZRANGE ranked 4999 5000") == "*$4999 $15000 ");
}

TEST_CASE_FIXTURE(fixture, "one match of a long command cannot use the time that earlier matches have left") {
  for (int i = 0; i < 100; ++i)
    run({"SADD", "set", std::to_string(i) + std::string(200'000, 'x')});
  std::string slow(12'000, 'a');
  while (redis::member_hash(slow) < UINT32_MAX / 10 * 9) // The scan finds this member late.
    slow += 'a';
  run({"SADD", "set", slow});
  CHECK(run({"SSCAN", "set", "0", "MATCH", "a*" + std::string(3000, 'a') + "b"}) == "-ERR the pattern takes too long to match");
}

TEST_CASE_FIXTURE(fixture, "a problem names a script or command that has used half of a limit, and the setting") {
  auto steps = [](int count) { return fmt::format("local s = ('x'):rep(5e5) for i = 1, {} do s:find('y', 1, true) end", count); };
  run({"config|set", "synod-script-limit", "100000000"});
  eval(steps(20));
  CHECK(problems() == "");
  CHECK(eval(steps(30)) == "nil");
  CHECK(problems().starts_with("script " + redis::sha1_of(steps(30)) + " has recently used 6"));
  CHECK(problems().contains("synod-script-limit"));
  run({"config|set", "synod-script-memory", "1500kb"});
  CHECK(problems().contains("synod-script-limit")); // The other limit does not help that script.
  run({"config|set", "synod-script-limit", "100000000"});
  CHECK(problems() == "");
  CHECK(eval("local s = ('x'):rep(1e5) for i = 1, 7 do local t = s .. i end") == "nil");
  CHECK(problems().contains("synod-script-memory"));
  run(union_of(150));
  at(5'000'000);
  CHECK(problems().starts_with("command sunionstore"));
  at(5'000'000 + redis::limit_warning::length_ms);
  CHECK(problems() == "");
}

} // namespace synod::long_store_commands_test
