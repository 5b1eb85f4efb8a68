#include "synod/apps/sqlite/functions.hpp"

#include "synod/apps/sqlite/tokens.hpp"

#include <algorithm>

namespace synod::sqlite {

namespace {

value_view argument_value(sqlite3_value* from) {
  auto type = sqlite3_value_type(from);
  if (type == SQLITE_NULL)
    return {};
  if (type == SQLITE_INTEGER)
    return int64_t{sqlite3_value_int64(from)};
  if (type == SQLITE_FLOAT)
    return sqlite3_value_double(from);
  auto* bytes = sqlite3_value_blob(from);
  auto size = static_cast<size_t>(sqlite3_value_bytes(from));
  if (!bytes && size > 0)
    throw std::bad_alloc{};
  if (type == SQLITE_TEXT)
    return std::string_view{static_cast<const char*>(bytes), size};
  return std::span{static_cast<const uint8_t*>(bytes), size};
}

void set_result(sqlite3_context* call, const value& result) {
  if (auto* integer = std::get_if<int64_t>(&result))
    sqlite3_result_int64(call, *integer);
  else if (auto* real = std::get_if<double>(&result))
    sqlite3_result_double(call, *real);
  else if (auto* text = std::get_if<std::string>(&result))
    sqlite3_result_text64(call, text->data(), text->size(), SQLITE_TRANSIENT, SQLITE_UTF8);
  else if (auto* bytes = std::get_if<blob>(&result); bytes && bytes->empty())
    sqlite3_result_zeroblob(call, 0);
  else if (bytes)
    sqlite3_result_blob64(call, bytes->data(), bytes->size(), SQLITE_TRANSIENT);
}

value result_of_call(const function& called, row_view arguments) try {
  return called.call(arguments);
} catch (const sql_error& error) {
  if (error.code() != SQLITE_MISMATCH)
    throw;
  throw sql_error{"an argument of the function " + called.name + "() has the wrong type; use CAST", error.code()};
}

void call_function(sqlite3_context* call, int count, sqlite3_value** given) noexcept try {
  std::vector<value_view> arguments;
  for (auto* argument : std::span{given, static_cast<size_t>(count)})
    arguments.push_back(argument_value(argument));
  set_result(call, result_of_call(*static_cast<const function*>(sqlite3_user_data(call)), arguments));
} catch (...) {
  fail_with_exception(call);
}

int call_collation(void* called, int first_size, const void* first, int second_size, const void* second) noexcept {
  auto text = [](const void* bytes, int size) {
    return std::string_view{static_cast<const char*>(bytes), static_cast<size_t>(size)};
  };
  return static_cast<const collation*>(called)->compare(text(first, first_size), text(second, second_size));
}

} // namespace

void add_functions(const connection& to, const database_options& options, uint16_t version) {
  auto check = [](const std::string& name, int code) {
    if (code != SQLITE_OK)
      throw native_error{"cannot add '" + name + "' to SQLite: " + sqlite3_errstr(code), code};
  };
  for (auto& added : options.functions)
    if (added.version <= version)
      check(added.name, sqlite3_create_function(to.get(), added.name.c_str(), added.parameters,
                                                SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS,
                                                const_cast<function*>(&added), call_function, nullptr, nullptr));
  for (auto& added : options.collations)
    if (added.first.version <= version)
      check(added.name,
            sqlite3_create_collation(to.get(), added.name.c_str(), SQLITE_UTF8, const_cast<collation*>(&added), call_collation));
}

bool has_function(const database_options& options, std::string_view name) {
  return std::ranges::any_of(options.functions, [&](auto& own) { return token{own.name}.is(name); });
}

void ignore_missing_collations(const connection& in) {
  sqlite3_collation_needed(in.get(), nullptr, [](void*, sqlite3* handle, int, const char* name) {
    sqlite3_create_collation(handle, name, SQLITE_UTF8, nullptr, [](void*, int, const void*, int, const void*) { return 0; });
  });
}

} // namespace synod::sqlite
