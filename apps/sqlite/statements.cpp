#include "synod/apps/sqlite/statements.hpp"

#include "synod/actors/role/memory_budget.hpp"
#include "synod/apps/sqlite/dump_text.hpp"
#include "synod/apps/sqlite/statistics.hpp"
#include "synod/apps/sqlite/tables.hpp"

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

/// Estimates the memory of a row on its way to a client: as a C++ value, in a `reply_value`, in a message, and in the output.
size_t memory_for(row_view row) {
  constexpr size_t copies = 5, bytes_of_column = 300, bytes_of_row = 200;
  return copies * bytes_of(row) + row.size() * bytes_of_column + bytes_of_row;
}

/// `memory_bytes` must be 0 for a write, because it differs between replicas.
void pass_rows(statement& running, const rules::findings& found, const search_guard& searches,
               const statements::row_handler& on_row, uint64_t memory_bytes) {
  size_t bytes = 0, needed_bytes = 0;
  while (auto row = running.next()) {
    if (auto why = searches.refusal(); !why.empty())
      throw refusal_error(why);
    if (!on_row || found.uses_highest_rowid)
      continue;
    if (bytes += bytes_of(*row); bytes > statements::max_result_bytes)
      throw sql_error{"the result is larger than 64 MiB; read it in parts", SQLITE_TOOBIG};
    if (memory_bytes > 0 && (needed_bytes += memory_for(*row)) > memory_budget::query_bytes(memory_bytes))
      throw sql_error{"the result is too large for the memory of this node; read it in parts", SQLITE_TOOBIG};
    if (!on_row(*row))
      return;
  }
}

/// A `.dump` has such statements after an ANALYZE.
bool writes_statistics(std::string_view sql) {
  auto table = table_filled_by(sql);
  return table == "sqlite_stat1" || table == "sqlite_stat4";
}

bool may_change_keys(std::string_view sql) {
  return take_token(sql).is("alter") || take_token(sql).is("unique");
}

size_t count_negations(std::string_view text) {
  size_t count = 0;
  for (auto at = text.find("NOT"); at != text.npos; at = text.find("NOT", at + 1))
    ++count;
  return count;
}

bool has_many_negations(std::string_view sql, row_view values) {
  auto count = count_negations(sql);
  for (auto& one : values)
    if (auto* text = std::get_if<std::string_view>(&one))
      count += count_negations(*text);
    else if (auto* bytes = std::get_if<std::span<const uint8_t>>(&one))
      count += count_negations({reinterpret_cast<const char*>(bytes->data()), bytes->size()});
  return count > search_guard::max_negations;
}

constexpr size_t max_noted_sql_bytes = 1024;

/// Returns the start of `script` that `rest` lacks.
std::string_view text_before(std::string_view rest, std::string_view script) {
  return script.substr(0, script.size() - rest.size());
}

} // namespace

statements::statements(const connection& in, rules& checks, const database_options& options, bool varies_order)
  : connection_{in}, rules_{checks}, options_{options}, varies_order_{varies_order} {
  use_version(1);
}

void statements::use_version(uint16_t version, uint16_t rules_version) {
  if (std::exchange(rules_version_, rules_version) != rules_version) // It may also fall, because a redo repeats earlier writes.
    cache_.clear();
  if (rules_version >= 3 && !json_aggregates_)
    json_aggregates_.emplace(connection_, options_);
  if (version <= version_)
    return;
  add_functions(connection_, options_, version_ = version);
  reload_schema();
}

// -- running ------------------------------------------------------------------------

int64_t statements::run(std::string_view sql, row_view values, bool may_write, const row_handler& on_row) {
  if (rules_.is_in_statement())
    throw std::logic_error{"an SQL function must not use the database"};
  if (late_error_) // The command must not see the effects of that statement.
    std::rethrow_exception(late_error_);
  call with{values, may_write, on_row};
  auto begin_statement = [&](std::string_view text) {
    before_statement();
    if (may_write)
      latest_sql_ = text.substr(0, max_noted_sql_bytes);
  };
  if (auto cached = cache_.find(sql); cached != cache_.end() && !may_overflow_search(sql, values)) {
    begin_statement(sql);
    run_compiled(cached->second, with);
    return with.changes;
  }
  const auto terminated = rules_version_ >= 3 ? with_plain_values(sql, has_function(options_, "unistr")) : std::string{sql};
  check_text(terminated);
  std::string_view script = terminated;
  for (auto is_first = true; (with.verb = find_statement(script)); is_first = false) {
    with.found = {};
    begin_statement(script);
    if (skip_first(script, with))
      continue;
    if (may_write && with.verb.is_any({"create", "alter", "drop"}))
      change_schema(script, with);
    else if (auto reusable = run_first(script, with); reusable.get() && is_first && !find_statement(script))
      remember(sql, std::move(reusable));
  }
  return with.changes;
}

