// Runs the statements of users.
#pragma once

#include "synod/actors/sqlite/rules.hpp"

#include <map>

namespace synod::sqlite {

/// Compiles, checks and runs users' SQL under the `rules`, and keeps compiled statements for reuse.
///
/// Bounds: `max_result_bytes` for the rows of one call. The cache has `max_cached` texts of `max_cached_bytes`, and is emptied
/// when it is full.
class statements {
public:
  using row_handler = std::function<bool(row_view)>;

  static constexpr size_t max_result_bytes = 64u << 20;
  static constexpr size_t max_cached = 256, max_cached_bytes = 4096;

  /// Both arguments must outlive this object.
  statements(const connection& in, rules& checks) : connection_{in}, rules_{checks} {}

  /// Returns the rows that the last statement has changed. Throws `sql_error` or `native_error`. See `database::execute`.
  int64_t run(std::string_view sql, row_view values, bool may_write, const row_handler& on_row);

  /// Returns an error that a statement has found only after its changes, so that the command must be undone. Forgets the error.
  std::optional<sql_error> take_late_error() { return std::exchange(late_error_, std::nullopt); }

private:
  int64_t run_first(std::string_view& sql, bool is_whole, row_view values, bool may_write, const row_handler& on_row);
  void check_compiled(const statement& compiled, row_view values, bool may_write) const;
  void pass_rows(statement& running, const rules::findings& found, const row_handler& on_row);
  void check_schema(const rules::findings& found);

  const connection& connection_;
  rules& rules_;
  std::map<std::string, statement, std::less<>> cache_;
  std::optional<sql_error> late_error_;
};

/// Returns whether all replicas get this error, whatever their disks and memory do.
bool is_deterministic(const native_error& error);

} // namespace synod::sqlite
