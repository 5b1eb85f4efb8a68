#include "synod/actors/redis/scripts/lua.hpp"
#include "synod/actors/redis/store/machine.hpp"

#include <mpfr.h>
#include <spdlog/fmt/ranges.h>

#include <clocale>

namespace synod::redis::scripts {

namespace {

constexpr const char* chunk_name = "@user_script";
constexpr size_t max_error_bytes = 64u << 10;

const char* error_for(stop_reason why) {
  return why == stop_reason::work ? "ERR the script exceeds the work limit (synod-script-limit); its earlier writes remain"
                                  : "ERR the script exceeds the memory limit of 128 MiB; its earlier writes remain";
}

/// Sets `running`. Also selects the C locale, because a program that embeds Synod may have chosen another one.
class running_scope {
public:
  explicit running_scope(script_run& run) {
    static const auto plain = newlocale(LC_ALL_MASK, "C", nullptr);
    previous_ = uselocale(plain);
    running = &run;
  }
  ~running_scope() {
    running = nullptr;
    uselocale(previous_);
  }

private:
  locale_t previous_;
};

/// Calls `use`, which may end with `stop`.
[[gnu::noinline]] void until_stopped(script_run& run, const std::function<void()>& use) {
  running_scope scope{run};
  if (setjmp(run.exit) == 0)
    use();
}

/// Handles an error that the script has not caught: stores the reply in `script_run::text`, while the stack still shows the line.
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
  running->text = fmt::format("{}{}", has_code ? "" : "ERR ", excerpt(message, max_error_bytes));
  if (has_place)
    running->text += fmt::format(" script: {}, on {}:{}.", running->call->what.sha, excerpt(place.source), place.currentline);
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

} // namespace

interpreter::interpreter() {
  work_budget unlimited;
  script_run run{heap_, unlimited};
  until_stopped(run, [this] {
    lua_ = make_sandbox();
    lua_pushcfunction(lua_, describe_error);
  });
  libraries_ = heap_.image();
}

interpreter::~interpreter() {
  mpfr_free_cache2(MPFR_FREE_LOCAL_CACHE);
}

void interpreter::prepare(const script& what, work_budget& budget) {
  // Images stay during a transaction, which would otherwise compile without paying.
  if (std::exchange(prepared_in_, budget.renewals()) != budget.renewals() && image_bytes_ > image_limit_bytes) {
    images_.clear();
    image_bytes_ = 0;
  }
  auto found = images_.find(what.sha);
  if (found == images_.end() || found->second.code != what.code) {
    found = images_.insert_or_assign(std::string{what.sha}, compile_image(what.code, budget)).first;
    image_bytes_ += found->second.code.size() + found->second.bytes.size();
  } else if (found->second.paid_in != budget.renewals() && !budget.try_deduct(found->second.work)) {
    refuse(error_for(stop_reason::work));
  }
  found->second.paid_in = budget.renewals();
  prepared_ = &found->second;
}

interpreter::image interpreter::compile_image(std::string_view code, work_budget& budget) {
  auto left = budget.left();
  script_run run{heap_, budget};
  heap_.reset(libraries_);
  until_stopped(run, [&] {
    if (compile(lua_, code, chunk_name))
      charge(heap_.image().size() * price::byte);
    else
      run.text = "ERR Error compiling script (new function): " + excerpt(text_at(lua_, -1), max_error_bytes);
  });
  auto is_compiled = run.stopped == stop_reason::none && run.text.empty();
  image compiled{std::string{code}, std::string{is_compiled ? heap_.image() : ""}, left - budget.left()};
  heap_.release();
  if (!is_compiled)
    refuse(run.text.empty() ? error_for(run.stopped) : run.text);
  return compiled;
}

void interpreter::run(const script_call& call, machine& target, reply result) {
  constexpr size_t copied_bytes_per_unit = 16;
  script_run run{heap_, target.budget(), &target, &call};
  run.source_bytes = call.what.code.size();
  run.random = target.random_below(SIZE_MAX);
  until_stopped(run, [&] {
    charge((prepared_->code.size() + prepared_->bytes.size()) / copied_bytes_per_unit);
    heap_.reset(prepared_->bytes);
    set_global_list(lua_, "KEYS", call.keys);
    set_global_list(lua_, "ARGV", call.values);
    count_instructions(lua_);
    auto status = lua_pcall(lua_, 0, 1, 1);
    if (status == 0)
      write_result(lua_, result);
    else // Lua calls the handler only for ordinary errors.
      result.error(status == LUA_ERRRUN ? run.text : "ERR the script has overflowed the stack");
  });
  heap_.release();
  if (run.stopped != stop_reason::none)
    result.replace_by_error(error_for(run.stopped), result.taken());
}

} // namespace synod::redis::scripts