/// Removes the first statement and returns true, if that concerns only the transaction or the file, which Synod manages.
/// Also handles ANALYZE.
bool statements::skip_first(std::string_view& script, const call& with) {
  if (with.verb.is("rollback")) {
    const sql_error error{rules_version_ < 2 ? "ROLLBACK has undone the whole command"
                                             : "ROLLBACK has undone only this command; earlier commands stay",
                          SQLITE_ABORT_ROLLBACK};
    if (with.may_write)
      fail_command(std::make_exception_ptr(error));
    throw error;
  }
  if (writes_statistics(script) || (rules_version_ >= 3 && with.may_write && prepares_sequences(script))) {
    skip_statement(script);
    return true;
  }
  if (!with.verb.is_any({"begin", "commit", "end", "vacuum", "analyze"}))
    return false;
  auto before = script;
  connection_.prepare_first(script); // A missing semicolon must not hide the next statement.
  if (tokens{text_before(script, before)}.has({"into"}))
    throw_refusal("VACUUM INTO would write a file on each replica; use synod-ctl backup");
  if (with.may_write && with.verb.is_any({"begin", "commit", "end"}))
    note_transaction(with.verb.is("begin"));
  if (with.may_write && with.verb.is("analyze") && rules_version_ >= 2) {
    flush_search_tables();
    needs_reload_ = true; // The planner would remember statistics even if they are undone.
    analyze(connection_, tokens{text_before(script, before)});
    cache_.clear();
  }
  return true;
}

/// Rules 1 and 2 guess this from the text and the parameters. Later rules leave it to the `search_guard`.
bool statements::may_overflow_search(std::string_view sql, row_view values) const {
  return rules_version_ < 3 && has_search_tables_ && has_many_negations(sql, values);
}

/// Under rules 1 and 2, a write must not be refused for its depth, because it may succeed on a replica of an earlier release.
search_guard::checks statements::search_checks(const call& with) const {
  using enum search_guard::checks;
  return rules_version_ >= 3 ? all : with.may_write ? none : crashes;
}

void statements::note_transaction(bool is_begin) {
  settings_.note_transaction(is_begin);
  lacks_commit_ = is_begin;
}

template <class Use>
auto statements::under_rules(call& with, rules::phase of, Use use) try {
  const rules::scope checked{rules_, with.found, with.verb, with.may_write, of};
  return use();
} catch (const native_error& error) {
  if (error.is_deterministic() && !with.found.refusal.empty())
    throw_refusal(with.found.refusal);
  throw;
}

/// Runs the first statement, and removes it from `script`. Returns it if it may be cached, or else an empty statement.
statement statements::run_first(std::string_view& script, call& with) {
  auto before = script;
  auto compiled = under_rules(with, rules::phase::compiling, [&] { return connection_.prepare_first(script); });
  auto sql = text_before(script, before);
  if (auto rest = script; (!with.values.empty() || with.on_row) && find_statement(rest))
    throw sql_error{"only one statement can have parameters or return rows", SQLITE_RANGE};
  if (with.may_write && with.verb.is("create"))
    check_definition(connection_, sql);
  if (with.found.setting) {
    settings_.apply(*with.found.setting);
    cache_.clear();
    return statement{nullptr};
  }
  if (may_overflow_search(sql, with.values) && may_read_search_table(connection_, tokens{sql}, with.found))
    throw_refusal("it reads a table of FTS5, and has NOT more than 10000 times, which could overflow the stack");
  if (!with.found.updates.empty())
    (replace_check_ ? *replace_check_ : replace_check_.emplace(connection_)).check(sql, with.found);
  auto commanded = with.may_write && has_search_tables_ ? commanded_search_table(connection_, tokens{sql}) : std::nullopt;
  if (commanded) {
    load_search_options(connection_, *commanded);
    needs_reload_ = true; // FTS5 would remember an option even if it is undone.
  }
  run_compiled(compiled, with);
  auto is_reusable = !commanded && !(with.found.is_recursive && has_recursion_budget())
                     && with.verb.is_any({"select", "insert", "update", "delete", "replace", "with"});
  return is_reusable ? std::move(compiled) : statement{nullptr};
}

