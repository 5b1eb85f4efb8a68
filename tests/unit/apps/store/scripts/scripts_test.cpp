// Scripts give equal results everywhere. tests/end_to_end/scripts_test.py compares their replies with those of Redis.
#include "scripts_fixture.hpp"

#include <doctest/doctest.h>
#include <mpfr.h>

#include <cmath>

using synod::test::scripts_fixture;

TEST_CASE("a script's result and work depend neither on earlier scripts nor on addresses") {
  const std::string order = " local r = '' for _, v in pairs(t) do r = r .. v .. ',' end return r";
  scripts_fixture fresh, used;
  for (auto& source : std::vector<std::string>{
         "local t = {} for i = 1, 12 do t[{}] = i end" + order,
         "local t = {[pairs] = 0} for i = 1, 15 do t['k' .. i] = i end t[pairs] = nil" + order,
         "return tostring({}) .. tostring(pairs) .. tostring(cjson.null)", "return tostring(collectgarbage('count')) .. gcinfo()",
         "local t = setmetatable({}, {__mode = 'v'}) for i = 1, 9000 do t[i] = {} end return #t", "return cjson.encode(1 / 3)",
         "return ('x'):len() .. tostring(rawget(_G, 'left'))", "return math.random(1e9)",
         "local t = setmetatable({}, getmetatable('').__index) return tostring(t.absent) .. tostring(t.absent)",
         "local n = 0 for i = 1, 1e9 do n = redis.call('incr', 'n') end"}) {
    used.eval("cjson.encode_number_precision(3) rawset(_G, 'left', 1) getmetatable('').__index.len = nil math.random()");
    used.eval("return setmetatable({}, getmetatable('').__index).absent"); // Lua notes that this table has no __index.
    used.run({"SCRIPT", "LOAD", source});                                  // Only this replica has compiled it.
    for (auto* each : {&fresh, &used})
      each->at(2000);
    CHECK_MESSAGE(fresh.eval(source) == used.eval(source), source);
    CHECK(fresh.subject.budget().left() == used.subject.budget().left());
  }
  CHECK(fresh("GET n") == used("GET n"));
}

// These numbers decide where a script stops. A change needs a new version of the state machine.
TEST_CASE_FIXTURE(scripts_fixture, "results and work are the same with every compiler, release of Debian and CPU") {
  auto work = 0;
  SUBCASE("the newest version") {
    work = 3801387;
  }
  SUBCASE("version 1") {
    context.version = 1;
    work = 3733512;
  }
  SUBCASE("a wrapper's version 3, with release 1.0") {
    context.rules = 1;
    work = 3733512;
  }
  at(1000);
  CHECK(eval("local t = {} for i = 1, 9 do t[{}] = i end local r = '' for _, v in pairs(t) do r = r .. v end return r")
        == "$643758219");
  eval("local t = {} for i = 1, 500 do t['k' .. i] = {i / 7, ('%5d'):format(i):gsub('%s', '0')} end "
       "local u = cmsgpack.unpack(cmsgpack.pack(cjson.decode(cjson.encode(t)))) local names = {} "
       "for name in pairs(u) do table.insert(names, name) end table.sort(names) pcall(error) "
       "return redis.call('rpush', 'l', unpack(names)) + tonumber('1.5') ^ 3");
  CHECK(subject.bounds().script_work - subject.budget().left() == work);
  CHECK(eval("return ('%.17g %.17g %.17g %.17g'):format(3 ^ 1.7, math.exp(0.3), math.log(10), math.sin(1e22))")
        == "$6.4730078399237794 1.3498588075760032 2.3025850929940459 -0.85220084976718879");
  CHECK(eval("return 0 / 0 .. ' ' .. -(0 / 0) .. (' %d %x %d'):format(2 ^ 63, -1, 0 / 0) .. ('abc'):sub(2 ^ 64)")
        == "$nan nan -9223372036854775808 ffffffffffffffff -9223372036854775808abc");
}

