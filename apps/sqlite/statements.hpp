// Runs the statements of users.
#pragma once

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/apps/sqlite/json_aggregates.hpp"
#include "synod/apps/sqlite/options.hpp"
#include "synod/apps/sqlite/recursion_budget.hpp"
#include "synod/apps/sqlite/schema.hpp"
#include "synod/apps/sqlite/script_settings.hpp"

#include <map>

namespace synod::sqlite {

/// Compiles, checks and runs users' SQL under the `rules`, and keeps compiled statements for reuse. Leaves no state in the
/// connection after a command, because another replica may have restarted.
///
/// Bounds: `max_result_bytes` for the rows of one call. The cache has `max_cached` texts of `max_cached_bytes`, and is emptied
/// when it is full.
class statements {
public:
  using row_handler = std::function<bool(row_view)>;

  static constexpr size_t max_result_bytes = 64u << 20;
  static constexpr size_t max_cached = 256, max_cached_bytes = 4096;

  /// The first three arguments must outlive this object. See `simulator_hooks` for `varies_order`.
  statements(const connection& in, rules& checks, const database_options& options, bool varies_order = false);

  /// Adds the user's functions up to this version of the state machine, and switches to this version of Synod's rules.
  void use_version(uint16_t version, uint16_t rules_version = 1);
  /// Sets the memory of the replica, which limits the rows of a query. 0 means unknown.
  void use_memory(uint64_t bytes) { memory_bytes_ = bytes; }
  void allow_recursion(uint64_t steps) { max_steps_ = steps; }
  /// The simulator keeps the budget under all rules, because no virtual time passes within a statement.
  bool has_recursion_budget() const { return rules_version_ < 2 || simulator_hooks::is_simulating; }
  /// Returns the start of the statement that a write has started last.
  const std::string& latest_sql() const { return latest_sql_; }

  /// Returns the rows that the last statement has changed. Throws `sql_error` or `native_error`. See `database::execute`.
  int64_t run(std::string_view sql, row_view values, bool may_write, const row_handler& on_row);

  /// Called before each statement, also within a script. May throw like `run`.
  std::function<void()> before_statement = [] {};

  /// Throws the exception, and makes it the *late error*, which undoes the whole command even if the command catches it.
  [[noreturn]] void fail_command(std::exception_ptr why);
  /// Returns the late error, or null.
  std::exception_ptr late_error() const { return late_error_; }

  /// Call it when a write has returned, within its savepoint. Throws like `run` if the write must be undone.
  void complete_write();
  /// Returns whether the write has sent a command to FTS5, or has changed a schema with virtual tables or statistics.
  bool may_have_changed_search_tables() const { return needs_reload_; }
  /// Call it after each write, when its savepoint is released.
  void end_write();
  /// Reads the schema again, and connects the virtual tables again.
  void reload_schema();

private:
  /// The arguments of `run`, and the state of its present statement.
  struct call {
    row_view values;
    bool may_write;
    const row_handler& on_row;
    token verb{};
    rules::findings found{};
    int64_t changes = 0;
  };

  bool skip_first(std::string_view& script, const call& with);
  void note_transaction(bool is_begin);
  statement run_first(std::string_view& script, call& with);
  void change_schema(std::string_view& script, call& with);
  void run_compiled(statement& compiled, call& with);
  void run_to_end(statement& compiled, const call& with, std::optional<recursion_budget>& budget) const;
  bool may_overflow_search(std::string_view sql, row_view values) const;
  search_guard::checks search_checks(const call& with) const;
  template <class Use>
  auto under_rules(call& with, rules::phase of, Use use);
  void check_compiled(const statement& compiled, const call& with) const;
  void check_schema(const tokens& sql, const std::string& table);
  void remember(std::string_view sql, statement compiled);
  void forget_schema();
  void flush_search_tables() const;

  const connection& connection_;
  rules& rules_;
  const database_options& options_;
  bool varies_order_;
  uint16_t version_ = 0;
  uint16_t rules_version_ = 1;
  uint64_t memory_bytes_ = 0;
  checked_printf printf_{connection_};
  std::optional<json_aggregates> json_aggregates_; // from rules 3 on

  // These three are valid until the schema changes. A cached statement is checked again only if `may_overflow_search`.
  std::map<std::string, statement, std::less<>> cache_;
  std::optional<replace_check> replace_check_;
  bool has_search_tables_ = false;

  // These belong to the present write.
  script_settings settings_{connection_, options_.foreign_keys};
  uint64_t max_steps_ = recursion_budget::default_steps;
  std::string latest_sql_;
  bool lacks_commit_ = false; // after the script's own BEGIN
  bool has_changed_schema_ = false;
  bool needs_reload_ = false;
  std::exception_ptr late_error_;
};

} // namespace synod::sqlite
