// Lua's C interface, and what the functions that Lua calls have in common.
//
// Lua's errors and `stop` leave a function with `longjmp`, and almost any call of Lua can cause them. A function that calls Lua
// or `charge` must therefore have no local object with a destructor. Such objects belong to `script_run`.
#pragma once

#include "synod/apps/store/scripts/interpreter.hpp"
#include "synod/apps/store/scripts/lua_heap.hpp"
#include "synod/apps/store/scripts/lua_names.hpp"
#include "synod/apps/store/state/work_budget.hpp"

#include <lua5.1/lua.hpp>

#include <clocale>
#include <cmath>
#include <csetjmp>
#include <limits>
#include <set>

namespace synod::redis::scripts {

/// Prices in the units of `machine_work::work`. They decide where a script stops, so changing one needs a new version of the
/// state machine.
namespace price {
constexpr uint64_t instruction = 4;
constexpr uint64_t call = 30;          ///< and the same for the return
constexpr uint64_t stack_slot = 3;     ///< of the calling or returning function
constexpr uint64_t lookup = 14;        ///< in a table
constexpr uint64_t collision = 8;      ///< passing another key with the same hash
constexpr uint64_t far_collision = 40; ///< in addition, in a large table or heap
constexpr uint64_t empty_slot = 2;     ///< of a table, in `next`
constexpr uint64_t cache_miss = 150;   ///< in a large table, and twice for an allocation in a large heap
constexpr uint64_t allocation = 40;    ///< plus `byte` for each byte
constexpr uint64_t byte = 1;           ///< allocating, copying or comparing it
constexpr uint64_t pattern_step = 6;   ///< plus `byte` for each byte of a set such as [a-z]
constexpr uint64_t error = 2000;
constexpr uint64_t source_byte = 40;
constexpr uint64_t integer_text = 80; ///< writing or parsing a number
constexpr uint64_t float_text = 600;
constexpr uint64_t math_function = 10000;
constexpr uint64_t command = 500;
constexpr uint64_t argument_byte = 4;
} // namespace price

/// A buffer for the result of a library function. `luaL_Buffer` would leave its parts in the heap.
class script_text {
public:
  /// Returns the added bytes. Stops a hardened script at its memory limit.
  std::span<char> append(std::string_view part);
  script_text& clear() {
    bytes_.clear();
    return *this;
  }
  const std::string& get() const { return bytes_; }

private:
  std::string bytes_;
  size_t reserved_bytes_ = 0;
};

/// The state of a compilation or a script, from the reset of the heap to the result.
struct script_run {
  lua_heap& heap;
  work_budget& budget;
  bool is_hardened = false;  ///< see `machine::hardened_version`
  machine* target = nullptr; ///< null while only compiling
  const script_call* call = nullptr;

  // Lua compares strings by address, so a text exists only once: in one of these tables, or in Lua's own.
  const layout::string_table* library_strings = nullptr;
  const layout::string_table* script_strings = nullptr;
  lua_constants* new_constants = nullptr; ///< allocates new strings; null for the heap

  std::jmp_buf exit{};
  const char* stop_error = nullptr;
  locale_t outer_locale{}; ///< of the thread, outside of Lua
  size_t source_bytes = 0; ///< of all compiled code
  int protocol = 2;        ///< the version of RESP in which the script sees replies
  bool has_written = false;
  bool was_refused = false; ///< a write has failed because the store is full
  uint64_t random = 0;

