// Turns the bytes of a fuzzer into scripts.
#pragma once

#include "apps/store/scripts/hostile_scripts.hpp"

#include <cstdint>
#include <string>
#include <string_view>

namespace synod::test {

/// Returns an endless loop that repeats one statement with hostile operands. Needs four bytes.
inline std::string hostile_loop_for(std::string_view input) {
  constexpr const char* statements[] = {"r = a + b",
                                        "r = a .. b",
                                        "r = a < b",
                                        "r = a == b",
                                        "r = a % b",
                                        "r = a ^ b",
                                        "r = #a",
                                        "r = -a",
                                        "r = a[b]",
                                        "a[b] = c",
                                        "r = a(b, ...)",
                                        "r = {a, ...}",
                                        "r = function() return a, b, c end",
                                        "for _ in a, b, c do end",
                                        "for _ in pairs(a) do end",
                                        "next(a)",
                                        "error(a, b)",
                                        "assert(a, b)",
                                        "select(a, ...)",
                                        "unpack(a, b, c)",
                                        "tostring(a)",
                                        "tonumber(a, b)",
                                        "pcall(a, b, c, ...)",
                                        "xpcall(a, b)",
                                        "loadstring(a, b)",
                                        "rawget(a, b)",
                                        "table.concat(a, b)",
                                        "table.insert(a, b, c)",
                                        "table.remove(a, b)",
                                        "table.sort(a, b)",
                                        "table.maxn(a)",
                                        "table.foreach(a, b)",
                                        "table.foreachi(a, b)",
                                        "a:byte(b, c)",
                                        "a:find(b, 1, c)",
                                        "a:gsub(b, c)",
                                        "a:match(b)",
                                        "a:format(b, c)",
                                        "a:rep(b)",
                                        "a:sub(b)",
                                        "a:upper()",
                                        "a:reverse()",
                                        "string.char(...)",
                                        "string.dump(a)",
                                        "math.max(a, ...)",
                                        "bit.bor(a, ...)",
                                        "math.sin(a)",
                                        "cjson.encode(a)",
                                        "cjson.decode(a)",
                                        "cmsgpack.pack(a, b)",
                                        "cmsgpack.unpack(a)",
                                        "struct.pack(a, unpack(b))",
                                        "struct.unpack(a, b)",
                                        "redis.sha1hex(a)",
                                        "redis.error_reply(a)",
                                        "redis.pcall('mget', unpack(a))",
                                        "redis.pcall('set', a, b)"};
  constexpr const char* operands[] = {
    "1",
    "-1",
    "0.3",
    "1e308",
    "2^31-1",
    "15000",
    "nil",
    "pcall",
    "rawequal",
    "math.floor",
    "chain",
    "function() end",
    "''",
    "('x'):rep(1e5)",
    "('1'):rep(1e5)",
    "(' '):rep(1e5)",
    "('s'):rep(999)",
    "('%q'):rep(999)",
    "('\\0'):rep(1e5)",
    "('.-'):rep(9)",
    "'[' .. ('1,'):rep(2e4) .. '1]'",
    "copies('')",
    "copies('large')",
    "copies(('x'):rep(1e5))",
    "copies(copies(1))",
    "chain(0x3ff00000 % 1023)",
    "setmetatable({}, chain(hash('__add') % 1024))",
    "setmetatable({}, chain(hash('__call') % 1024))",
    "setmetatable({}, {__add = type, __concat = type, __lt = type, __call = type, __index = type, __newindex = type})"};
  auto pick = [&](auto& choices, size_t index) {
    return std::string{choices[static_cast<uint8_t>(input[index]) % std::size(choices)]};
  };
  return hostile_functions
         + "local function copies(x) local t = {} for i = 1, 999 do t[i] = x end return t end local a, b, c, r = "
         + pick(operands, 1) + ", " + pick(operands, 2) + ", " + pick(operands, 3)
         + " padded(2000, function(...) while true do pcall(function(...) for i = 1, 1e9 do " + pick(statements, 0)
         + " end end, ...) end end)";
}

/// Random text is rarely valid Lua, so most inputs become arguments, or choose the parts of calls.
inline std::string source_for(std::string_view input) {
  constexpr const char* functions[] = {"string.find",
                                       "string.match",
                                       "string.gsub",
                                       "string.format",
                                       "string.rep",
                                       "string.byte",
                                       "string.sub",
                                       "cjson.decode",
                                       "cjson.encode",
                                       "cmsgpack.unpack",
                                       "cmsgpack.unpack_limit",
                                       "cmsgpack.pack",
                                       "struct.pack",
                                       "struct.unpack",
                                       "xpcall",
                                       "bit.tohex",
                                       "unpack",
                                       "tonumber",
                                       "loadstring",
                                       "table.concat",
                                       "table.insert",
                                       "table.sort",
                                       "setmetatable",
                                       "math.random",
                                       "math.pow",
                                       "redis.pcall",
                                       "redis.error_reply",
                                       "redis.setresp",
                                       "error",
                                       "next",
                                       "string.gmatch"};
  constexpr const char* values[] = {"ARGV[1]", "ARGV[2]", "ARGV[3]", "ARGV",  "r",      "r[2]", "{map = r}", "{err = ARGV[1]}",
                                    "0",       "3",       "-1",      "-2^31", "2^31-1", "2^63", "0/0",       "tostring"};
  if (input.empty() || input[0] % 4 == 0)
    return std::string{input.substr(!input.empty())};
  if (input[0] % 16 == 1 && input.size() > 4)
    return hostile_loop_for(input.substr(1));
  std::string source = "local r = {} ";
  for (size_t i = 1; i + 2 < input.size(); i += 3) {
    auto byte = [&](size_t offset) { return static_cast<uint8_t>(input[i + offset]); };
    source += std::string{"r = {pcall("} + functions[byte(0) % std::size(functions)];
    const int choices[] = {byte(1) % 16, byte(1) / 16, byte(2) % 16};
    for (int count = 0; count < byte(2) / 64; ++count)
      source += std::string{", "} + values[choices[count]];
    source += ")} ";
  }
  return source + "return r";
}

} // namespace synod::test
