// Calls share the bytecode and the strings of their script, and cannot notice it.
#include "scripts_fixture.hpp"

#include <doctest/doctest.h>

using synod::test::scripts_fixture;

TEST_CASE_FIXTURE(scripts_fixture, "the heap of a call does not grow with the size of its script") {
  std::string unused;
  for (int i = 0; i < 1000; ++i)
    unused += "f(function() return 'text " + std::to_string(i) + "' end) ";
  auto heap_bytes_with = [&](std::string code) {
    return eval("if not KEYS then " + code + "end return collectgarbage('count') * 1024");
  };
  REQUIRE(heap_bytes_with("").starts_with(":"));
  CHECK(heap_bytes_with(unused) == heap_bytes_with(""));
}

TEST_CASE_FIXTURE(scripts_fixture, "shared bytecode equals that of a new compilation, also after the heap was overwritten") {
  const std::string function =
    "function(a, ...) local b = {1.5, 'text', a == nil, a == true}\n return function() return a, b end end";
  auto source = "local _ = ('x'):rep(1e5) return string.dump(" + function
                + ") == string.dump(loadstring('return ' .. ARGV[1], '@user_script')())";
  CHECK(run({"EVAL", source, "0", function}) == ":1");
}

TEST_CASE_FIXTURE(scripts_fixture,
                  "a computed string equals a shared one in every call, also after Lua's table of strings has grown") {
  auto source = "for i = 1, 5000 do local _ = 'k' .. i end return {'k' .. 7 == 'k7', ('x'):rep(40) == '" + std::string(40, 'x')
                + "', math['flo' .. 'or'] == math.floor, loadstring('return [[k7]]')() == 'k7', ARGV[1] == 'k7'}";
  std::vector<uint64_t> work_left;
  for (int i = 0; i < 3; ++i) {
    CHECK(run({"EVAL", source, "0", "k7"}) == "*:1 :1 :1 :1 :1 ");
    work_left.push_back(subject.budget().left());
    CHECK(work_left.back() == work_left.front());
    CHECK(eval("return 'k' .. 7 == 'k7'") == ":1");
    CHECK(eval("return 'k7' 'k8'").starts_with("-ERR Error compiling"));
  }
}

TEST_CASE("a script reaches the memory limit at the same size on a replica that has just restarted") {
  scripts_fixture used;
  REQUIRE(used.run({"CONFIG|SET", "synod-script-memory", "1mb"}) == "+OK");
  auto sha = used.run({"SCRIPT", "LOAD", "return #('x'):rep(ARGV[1])"}).substr(1);
  int fitting = 0, too_large = 1 << 20;
  while (fitting + 1 < too_large) {
    scripts_fixture restarted;
    REQUIRE(restarted.restore(used.chunks_of(used.subject)) == std::nullopt);
    restarted.at(1000); // Each command is part of a batch, which has the version.
    auto size = (fitting + too_large) / 2;
    auto reply = used.run({"EVALSHA", sha, "0", std::to_string(size)});
    CHECK(restarted.run({"EVALSHA", sha, "0", std::to_string(size)}) == reply);
    CHECK(restarted.subject.budget().left() == used.subject.budget().left());
    (reply.starts_with(":") ? fitting : too_large) = size;
  }
  CHECK(fitting > 0);
  CHECK(too_large < 1 << 20);
}
