// No script crashes a replica, or runs without limit. Without its remedy, an input here would crash or take minutes.
#include "apps/store/colliding_keys.hpp"
#include "hostile_scripts.hpp"
#include "scripts_fixture.hpp"

#include <doctest/doctest.h>

using synod::test::scripts_fixture;

TEST_CASE_FIXTURE(scripts_fixture, "the work limit stops every kind of long work, and cannot be caught") {
  run({"CONFIG|SET", "synod-script-limit", "60000000"});
  for (std::string source : {
         "while true do end",
         "while true do pcall(function() while true do end end) end",
         "local f = function() while true do end end xpcall(f, f)",
         "return ('a'):rep(40):find(('a*'):rep(20) .. 'b')",
         "return ('('):rep(1e6):find('%b()')",
         "while true do (''):rep(2 ^ 31 - 1) end",
         "local a = ('a'):rep(1e7) local b = a .. 'b' while a < b do end",
         "local t, p = {}, ('x'):rep(1000) for i = 1, 1e5 do t[i] = p .. ('%06d'):format(i) .. 'end' end",
         "local t = {('x'):rep(1000)} for i = 1, 40 do t = {t, t} end return cjson.encode(t)",
         "local t = {} for i = 1, 15 do t = {t, t, t, t, t, t, t, t} end return cmsgpack.pack(t)",
         "local t = {} for i = 1, 9 do t = {t, t, t, t, t, t, t, t, t, t, t, t, t, t, t, t} end return t",
         "cjson.encode_sparse_array(false, 0) return cjson.encode({[2 ^ 30] = 1})",
         "local t = {} for i = 1, 1e5 do t[i] = i end for i = 1, 1e5 do t[i] = nil end while true do next(t) end",
         "local t = {} for i = 1, 1e6 do t[2 ^ 52 + i * (2 ^ 32 - 1)] = 1 end",
         "local t = {} for i = 1, 1e6 do table.insert(t, 1, i) end",
         "local t = {} for i = 1, 2 ^ 16 do t[i * 16 + 99] = 1 end while true do pcall(rawset, t, nil, 1) end",
         "table.insert({}, -2 ^ 31, 1)",
         "local t = {a = 1} for i = 1, 2 ^ 17 do t[i] = 1 end for i = 1, 1e9 do t[-i] = 1 t[-i] = nil end",
         "local f = loadstring('local a, c if a then ' .. ('c = -c '):rep(1e4) .. ' end c()') for i = 1, 1e3 do xpcall(f, f) end",
         "local f = loadstring('error([[x]])', ('n'):rep(1e7)) while true do pcall(f) end",
         "local s = ('a'):rep(1e6) while true do pcall(struct.unpack, 's', s) end",
         "local function f(...) return f(1, ...) end f()",
         "local s = ('1'):rep(1e6) while true do local n = s + 1 end",
         "local s = (' '):rep(1e6) while true do tonumber(s, 2) end",
         "local s = ('a'):rep(1e6) while true do s:find('b', 1, true) end",
         "local s = ('a'):rep(7000) while true do s:byte(1, -1) end",
         "while true do math.sin(1e308) math.fmod(1e308, 1e-300) end",
         "loadstring('local a return a' .. (' or a'):rep(6e4))",
         "local s = ('a'):rep(1e6) while true do redis.pcall('publish', 'c', s) end",
         "redis.call('sadd', 's', 1) while true do pcall(redis.call, 'srandmember', 's', -1e10) end",
       })
    CHECK_MESSAGE(eval_alone(source).starts_with(work_error), source);
  CHECK(eval("return 1") == ":1");
}