TEST_CASE("the functions of math are rounded correctly, also where the result is close to the middle of two numbers") {
  using function = int (*)(mpfr_ptr, mpfr_srcptr, mpfr_rnd_t);
  const function power = [](mpfr_ptr to, mpfr_srcptr base, mpfr_rnd_t mode) { return mpfr_pow(to, base, base, mode); };
  const std::vector<std::pair<std::string, function>> all{{"math.log(x)", mpfr_log},   {"math.log10(x)", mpfr_log10},
                                                          {"math.exp(x)", mpfr_exp},   {"math.sin(x)", mpfr_sin},
                                                          {"math.cos(x)", mpfr_cos},   {"math.tan(x)", mpfr_tan},
                                                          {"math.atan(x)", mpfr_atan}, {"math.sinh(x)", mpfr_sinh},
                                                          {"math.tanh(x)", mpfr_tanh}, {"x ^ x", power}};
  constexpr int count = 8000;
  scripts_fixture scripts;
  for (auto& [source, exact] : all) {
    CAPTURE(source);
    double sum = 0; // of the last bits of all results
    for (int i = 1; i <= count; ++i) {
      MPFR_DECL_INIT(number, 53);
      mpfr_set_d(number, i / 977.0, MPFR_RNDN);
      exact(number, number, MPFR_RNDN);
      int exponent = 0;
      sum += std::fmod(std::abs(std::frexp(mpfr_get_d(number, MPFR_RNDN), &exponent)) * 0x1p53, 65536);
    }
    CHECK(scripts.eval("local sum = 0 for i = 1, " + std::to_string(count)
                       + " do local x = i / 977 sum = sum + math.abs((math.frexp(" + source
                       + "))) * 2 ^ 53 % 65536 end return sum")
          == ":" + std::to_string(static_cast<int64_t>(sum)));
  }
}

TEST_CASE("a script that was compiled before the version has risen costs as much as on a replica that compiles it afterwards") {
  std::string source = "return {";
  for (int i = 0; i < 300; ++i)
    source += std::to_string(i) + ".5,";
  source += "}";
  scripts_fixture fresh, used;
  used.context.version = 1;
  used.at(1000);
  used.eval(source);
  used.context.version = 3;
  used.at(1000);
  CHECK(fresh.eval(source) == used.eval(source));
  CHECK(fresh.subject.budget().left() == used.subject.budget().left());
}

TEST_CASE_FIXTURE(scripts_fixture, "tonumber accepts no binary prefix, whichever C library the host has") {
  auto number = [&](const char* text, const char* base) {
    return run({"EVAL", "return tostring(tonumber(ARGV[1], ARGV[2]))", "0", text, base});
  };
  for (auto* text : {"0b11", "0B11", " \t+0b1", "-0b1", "0b", "+-0b1", "12", ""})
    CHECK(number(text, "2") == "$nil");
  CHECK(number(" +011 ", "2") == "$3");
  CHECK(number("-1", "2") == "$1.844674407371e+19");
  CHECK(number("0b11", "16") == "$2833");
  CHECK(number("0x11", "16") == "$17");
}

TEST_CASE_FIXTURE(scripts_fixture, "two sources with the same SHA-1 are never confused") {
  auto sha = synod::redis::sha1_of("return 1");
  subject.known_scripts().add(sha, "return 2", true);
  auto snapshot = chunks_of(subject);
  CHECK(run({"EVALSHA", sha, "0"}) == ":2");
  CHECK(eval("return 1") == ":1");
  CHECK(run({"EVALSHA", sha, "0"}) == ":2");
  run({"SCRIPT", "FLUSH"});
  run({"SCRIPT", "LOAD", "return 1"});
  CHECK(run({"EVALSHA", sha, "0"}) == ":1");
  REQUIRE(restore(snapshot) == std::nullopt);
  CHECK(run({"EVALSHA", sha, "0"}) == ":2");
}

TEST_CASE_FIXTURE(scripts_fixture, "a command's reply keeps nothing of the previous reply") {
  run({"ZADD", "z", "1", "m"});
  auto type_after_score = [&](std::string command) {
    return eval("redis.setresp(3) redis.call('zscore', 'z', 'm') return type(redis.call(" + command + "))");
  };
  CHECK(type_after_score("'echo', 'text'") == "$string");
  for (auto* command : {"'lpop', 'none'", "'hget', 'none', 'f'", "'zscore', 'z', 'none'", "'lindex', 'none', 0"})
    CHECK(type_after_score(command) == "$nil");
}