void statements::run_compiled(statement& compiled, call& with) {
  check_compiled(compiled, with);
  if (with.may_write)
    connection_.check_transaction();
  auto* handle = connection_.get();
  auto changes_before = sqlite3_total_changes64(handle);
  std::optional<recursion_budget> budget;
  if (with.may_write && with.found.is_recursive && has_recursion_budget()) // A query has its limit on time.
    budget.emplace(connection_, max_steps_);
  std::exception_ptr refused_search;
  auto note_end = [&] {
    compiled.reset();
    if (auto why = rules_.searches.refusal(); !why.empty())
      refused_search = std::make_exception_ptr(refusal_error(why));
    rules_.searches.start_statement(search_guard::checks::none);
    if (refused_search && with.may_write) // The statement may have stored a local value.
      late_error_ = refused_search;
    if (with.found.uses_highest_rowid)
      late_error_ = std::make_exception_ptr(
        sql_error{"the rowid 9223372036854775807 is refused, because SQLite would pick the next ones at random", SQLITE_AUTH});
  };
  rules_.searches.start_statement(search_checks(with));
  try {
    compiled.bind(with.values);
    under_rules(with, rules::phase::running, [&] { run_to_end(compiled, with, budget); });
  } catch (const native_error& error) {
    note_end();
    if (budget)
      budget->explain(error);
    throw;
  } catch (...) {
    note_end();
    throw;
  }
  note_end();
  if (late_error_)
    std::rethrow_exception(late_error_);
  if (refused_search)
    std::rethrow_exception(refused_search);
  // After any other statement, SQLite would report the count of an earlier command.
  auto has_count = !sqlite3_stmt_readonly(compiled.get()) && sqlite3_total_changes64(handle) != changes_before;
  with.changes = has_count ? sqlite3_changes64(handle) : 0;
}

/// A write with RETURNING has made all its changes before its first row, but it must still end within a step. A reset would make
/// FTS5 flush outside of one, which fails on a connection that has not compiled FTS5's own statements.
void statements::run_to_end(statement& compiled, const call& with, std::optional<recursion_budget>& budget) const {
  std::exception_ptr thrown;
  try {
    pass_rows(compiled, with.found, rules_.searches, with.on_row, with.may_write ? 0 : memory_bytes_);
  } catch (const native_error&) {
    throw;
  } catch (...) {
    thrown = std::current_exception();
  }
  budget.reset(); // Release 1.0 does not count the unread rows.
  try {
    compiled.finish();
  } catch (const native_error& error) {
    if (!thrown || !error.is_deterministic())
      throw;
  }
  if (thrown)
    std::rethrow_exception(thrown);
}

void statements::check_compiled(const statement& compiled, const call& with) const {
  constexpr int query_plan = 2;
  auto explains = sqlite3_stmt_isexplain(compiled.get());
  if (explains != 0 && (with.may_write || explains != query_plan))
    throw_refusal("the output of EXPLAIN differs between replicas; a query may use EXPLAIN QUERY PLAN");
  if (!with.may_write && explains == 0 && !sqlite3_stmt_readonly(compiled.get()))
    throw_refusal("a query must not write; use apply");
  if (auto count = sqlite3_bind_parameter_count(compiled.get()); count != std::ssize(with.values))
    throw sql_error{fmt::format("the statement has {} parameters, but got {} values", count, with.values.size()), SQLITE_RANGE};
}

void statements::remember(std::string_view sql, statement compiled) {
  if (sql.size() > max_cached_bytes)
    return;
  if (cache_.size() >= max_cached)
    cache_.clear();
  cache_.emplace(sql, std::move(compiled));
}

void statements::fail_command(std::exception_ptr why) {
  late_error_ = std::move(why);
  std::rethrow_exception(late_error_);
}

// -- the schema ---------------------------------------------------------------------