TEST_CASE_FIXTURE(scripts_fixture, "inputs that crash Lua 5.1 or Redis's libraries get an error") {
  for (auto [source, part] : std::initializer_list<std::pair<const char*, const char*>>{
         {"return unpack({}, 0, 2 ^ 31 - 1)", "too many results"}, // CVE-2025-46817
         {"return unpack({}, -2 ^ 31, 2 ^ 31 - 1)", "too many results"},
         {"return bit.tohex(65535, -2 ^ 31)", "$0000FFFF"}, // CVE-2024-31449
         {"return ('a'):rep(3e5):find(('a?'):rep(3e5))", "pattern too complex"},
         {"return cjson.encode(('x'):rep(4e8))", "memory limit"}, // CVE-2022-24834
         {"return cjson.encode(('x'):rep(25e6))", "limit"},
         {"cjson.decode_max_depth(1e6) return cjson.decode(('['):rep(1e6))", "too many nested"},
         {"local t = {} for i = 1, 7000 do t[i] = i end return #cmsgpack.pack(unpack(t))", ":20618"}, // CVE-2018-11218
         {"return cmsgpack.unpack(('\\145'):rep(1e6))", "Too many nested"},
         {"return cmsgpack.unpack(('\\1'):rep(1e5))", "stack overflow"},
         {"return cmsgpack.unpack('\\219\\255\\255\\255\\255')", "Missing bytes"},
         {"return struct.pack('>I2147483648', 1)", "size overflow"}, // CVE-2015-8080
         {"return struct.unpack('bc0', '\\255')", "too short"},      // CVE-2018-11219
         {"return struct.unpack('b', 'a', -1)", "too short"},
         {"return loadstring(string.dump(function() end))()", "a nil value"}, // CVE-2015-4335
         {"\33Lua", "bytecode is not allowed"},
         {"return package.loadlib", "nonexistent global"},                                           // CVE-2022-0543
         {"getmetatable(newproxy(true)).__gc = error", "nonexistent global"},                        // CVE-2024-46981
         {"for i = 1, 999 do collectgarbage() loadstring('return 1', 'n' .. i) end return 1", ":1"}, // CVE-2025-49844
         {"return #loadstring('return [' .. ('='):rep(1e6) .. '[')", "a nil value"},                 // CVE-2025-46819
         {"setfenv(0, {})", "nonexistent global"},                                                   // CVE-2025-46818
         {"coroutine.wrap(error)()", "nonexistent global"},
         {"local function f() return 1 + f() end f()", "stack overflow"},
         {"local function f() return ('a'):gsub('.', f) end f()", "stack overflow"},
         {"local function f() xpcall(f, f) end f()", ""},
         {"return loadstring('return ' .. ('('):rep(1e5))()", "a nil value"},
         {"error()", "-ERR nil"},
         {"error({})", "-ERR unknown error"},
         {"local t = {} t[1] = t return t", "-ERR reached lua stack limit"},
       }) {
    auto reply = eval_alone(source);
    auto outcome = source + (" returns " + reply);
    CHECK_MESSAGE(reply.find(part) != reply.npos, outcome);
  }
}

TEST_CASE_FIXTURE(scripts_fixture, "a command builds no reply that is far larger than its script can pay for") {
  run({"CONFIG|SET", "synod-script-limit", "35000000"});
  run({"SET", "k", std::string(8'000'000, 'x')});
  std::string source = "local t = {} for i = 1, ARGV[1] do t[i] = 'k' end return #redis.pcall('mget', unpack(t))[#t]";
  CHECK(run({"EVAL", source, "0", "3"}) == ":8000000");
  CHECK(run({"EVAL", source, "0", "7000"}).starts_with("-ERR the command exceeds")); // 56 GB
}

TEST_CASE_FIXTURE(scripts_fixture, "keys that collide only after their table has grown stop the script before it grows") {
  CHECK(
    eval("local t = {} for high = 0, 31 do for i = 1, 8193 do t[2 ^ 52 + high * 2 ^ 32 + i * (2 ^ 19 - 1) - high] = 1 end end")
      .starts_with(work_error));
}

TEST_CASE_FIXTURE(scripts_fixture, "long strings that differ in a few bytes do not collide") {
  CHECK(eval("local t, p = {}, ('x'):rep(99) for i = 1, 4e4 do t[p .. i .. ':logs'] = i end return t[p .. '777:logs']")
        == ":777");
}

TEST_CASE_FIXTURE(scripts_fixture, "a step that cannot pause has the limit of a single command") {
  subject.bounds() = {};
  CHECK(eval_alone("loadstring('local a return a' .. (' or a'):rep(2e4))").starts_with("-ERR a single step"));
  CHECK(eval("redis.call('sadd', 's', 1) redis.call('srandmember', 's', -1e6)").starts_with("-ERR the command exceeds"));
}

TEST_CASE_FIXTURE(scripts_fixture, "a script counts as work, so that the replica yields after a long one") {
  auto before = subject.work();
  CHECK(eval("while true do end").starts_with(work_error));
  CHECK(subject.work() - before > subject.bounds().script_work / 10 * 9);
}