TEST_CASE_FIXTURE(scripts_fixture, "the text of a zero keeps its sign") {
  CHECK(eval("local zero = #ARGV return zero .. ' ' .. -zero") == "$0 -0");
}

TEST_CASE_FIXTURE(scripts_fixture, "a script sees the log time, and random numbers of its position") {
  at(1'700'000'000'123);
  CHECK(eval("return redis.call('time')") == "*$1700000000 $123000 ");
  auto first = eval("return math.random(1e9)");
  CHECK(eval("return math.random(1e9)") != first);
  at(1'700'000'000'123);
  eval("return");
  CHECK(eval("return math.random(1e9)") == first);
}

TEST_CASE_FIXTURE(scripts_fixture, "a script has the rights and the database that the gateway has named") {
  auto as = [&](const char* rights, const char* source) { return run({"gateway|restrict", "2", rights, "EVAL", source, "0"}); };
  CHECK(as("w", "return redis.call('set', 'k', 1)") == "+OK");
  CHECK(as("r", "return redis.call('get', 'k')") == "$1");
  for (auto [rights, source] : {std::pair{"r", "return redis.call('del', 'k')"},
                                {"w", "return redis.call('ttl', 'k')"},
                                {"", "return redis.call('get', 'k')"}})
    CHECK(as(rights, source).starts_with("-ERR The user executing the script can't run"));
  CHECK(as("r", "return {redis.acl_check_cmd('get', 'k'), redis.acl_check_cmd('del', 'k')}") == "*:1 nil ");
  for (std::string name : {"config|set", "gateway|select", "gateway|restrict", "config", "eval", "xgroup|create"})
    CHECK(eval("return redis.call('" + name + "', 'maxmemory', 1, 2, 3)").starts_with("-ERR"));
  CHECK(eval("redis.call('select', 2) return redis.call('get', 'k')") == "$1");
  CHECK(eval("return redis.call('get', 'k')") == "nil");
}

TEST_CASE_FIXTURE(scripts_fixture, "in a full store, a script may finish what it has started, up to a margin") {
  eval("redis.call('set', 'k', 1)");
  run({"CONFIG|SET", "maxmemory", "1"});
  CHECK(eval("return redis.call('set', 'k', 2)").starts_with("-OOM"));
  CHECK(eval("#!lua\nreturn 1").starts_with("-OOM"));
  CHECK(eval("#!lua flags=allow-oom\nreturn redis.call('set', 'k', 2)") == "+OK");
  auto grow = [&](int key) {
    return eval("redis.call('del', 'none') return redis.call('setrange', " + std::to_string(key) + ", 8e6, 1)");
  };
  for (int i = 0; i < 9; ++i)
    CHECK(grow(i) == ":8000001");
  CHECK(grow(9).starts_with("-OOM"));
}

