#include "synod/actors/sqlite/statements.hpp"

#include "synod/actors/sqlite/tables.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod::sqlite {

namespace {

size_t bytes_of(row_view row) {
  auto bytes = row.size() * sizeof(value);
  for (auto& one : row)
    if (auto* text = std::get_if<std::string_view>(&one))
      bytes += text->size();
    else if (auto* other = std::get_if<std::span<const uint8_t>>(&one))
      bytes += other->size();
  return bytes;
}

bool has_only_separators(std::string_view sql) {
  return sql.find_first_not_of("; \t\r\n") == sql.npos;
}

} // namespace

bool is_deterministic(const native_error& error) {
  constexpr int codes[] = {SQLITE_ERROR, SQLITE_CONSTRAINT, SQLITE_MISMATCH, SQLITE_RANGE, SQLITE_TOOBIG, SQLITE_AUTH};
  return std::ranges::count(codes, error.primary_code()) > 0;
}

int64_t statements::run(std::string_view sql, row_view values, bool may_write, const row_handler& on_row) {
  if (late_error_) // The command must not see the effects of that statement.
    throw *late_error_;
  if (!cache_.contains(sql))
    check_text(sql);
  auto changes = run_first(sql, true, values, may_write, on_row);
  while (!has_only_separators(sql))
    changes = run_first(sql, false, values, may_write, on_row);
  return changes;
}

/// Runs the first statement, and removes it from `sql`.
int64_t statements::run_first(std::string_view& sql, bool is_whole, row_view values, bool may_write, const row_handler& on_row) {
  auto text = sql;
  auto* handle = connection_.get();
  auto changes_before = sqlite3_total_changes64(handle);
  std::optional<rules::scope> checked{std::in_place, rules_};
  std::optional<statement> fresh;
  statement* running = nullptr;
  std::exception_ptr thrown;
  try {
    if (auto cached = cache_.find(sql); cached != cache_.end()) {
      running = &cached->second;
      sql = {};
    } else {
      running = &fresh.emplace(connection_.prepare_first(sql));
    }
    if (!running->get()) // a comment
      return 0;
    check_compiled(*running, values, may_write);
    if (auto rest = sql; (!values.empty() || on_row) && connection_.prepare_first(rest).get())
      throw sql_error{"only one statement can have parameters or return rows", SQLITE_RANGE};
    running->bind(values);
    pass_rows(*running, checked->found, on_row);
  } catch (const native_error& error) {
    auto& refusal = checked->found.refusal;
    thrown = is_deterministic(error) && !refusal.empty()
               ? std::make_exception_ptr(sql_error{"the statement is refused: " + refusal, SQLITE_AUTH})
               : std::current_exception();
  } catch (...) {
    thrown = std::current_exception();
  }
  if (running)
    running->reset();
  auto found = std::move(checked->found);
  checked.reset();
  if (found.uses_highest_rowid)
    late_error_.emplace("the rowid 9223372036854775807 is refused, because SQLite would pick the next ones at random",
                        SQLITE_AUTH);
  if (thrown)
    std::rethrow_exception(thrown);
  if (late_error_)
    throw *late_error_;
  // After any other statement, SQLite would report the count of an earlier command.
  auto changes = found.changes_schema || sqlite3_total_changes64(handle) == changes_before ? 0 : sqlite3_changes64(handle);
  if (found.changes_schema) {
    check_schema(found);
  } else if (fresh && is_whole && has_only_separators(sql) && text.size() <= max_cached_bytes) {
    if (cache_.size() >= max_cached)
      cache_.clear();
    cache_.emplace(text, std::move(*fresh));
  }
  return changes;
}

void statements::check_compiled(const statement& compiled, row_view values, bool may_write) const {
  if (sqlite3_stmt_isexplain(compiled.get()))
    throw_refusal("the output of EXPLAIN differs between replicas");
  if (!may_write && !sqlite3_stmt_readonly(compiled.get()))
    throw_refusal("a query must not write; use apply");
  if (auto count = sqlite3_bind_parameter_count(compiled.get()); count != std::ssize(values))
    throw sql_error{fmt::format("the statement has {} parameters, but got {} values", count, values.size()), SQLITE_RANGE};
}

void statements::pass_rows(statement& running, const rules::findings& found, const row_handler& on_row) {
  size_t bytes = 0;
  while (auto row = running.next()) {
    if (!on_row || found.uses_highest_rowid)
      continue;
    if (bytes += bytes_of(*row); bytes > max_result_bytes)
      throw sql_error{"the result is larger than 64 MiB; read it in parts", SQLITE_TOOBIG};
    if (!on_row(*row))
      break;
  }
  running.finish();
}

void statements::check_schema(const rules::findings& found) try {
  if (!found.changed_table.empty())
    check_copy(connection_, found.changed_table, found.is_alter);
  check_schema_texts(connection_);
  protect_counters(connection_);
} catch (const sql_error& error) {
  throw late_error_.emplace(error);
} catch (const native_error& error) {
  if (!is_deterministic(error))
    throw;
  throw late_error_.emplace(
    fmt::format("the table {} could not be restored from a snapshot: {}", found.changed_table, error.what()), error.code);
}

} // namespace synod::sqlite