TEST_CASE_FIXTURE(scripts_fixture, "the scripts of a transaction share one limit, and pay once for their compilation") {
  run({"CONFIG|SET", "synod-script-limit", "10000000"});
  auto sha = run({"SCRIPT", "LOAD", "for i = 1, ARGV[1] do end return 1" + std::string(100'000, ' ')}).substr(1);
  subject.begin_transaction({});
  for (int i = 0; i < 100; ++i)
    CHECK(run({"EVALSHA", sha, "0", "1"}) == ":1");
  CHECK(run({"EVALSHA", sha, "0", "800000"}) == ":1");
  run({"EVALSHA", sha, "0", "800000"});
  CHECK(subject.end_transaction().value().contains("work limit"));
  at(subject.busy_until().value());
  CHECK(run({"EVALSHA", sha, "0", "800000"}) == ":1");
}

TEST_CASE_FIXTURE(scripts_fixture, "an increment refuses a long value of digits without reading it") {
  std::string digits(8'000'000, '1');
  run({"SET", "k", digits});
  run({"HSET", "h", "f", digits});
  CHECK(eval("while true do redis.pcall('incr', 'k') redis.pcall('hincrby', 'h', 'f', 1) end").starts_with(work_error));
  CHECK(run({"INCR", "k"}) == "-ERR value is not an integer or out of range");
  run({"SET", "k", "-9223372036854775808"});
  CHECK(run({"INCRBY", "k", "9223372036854775807"}) == ":-1");
}

TEST_CASE_FIXTURE(scripts_fixture, "a script pays for each key, argument and frame that Lua passes, but only from version 3 on") {
  constexpr uint64_t repetitions = 10, min_price = 3;
  auto work_of = [&](const std::string& source) {
    CHECK_MESSAGE(eval(source) == "nil", source);
    return subject.bounds().script_work - subject.budget().left();
  };
  for (uint16_t version : {1, 3})
    for (auto& loop : synod::test::costly_loops) {
      context.version = version;
      at(1000);
      auto price = (work_of(loop.source(std::to_string(repetitions))) - work_of(loop.source("00"))) / repetitions;
      INFO(std::string{loop.name}, " costs ", price, " in version ", version);
      CHECK((price >= loop.hidden_steps * min_price) == (version == 3));
    }
}

TEST_CASE_FIXTURE(scripts_fixture, "the buffers of library functions and of replies count towards the memory limit") {
  run({"CONFIG|SET", "synod-script-memory", "8mb"});
  run({"SET", "k", std::string(100'000, 'x')});
  auto with = [](int count) {
    return "local s, t, keys = ('x'):rep(1e5), {}, {} for i = 1, " + std::to_string(count) + " do t[i] = s keys[i] = 'k' end ";
  };
  // Each call fails after it has filled its buffer, or returns little. So the heap alone would stay below the limit.
  for (auto* call : {"pcall(struct.pack, ('s'):rep(#t + 1), unpack(t))", "redis.call('mget', unpack(keys))"}) {
    CHECK_MESSAGE(eval_alone(with(60) + call) == "nil", call);
    CHECK_MESSAGE(eval_alone(with(90) + call).contains("raise synod-script-memory"), call);
    CHECK_MESSAGE(eval_alone(with(60) + call + " s:rep(15)").contains("raise synod-script-memory"), call);
  }
  CHECK(eval_alone(with(7000) + "cmsgpack.pack(t)").contains("raise synod-script-memory"));
  CHECK(subject.bounds().script_work - subject.budget().left() < 40'000'000); // The script has stopped after 8 MiB.
  subject.bounds() = {};
  CHECK(eval(with(7000) + "pcall(struct.pack, ('s'):rep(#t + 1), unpack(t))").contains("limit of 128 MiB"));
}

TEST_CASE_FIXTURE(scripts_fixture,
                  "strings with equal hashes cost a script less than ten times as much as others, and stay distinct") {
  auto work_with = [&](auto text_of) {
    std::vector<std::string> command{"RPUSH", "l"};
    for (size_t i = 0; i < 20'000; ++i)
      command.push_back(text_of(i % 10'000));
    run({"DEL", "l"});
    run(command);
    CHECK(eval("local l, equal = redis.call('lrange', 'l', 0, -1), 0 for i = 1, 1e4 do "
               "if l[i] == l[i + 1e4] and l[i] ~= l[i + 1] then equal = equal + 1 end end return equal")
          == ":10000");
    return subject.bounds().script_work - subject.budget().left();
  };
  CHECK(work_with(synod::test::colliding_key) < 10 * work_with([](size_t i) { return fmt::format("{:032}", i); }));
}