/// Runs the CREATE, ALTER or DROP at the start of `script`.
void statements::change_schema(std::string_view& script, call& with) {
  auto count_changes = [this] {
    return connection_.number("PRAGMA main.schema_version") + connection_.number("PRAGMA temp.schema_version");
  };
  auto changes_before = count_changes();
  needs_reload_ |= has_statistics(connection_); // A new connection would read them for the new schema.
  auto before = script;
  auto may_repair_key = options_.foreign_keys && may_change_keys(script) && has_unusable_foreign_key(connection_);
  flush_search_tables(); // SQLite may connect them again, and the new connection would miss the buffered terms.
  try {
    auto run_it = [&] { run_first(script, with); };
    if (with.verb.is("drop"))
      settings_.without_foreign_keys(run_it);
    else
      run_it();
  } catch (const native_error& error) {
    if (error.is_deterministic() && count_changes() != changes_before) // SQLite has not undone all of the statement.
      fail_command(std::make_exception_ptr(sql_error{error.what(), error.code}));
    throw;
  }
  with.changes = 0;
  if (count_changes() == changes_before) // as with IF NOT EXISTS
    return;
  has_changed_schema_ = true;
  auto had_search_tables = has_search_tables_;
  forget_schema();
  needs_reload_ |= had_search_tables || has_search_tables_; // A table may no longer count as a shadow table of FTS5.
  if (may_repair_key)
    settings_.note_possible_orphans();
  check_schema(tokens{text_before(script, before)}, with.found.table);
}

/// Checks the result of the statement `sql`, so an error must undo the whole command. `table` may be empty.
void statements::check_schema(const tokens& sql, const std::string& table) try {
  if (sql[0].is("drop")) {
    if (!table.empty() && is_parent(connection_, table))
      settings_.note_possible_orphans();
    return;
  }
  if (sql[0].is("alter") && sql[sql.size() - 3].is("rename") && sql[sql.size() - 2].is("to") && rules_version_ >= 3)
    settings_.note_renamed_table(sql[sql.size() - 1].name());
  check_temporary_schema(connection_);
  if (!table.empty() && sql.has({"select"}))
    check_column_names(connection_, table);
  if (!table.empty())
    check_copy(connection_, table, options_, version_);
  if (sql[0].is("alter") && sql.has({"add"}))
    check_added_column(connection_, table);
  if (sql[1].is("view") || sql[2].is("view"))
    check_view_chains(connection_);
  if (has_search_tables_)
    check_search_tables(connection_);
  check_schema_texts(connection_);
} catch (const native_error& error) {
  if (!error.is_deterministic())
    throw;
  auto text = fmt::format("the table {} could not be restored from a snapshot: {}", table, error.what());
  fail_command(std::make_exception_ptr(sql_error{text, error.code}));
} catch (...) {
  fail_command(std::current_exception());
}

void statements::forget_schema() {
  cache_.clear();
  replace_check_.reset();
  has_search_tables_ = connection_.number("SELECT count(*) FROM main.sqlite_schema WHERE type = 'table' AND rootpage = 0") > 0;
  if (varies_order_) // FTS5 and the scripts of migration tools rely on the usual order, which one version of SQLite does keep.
    connection_.execute(fmt::format("PRAGMA reverse_unordered_selects = {:d}", !has_search_tables_ && !has_changed_schema_));
}

void statements::reload_schema() {
  connection_.execute("PRAGMA writable_schema = RESET");
  forget_schema();
}

/// FTS5 writes its buffered terms at each savepoint. Otherwise its index would depend on the times of this replica's commits.
void statements::flush_search_tables() const {
  if (has_search_tables_)
    connection_.execute("SAVEPOINT flush; RELEASE flush");
}

// -- the end of a write -------------------------------------------------------------

void statements::complete_write() {
  if (late_error_)
    std::rethrow_exception(late_error_);
  if (lacks_commit_ && rules_version_ >= 2)
    throw sql_error{"BEGIN without COMMIT: each command is a transaction; send BEGIN and COMMIT together", SQLITE_MISUSE};
  flush_search_tables();
  if (has_changed_schema_)
    for (auto& [type, name] :
         connection_.rows<std::pair<std::string, std::string>>("SELECT type, name FROM temp.sqlite_schema WHERE type != 'index'"))
      settings_.without_foreign_keys(
        [this, sql = fmt::format("DROP {} temp.{}", type, quote(name))] { connection_.execute(sql); });
  settings_.check_foreign_keys(has_changed_schema_ && rules_version_ >= 2);
}

void statements::end_write() {
  late_error_ = nullptr;
  latest_sql_.clear();
  lacks_commit_ = false;
  max_steps_ = recursion_budget::default_steps;
  if (settings_.reset())
    cache_.clear();
  if (std::exchange(has_changed_schema_, false))
    forget_schema();
  if (std::exchange(needs_reload_, false))
    reload_schema();
}

} // namespace synod::sqlite
