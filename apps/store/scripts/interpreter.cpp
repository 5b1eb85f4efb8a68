#include "synod/apps/store/scripts/lua.hpp"
#include "synod/apps/store/state/machine.hpp"

#include <mpfr.h>
#include <spdlog/fmt/ranges.h>

#include <bit>

namespace synod::redis::scripts {

namespace {

constexpr const char* chunk_name = "@user_script";
constexpr size_t max_error_bytes = 64u << 10;
constexpr size_t copied_bytes_per_unit = 16;

/// Sets `running`. Also selects the C locale, because a program that embeds Synod may have chosen another one.
void enter_lua(script_run& run) {
  static const auto plain = newlocale(LC_ALL_MASK, "C", nullptr);
  run.outer_locale = uselocale(plain);
  running = &run;
}

void leave_lua() {
  if (running)
    uselocale(std::exchange(running, nullptr)->outer_locale);
}

/// Calls `use`, which may end with `stop`.
[[gnu::noinline]] void until_stopped(script_run& run, const std::function<void()>& use) {
  enter_lua(run);
  KJ_DEFER(leave_lua());
  if (setjmp(run.exit) == 0)
    use();
}

/// Handles an error that the script has not caught: stores the reply in `script_run::error`, while the stack still shows the
/// line.
int describe_error(lua_State* lua) {
  lua_Debug place;
  auto has_place = false;
  for (int level = 1; level <= 2 && !has_place; ++level)
    has_place = lua_getstack(lua, level, &place) && lua_getinfo(lua, "Sl", &place) && place.what[0] != 'C';
  auto has_code = lua_istable(lua, 1);
  if (has_code) {
    lua_pushliteral(lua, "err");
    lua_rawget(lua, 1);
  }
  auto message = text_at(lua, -1).substr(0, max_error_bytes);
  if (!message.data())
    message = has_code ? "ERR unknown error" : lua_isnil(lua, 1) ? "nil" : luaL_typename(lua, 1);
  running->error = fmt::format("{}{}", has_code ? "" : "ERR ", excerpt(message, max_error_bytes));
  if (has_place)
    running->error += fmt::format(" script: {}, on {}:{}.", running->call->what.sha, excerpt(place.source), place.currentline);
  return 1;
}

void set_global_list(lua_State* lua, const char* name, arguments texts) {
  lua_pushstring(lua, name);
  lua_createtable(lua, static_cast<int>(texts.size()), 0);
  for (int index = 0; auto text : texts) {
    push_text(lua, text);
    lua_rawseti(lua, -2, ++index);
  }
  lua_rawset(lua, LUA_GLOBALSINDEX);
}

layout::closure& function_on_top(lua_State* lua) {
  return *std::bit_cast<layout::closure*>(layout_of(lua).top[-1].bits);
}

} // namespace

void outside_of_lua(const std::function<void()>& use) {
  auto& run = *running;
  leave_lua();
  use();
  enter_lua(run);
}

/// A pause is due before every long step, on all replicas.
void pause_before(uint64_t units) {
  if (units > work_budget::limit)
    stop("ERR a single step of the script exceeds the work limit");
  outside_of_lua([&budget = running->budget] { budget.pause_if_due(); });
}

interpreter::interpreter() {
  work_budget unlimited;
  script_run run{heap_, unlimited};
  run.new_constants = &library_constants_;
  until_stopped(run, [this] {
    lua_ = make_sandbox();
    for (auto* name : {"KEYS", "ARGV"}) // Otherwise, each call would enlarge the table of globals twice.
      set_global_list(lua_, name, {});
    lua_pushcfunction(lua_, describe_error);
    compile(lua_, "", chunk_name);
    library_constants_.adopt_strings(*layout_of(lua_).strings);
    constexpr int usual_strings = 128;
    luaS_resize(lua_, usual_strings); // This also moves the buckets to the part of the heap that each call restores.
  });
  image_ = heap_.image();
}

interpreter::~interpreter() {
  mpfr_free_cache2(MPFR_FREE_LOCAL_CACHE);
}

void interpreter::prepare(const script& what, machine& target) {
  auto& budget = target.budget();
  // Compiled scripts stay during a transaction, which would otherwise compile without paying.
  if (std::exchange(prepared_in_, budget.transactions()) != budget.transactions() && compiled_bytes_ > max_compiled_bytes) {
    compiled_.clear();
    compiled_bytes_ = 0;
  }
  auto found = compiled_.find(what.sha);
  if (found == compiled_.end() || !found->second.has_code_of(what)) {
    found = compiled_.insert_or_assign(std::string{what.sha}, compile_script(what.code, target)).first;
    compiled_bytes_ += found->second.bytes();
  } else if (found->second.paid_in != budget.transactions() && !budget.try_deduct(found->second.work)) {
    refuse_at_limit(budget.limit_error());
  }
  if (std::exchange(found->second.paid_in, budget.transactions()) != budget.transactions())
    target.transaction().count_bytes(found->second.constants->bytes());
  found->second.matches_cache |= what.is_from_cache;
  prepared_ = &found->second;
}

interpreter::compiled_script interpreter::compile_script(std::string_view code, machine& target) {
  auto& budget = target.budget();
  auto left = budget.left();
  compiled_script compiled{std::string{code}};
  script_run run{heap_, budget, target.is_hardened()};
  run.library_strings = &library_constants_.strings();
  run.new_constants = compiled.constants.get();
  heap_.reset(image_, lua_heap::max_block_bytes); // A replica that has compiled the script could not apply a changed limit.
  until_stopped(run, [&] {
    if (compile(lua_, code, chunk_name)) {
      compiled.bytecode = compiled.constants->copy(*function_on_top(lua_).bytecode);
      compiled.constants->adopt_strings(*layout_of(lua_).strings);
      charge(image_.size() / copied_bytes_per_unit + compiled.bytes() * price::byte);
    } else {
      run.error = "ERR Error compiling script (new function): " + excerpt(text_at(lua_, -1), max_error_bytes);
    }
  });
  heap_.release();
  if (run.stop_error || !run.error.empty()) {
    if (run.stop_error)
      refuse_at_limit(run.stop_error);
    else
      refuse(run.error);
  }
  compiled.work = left - budget.left();
  return compiled;
}

void interpreter::run(const script_call& call, machine& target, reply result) {
  script_run run{heap_, target.budget(), target.is_hardened(), &target, &call};
  run.library_strings = &library_constants_.strings();
  run.script_strings = &prepared_->constants->strings();
  run.source_bytes = call.what.code.size();
  run.random = target.random_below(SIZE_MAX);
  auto perform = [&] {
    charge(image_.size() / copied_bytes_per_unit); // The whole image, because the skipped part depends on the previous call.
    heap_.reset(image_, target.bounds().script_bytes);
    function_on_top(lua_).bytecode = prepared_->bytecode;
    set_global_list(lua_, "KEYS", call.keys);
    set_global_list(lua_, "ARGV", call.values);
    count_instructions(lua_);
    auto status = lua_pcall(lua_, 0, 1, 1);
    if (status == 0)
      write_result(lua_, result);
    else // Lua calls the handler only for ordinary errors.
      result.error(status == LUA_ERRRUN ? run.error : "ERR the script has overflowed the stack");
  };
  until_stopped(run, std::cref(perform)); // A copy would allocate.
  target.transaction().note_memory(heap_.image().size() + heap_.reserved_bytes());
  heap_.release();
  if (run.stop_error)
    target.transaction().abort(run.stop_error);
}

} // namespace synod::redis::scripts