TEST_CASE_FIXTURE(scripts_fixture, "the cache evicts unused scripts of EVAL, is bounded, and is part of a snapshot") {
  using synod::redis::script_cache;
  using synod::redis::sha1_of;
  auto loaded = run({"SCRIPT", "LOAD", "return 'loaded'"}).substr(1), hot = sha1_of("return 'hot'");
  eval("return 'hot'");
  for (size_t i = 0; i < 2 * script_cache::max_evictable; ++i) {
    eval("return " + std::to_string(i));
    REQUIRE(run({"EVALSHA", hot, "0"}) == "$hot");
  }
  CHECK(run({"SCRIPT", "EXISTS", loaded, sha1_of("return 0"), sha1_of("return 1999")}) == "*:1 :0 :1 ");
  CHECK(subject.known_scripts().size() == script_cache::max_evictable + 1);
  CHECK(run({"CONFIG|SET", "synod-script-limit", "100000000"}) == "+OK");

  scripts_fixture other;
  REQUIRE(other.restore(chunks_of(subject)) == std::nullopt);
  CHECK(other.run({"EVALSHA", loaded, "0"}) == "$loaded");
  CHECK(chunks_of(other.subject) == chunks_of(subject));
  CHECK(other.subject.bounds().script_work == 100'000'000);
  CHECK(other.subject.bytes() > 50'000);
  CHECK(other("SCRIPT FLUSH") == "+OK");
  CHECK(other.subject.bytes() == 0);

  script_cache cache;
  const std::string large(1u << 20, ' ');
  CHECK(cache.add(hot, large, false));
  for (int i = 0; i < 64; ++i)
    CHECK(cache.add(sha1_of(std::to_string(i)), large, true) == (i < 63));
  CHECK_FALSE(cache.find(hot));
}

TEST_CASE_FIXTURE(scripts_fixture, "a script cannot use the commands that are denied to its user") {
  auto call = [&](const std::string& words) {
    return run(
      {"gateway|restrict", "0", "rw,-flushall,-select,-xgroup,@a,-get", "EVAL", "return redis.call(" + words + ")", "0"});
  };
  for (auto* words : {"'FlushAll'", "'SELECT', 1", "'xgroup', 'destroy', 's', 'g'"})
    CHECK(call(words).starts_with("-ERR The user executing the script can't run"));
  CHECK(call("'flushdb'") == "+OK");
  CHECK(call("'get', 'k'") == "nil");
}

TEST_CASE_FIXTURE(scripts_fixture, "a flush is logged with its user, unless it is undone") {
  std::string logged;
  const std::function<void(std::string_view)> log = [&](auto text) { logged = text.starts_with("FLUSH") ? text : logged; };
  context.on_warning = &log;
  at(2000);
  run({"SET", "k", "v"});
  eval("redis.call('flushdb') return redis.call('set', 'k', ('x'):rep(9e6))");
  CHECK(logged.empty());
  run({"gateway|restrict", "0", "rw,@anna", "EVAL", "redis.call('flushall')", "0"});
  CHECK((logged.starts_with("FLUSHALL") && logged.ends_with("keys=1 user=anna")));
  run({"gateway|select", "3", "FLUSHDB"});
  CHECK((logged.starts_with("FLUSHDB has emptied database 3") && logged.ends_with("user=default")));
}

TEST_CASE_FIXTURE(scripts_fixture, "neither a script nor a gateway's prefix reaches a command of a later version") {
  context.version = 0; // All commands have version 1.
  at(2000);
  CHECK(eval("return redis.call('incr', 'n')").starts_with("-ERR Unknown Redis command"));
  CHECK(run({"gateway|select", "0", "INCR", "n"}).starts_with("-ERR unknown command"));
}

TEST_CASE_FIXTURE(scripts_fixture,
                  "after a script has failed at the limit, all scripts get a hundredth of it for five times its length") {
  auto count_to = [&](const char* end) { return run({"EVAL", "for i = 1, tonumber(ARGV[1]) do end return 1", "0", end}); };
  at(2000);
  CHECK(count_to("1e12").starts_with(work_error));
  REQUIRE(!restore(chunks_of(subject)));
  auto end = 2000 + static_cast<int64_t>(5 * subject.bounds().script_work / 1'000'000);
  at(end - 1);
  CHECK(count_to("1e12").starts_with("-TRYAGAIN"));
  CHECK(count_to("10") == ":1");
  CHECK(eval("redis.call('set', 'k', 1) for i = 1, 1e6 do end").starts_with("-TRYAGAIN"));
  CHECK(run({"EXISTS", "k"}) == ":0");
  CHECK(subject.next_deadline() == end);
  SUBCASE("the time passes") {
    at(end);
  }
  SUBCASE("the limit changes") {
    run({"config|set", "synod-script-limit", "160000000"});
  }
  CHECK(count_to("1e6") == ":1");
}

TEST_CASE_FIXTURE(scripts_fixture, "a script that has reached the memory limit after long work causes that restriction too") {
  at(2000);
  run({"config|set", "synod-script-memory", "16mb"});
  auto* script = "for i = 1, 5e6 do end local t = {} while true do t[#t + 1] = ('x'):rep(1e5) .. #t end";
  CHECK(eval(script).contains("memory limit"));
  CHECK(eval(script).starts_with("-TRYAGAIN"));
}
