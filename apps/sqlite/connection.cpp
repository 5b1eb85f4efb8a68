#include "synod/apps/sqlite/connection.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <system_error>

namespace synod::sqlite {

namespace {

constexpr int busy_timeout_ms = 10'000; // An operator may read the file with another program.

thread_local std::exception_ptr thrown_by_function;

[[noreturn]] void throw_last_error(sqlite3* handle) {
  if (auto thrown = std::exchange(thrown_by_function, nullptr); thrown && sqlite3_errcode(handle) == SQLITE_ERROR)
    std::rethrow_exception(thrown);
  std::string text = sqlite3_errmsg(handle);
  auto code = sqlite3_extended_errcode(handle);
  if (auto number = sqlite3_system_errno(handle);
      number != 0 && ((code & 0xff) == SQLITE_IOERR || (code & 0xff) == SQLITE_CANTOPEN))
    text += ": " + std::generic_category().message(number);
  throw native_error{text, code};
}

/// SQLite takes a null pointer for NULL, so an empty text or blob needs another one.
int bind_value(sqlite3_stmt* to, int index, const value_view& from) {
  if (auto* integer = std::get_if<int64_t>(&from))
    return sqlite3_bind_int64(to, index, *integer);
  if (auto* real = std::get_if<double>(&from))
    return sqlite3_bind_double(to, index, *real);
  if (auto* text = std::get_if<std::string_view>(&from))
    return sqlite3_bind_text64(to, index, text->empty() ? "" : text->data(), text->size(), SQLITE_STATIC, SQLITE_UTF8);
  if (auto* bytes = std::get_if<std::span<const uint8_t>>(&from))
    return bytes->empty() ? sqlite3_bind_zeroblob(to, index, 0)
                          : sqlite3_bind_blob64(to, index, bytes->data(), bytes->size(), SQLITE_STATIC);
  return sqlite3_bind_null(to, index);
}

value_view column_value(sqlite3_stmt* from, int index) {
  auto type = sqlite3_column_type(from, index);
  if (type == SQLITE_NULL)
    return {};
  if (type == SQLITE_INTEGER)
    return int64_t{sqlite3_column_int64(from, index)};
  if (type == SQLITE_FLOAT)
    return sqlite3_column_double(from, index);
  auto* bytes = type == SQLITE_TEXT ? sqlite3_column_text(from, index) // converts UTF-16
                                    : static_cast<const uint8_t*>(sqlite3_column_blob(from, index));
  auto size = static_cast<size_t>(sqlite3_column_bytes(from, index));
  if (!bytes && sqlite3_errcode(sqlite3_db_handle(from)) == SQLITE_NOMEM)
    throw_last_error(sqlite3_db_handle(from));
  if (type == SQLITE_TEXT)
    return std::string_view{reinterpret_cast<const char*>(bytes), size};
  return std::span{bytes, size};
}

} // namespace

bool native_error::is_deterministic() const {
  constexpr int codes[] = {SQLITE_ERROR, SQLITE_CONSTRAINT, SQLITE_MISMATCH, SQLITE_RANGE, SQLITE_TOOBIG, SQLITE_AUTH};
  return std::ranges::contains(codes, primary_code());
}

void fail_with_exception(sqlite3_context* call) noexcept {
  thrown_by_function = std::current_exception();
  sqlite3_result_error(call, "a function has thrown an exception", -1);
}

// -- values -------------------------------------------------------------------------

void internal::throw_wrong_type(const value_view& found, size_t column, const char* expected) {
  constexpr const char* names[] = {"NULL", "an integer", "a real number", "a text", "a blob"};
  throw sql_error{fmt::format("column {} of the result has {}, expected {}", column + 1, names[found.index()], expected),
                  SQLITE_MISMATCH};
}

void internal::throw_wrong_width(size_t found, size_t expected) {
  throw sql_error{fmt::format("the result has {} columns, expected {}", found, expected), SQLITE_RANGE};
}

std::vector<value_view> internal::views_of(const std::vector<value>& values) {
  std::vector<value_view> views;
  views.reserve(values.size());
  for (auto& one : values)
    views.push_back(view_of(one));
  return views;
}

std::string quote(std::string_view name) {
  std::string quoted = "\"";
  for (auto letter : name)
    quoted.append(letter == '"' ? 2 : 1, letter);
  return quoted + '"';
}

// -- statement ----------------------------------------------------------------------

void statement::bind(row_view values) {
  reset();
  for (int index = 0; auto& one : values)
    if (auto code = bind_value(get(), ++index, one); code != SQLITE_OK)
      throw native_error{sqlite3_errstr(code), code};
}

std::optional<row_view> statement::next() {
  auto code = get() ? sqlite3_step(get()) : SQLITE_DONE;
  if (code == SQLITE_DONE)
    return std::nullopt;
  if (code != SQLITE_ROW)
    throw_last_error(sqlite3_db_handle(get()));
  row_.resize(static_cast<size_t>(sqlite3_column_count(get())));
  for (int index = 0; auto& one : row_)
    one = column_value(get(), index++);
  return row_;
}

void statement::finish() {
  if (!sqlite3_stmt_readonly(get()))
    while (sqlite3_stmt_busy(get()) && sqlite3_step(get()) == SQLITE_ROW) {
    }
  if (sqlite3_reset(get()) != SQLITE_OK)
    throw_last_error(sqlite3_db_handle(get()));
}

void statement::reset() noexcept {
  sqlite3_reset(get());
}

void statement::run(row_view values) {
  bind(values);
  while (next()) {
  }
}

// -- connection ---------------------------------------------------------------------

connection::connection(const std::filesystem::path& file, int flags, const char* file_system) {
  sqlite3* handle = nullptr;
  auto code = sqlite3_open_v2(file.c_str(), &handle, flags | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_EXRESCODE, file_system);
  handle_.reset(handle);
  if (code != SQLITE_OK)
    throw_last_error(handle);
  sqlite3_busy_timeout(handle, busy_timeout_ms);
  for (auto option : {SQLITE_DBCONFIG_DQS_DDL, SQLITE_DBCONFIG_DQS_DML}) // The default for a "text" depends on the build.
    configure(option, true);
  configure(SQLITE_DBCONFIG_DEFENSIVE, true);
  for (auto option : {SQLITE_DBCONFIG_ENABLE_FTS3_TOKENIZER, SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION}) // Both let SQL run any code.
    configure(option, false);
  const char* kept_modules[] = {"json_each", "json_tree", "fts5", "fts5vocab", nullptr}; // Others expose pages and statistics.
  sqlite3_drop_modules(handle, kept_modules);
}

void connection::check_transaction() const {
  check_invariant(is_in_transaction(), "S1", "SQLite would change its database without an open transaction");
}

statement connection::prepare_first(std::string_view& sql) const {
  if (sql.empty())
    return statement{nullptr};
  sqlite3_stmt* handle = nullptr;
  const char* rest = nullptr;
  auto compile = [&] { return sqlite3_prepare_v2(get(), sql.data(), -1, &handle, &rest); };
  auto code = compile();
  // After an undone change of the schema, SQLite forgets the schema. Until a statement reads it, this code hides the real error.
  if (code == SQLITE_SCHEMA
      && sqlite3_exec(get(), "SELECT 1 FROM main.sqlite_schema LIMIT 0", nullptr, nullptr, nullptr) == SQLITE_OK)
    code = compile();
  if (code != SQLITE_OK)
    throw_last_error(get());
  sql.remove_prefix(static_cast<size_t>(rest - sql.data()));
  return statement{handle};
}

bool connection::truncate_wal() const {
  sqlite3_busy_timeout(get(), 0);
  auto code = sqlite3_wal_checkpoint_v2(get(), "main", SQLITE_CHECKPOINT_TRUNCATE, nullptr, nullptr);
  sqlite3_busy_timeout(get(), busy_timeout_ms);
  if (code != SQLITE_OK && code != SQLITE_BUSY)
    throw_last_error(get());
  return code == SQLITE_OK;
}

statement connection::prepare(const std::string& sql) const {
  std::string_view rest = sql;
  return prepare_first(rest);
}

void connection::execute(const std::string& sql) const {
  for (std::string_view rest = sql; !rest.empty();)
    prepare_first(rest).run();
}

} // namespace synod::sqlite