  // Objects with destructors. They must call `reserve_memory` unless they are small, or as large as Lua's stack at most.
  script_text text{};
  std::string error{};
  std::set<std::string_view> crowded_strings{}; ///< in the heap, but not in Lua's table, because their chains were full
  std::vector<std::string_view> words{};
  std::optional<builder<schema::Reply>> answer{};
  size_t answer_bytes = 0; ///< of all replies that `answer` has held
  size_t reserved_answer_bytes = 0;
};

/// Set while Lua runs in this thread. The metered functions have no other way to find it.
inline constinit thread_local script_run* running = nullptr;

/// Stops the script at a limit, which aborts its transaction. The script cannot catch this.
[[noreturn]] inline void stop(const char* error) {
  running->stop_error = error;
  std::longjmp(running->exit, 1);
}

/// Calls `use`, which may pause but must not call Lua. Another replica of this thread may run a script meanwhile.
void outside_of_lua(const std::function<void()>& use);
/// Lets other actors run before a step that costs `units`.
void pause_before(uint64_t units);

inline void charge(uint64_t units) {
  auto& budget = running->budget;
  if (!budget.try_spend(units))
    stop(budget.limit_error());
  if (budget.is_pause_due()) [[unlikely]]
    pause_before(units);
}

/// Charges for work that was free before the hardened version.
inline void charge_if_hardened(uint64_t units) {
  if (running->is_hardened)
    charge(units);
}

/// Counts memory outside of the heap towards the limit of a hardened script, until the script ends. Stops it at the limit.
void reserve_memory(size_t bytes);
/// Likewise for a buffer that now needs `bytes`. `reserved_bytes` is the most that it has needed so far.
inline void reserve_buffer(size_t& reserved_bytes, size_t bytes) {
  if (bytes > reserved_bytes)
    reserve_memory(bytes - std::exchange(reserved_bytes, bytes));
}

/// To name a variable in the message of an error, Lua has examined all code of the function.
inline void charge_error() {
  charge(price::error + running->source_bytes * price::instruction);
}

/// Converts as x86-64 does. In C, the result is undefined for a number outside the range.
inline int64_t to_integer(double number) {
  return number >= -0x1p63 && number < 0x1p63 ? static_cast<int64_t>(number) : INT64_MIN;
}

/// The sign and the other bits of a NaN differ between CPUs.
inline double with_plain_nan(double number) {
  return std::isnan(number) ? std::numeric_limits<double>::quiet_NaN() : number;
}

extern "C" void luaS_resize(lua_State* lua, int bucket_count);

inline layout::state& layout_of(lua_State* lua) {
  return *reinterpret_cast<layout::state*>(lua);
}

/// Returns the string or number at this index. For other values, `data()` is null.
inline std::string_view text_at(lua_State* lua, int index) {
  size_t size = 0;
  auto* bytes = lua_tolstring(lua, index, &size);
  return {bytes, size};
}
/// Like `text_at`, but raises Lua's error for a wrong argument.
inline std::string_view text_argument(lua_State* lua, int index) {
  size_t size = 0;
  auto* bytes = luaL_checklstring(lua, index, &size);
  return {bytes, size};
}
inline void push_text(lua_State* lua, std::string_view text) {
  lua_pushlstring(lua, text.empty() ? "" : text.data(), text.size());
}

// metered_lua.cpp

/// Lua's allocator.
void* reallocate(void* unused, void* block, size_t old_bytes, size_t bytes);
void count_instructions(lua_State* lua);
/// Pushes the compiled function and returns true, or pushes the error. Refuses bytecode.
bool compile(lua_State* lua, std::string_view source, const char* name);

// metered_numbers.cpp

/// Makes the functions of `math`, which is on top of the stack, read their second argument first, as on x86-64. Lua leaves the
/// order to its compiler, and the order decides which of two wrong arguments an error names.
void fix_argument_order(lua_State* lua);

// sandbox.cpp

/// Returns a new state with the globals that scripts may use.
lua_State* make_sandbox();

// These add functions to the table on top of the stack.
void add_patterns(lua_State* lua);
void add_message_pack(lua_State* lua);
void add_redis_functions(lua_State* lua);
void add_structs(lua_State* lua);

// conversions.cpp

/// Pushes a command's reply, as Redis presents it to scripts.
void push_reply(lua_State* lua, schema::Reply::Reader reply);
/// Pushes a table with one field, such as {err = "…"}.
void push_wrapped(lua_State* lua, const char* field, std::string_view text);
/// Pops a script's result, and writes it.
void write_result(lua_State* lua, reply result, int depth = 0);

} // namespace synod::redis::scripts
