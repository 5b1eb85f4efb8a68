// The start of scripts that try to make Lua work without paying.
#pragma once

#include <string>

namespace synod::test {

/// Defines these functions:
/// - `hash(text)` returns Lua's hash of a short string.
/// - `number_at(node, i)` returns the i-th number whose chain starts at this node, in a table of 1024 nodes.
/// - `chain(node, t, first)` adds numbers to that chain until it has 500, and returns the table. Lua takes free nodes from the
///   end, and keeps the second key last in its chain.
/// - `padded(count, f, ...)` calls `f` with this many further arguments.
inline const std::string hostile_functions = R"(
local function hash(text)
  local h = #text
  for i = #text, 1, -1 do h = bit.bxor(h, bit.lshift(h, 5) + bit.rshift(h, 2) + text:byte(i)) end
  return h
end
local function number_at(node, i)
  return (struct.unpack('<d', struct.pack('<I4I4', (node - 0x3fe00000) % 1023 + i * 1023, 0x3fe00000)))
end
local function sized_table() return loadstring('return {' .. ('x=nil,'):rep(513) .. '}')() end
local function chain(node, t, first)
  t = t or sized_table()
  for i = first or 1, 500 do t[number_at(node, i)] = 1 end
  return t
end
local function padded(count, f, ...)
  local all = {...}
  for i = 1, count do all[#all + 1] = 0 end
  return f(unpack(all))
end
)";

/// A script that repeats `step`, and the number of keys, arguments or frames that Lua passes each time.
struct costly_loop {
  const char* name;
  const char* setup;
  const char* step; ///< may use `i`, which counts from 1
  uint64_t hidden_steps;
  unsigned frames = 0; ///< on the stack below the loop

  std::string source(const std::string& repetitions) const {
    return hostile_functions + "local function run(...) " + setup + " for i = 1, " + repetitions + " do " + step + " end end "
           + "local function nest(depth) if depth == 0 then padded(2000, run) else nest(depth - 1) end end nest("
           + std::to_string(frames) + ")";
  }
};

inline constexpr costly_loop costly_loops[] = {
  {"a metamethod of an operator", "local a, b = setmetatable({}, chain(hash('__add') % 1024)), setmetatable({}, {__add = type})",
   "local c = a + b", 499},
  {"a metamethod that Lua would note as absent",
   "local m = sized_table() m.__index = {} local a = setmetatable({}, chain(hash('__eq') % 1024, m)) local b = setmetatable({}, "
   "m)",
   "m.x = nil local c = a == b", 499},
  {"the length", "local t = chain(0x3ff00000 % 1023)", "local n = #t", 499},
  {"the last key of a chain in next",
   "local t = sized_table() t[number_at(1, 1)] = 1 t[number_at(1, 2)] = 1 local before = number_at(1022, 1) t[before] = 1 "
   "chain(1, t, 3)",
   "next(t, before)", 499},
  {"a key that displaces the last one of a chain",
   "local t = sized_table() t[number_at(1, 1)] = 1 t[true] = 1 t[number_at(1, 2)] = 1 t[true] = nil chain(1, t, 3) "
   "local keys = {} for i = 1, 500 do keys[i] = number_at(i == 1 and 1022 or 525 - i, 1) end",
   "t[keys[i] or 0] = 1", 450},
  {"integers that collide after a rebuild",
   "local keys = {} for i = 0, 1024 do local low = i % 3 "
   "keys[i] = 2 ^ 25 + 32 * (-low * 2 ^ 27 % 2047 + 2047 * math.floor(i / 3)) + low end",
   "local t = {} for j = 0, 1024 do t[keys[j]] = 1 end", 500'000},
  {"nested protected calls", "local all = {...} for i = 1, 100 do all[i] = pcall end", "pcall(unpack(all))", 190'000},
  {"the level of an error", "", "pcall(error, 'x', 15000)", 15'000, 15'000},
};

} // namespace synod::test
