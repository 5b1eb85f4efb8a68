// A replicated SQLite database.
#pragma once

#include "synod/actors/role/machine/snapshot_source.hpp"
#include "synod/apps/sqlite/options.hpp"

namespace synod::sqlite {

/// The base of a `machine`'s state that lives in SQLite. Derive from it, and write `apply` and `query` with SQL. Link with
/// `synod::sqlite`.
///
///     struct ledger : synod::sqlite::database {
///       void apply(const deposit& x) { execute("UPDATE accounts SET balance = balance + ? WHERE name = ?", x.amount, x.name); }
///       int64_t query(const total&) const { return *row<int64_t>("SELECT coalesce(sum(balance), 0) FROM accounts"); }
///     };
///
/// Each command is a transaction: if `apply` throws, all its changes to the database are undone. Create and change tables in
/// commands too. Keep all state in the database, because a restart creates a new object, and `apply` may run again
/// for a write that SQLite has not committed.
///
/// `random()` and `'now'` come from the `step`. Statements that could make replicas differ throw `sql_error`.
/// config/manual/developers/sqlite.md lists them, and what remains your responsibility: `ORDER BY`, and the cost of a
/// statement. A write fails after `max_write_time`, or when it has used a third of the free disk space.
///
/// Bounds: a value, a row and the result of a statement each have at most 64 MiB.
class database {
public:
  static constexpr const char* file_name = "database.sqlite"; ///< within the directory of the state

  explicit database(database_options options = {});
  ~database();
  database(const database&) = delete;
  database& operator=(const database&) = delete;

  /// Runs a statement with these parameters, or several statements without any. Returns the number of rows that the last one has
  /// inserted, updated or deleted. Throws `sql_error`. If `apply` catches it, only the failed statement is undone. A refused
  /// table, index or rowid, an exceeded limit and a ROLLBACK always fail the whole command.
  ///
  /// A parameter is a number, an enum, a string, a `blob`, a `value`, a `std::optional` of these, or `nullptr`. Durations and
  /// time points become their counts. A single `std::vector<value>` provides all parameters.
  template <class... Values>
  int64_t execute(std::string_view sql, const Values&... values) {
    return run_statement(sql, internal::views_of(values...), nullptr);
  }

  /// Runs a statement like `execute`, and returns its rows. `Row` is a struct or tuple with one field for each column, the type
  /// of the only column, or `std::vector<value>`. Only a `std::optional` accepts NULL. In a `query`, the statement must only
  /// read.
  template <class Row, class... Values>
  std::vector<Row> rows(std::string_view sql, const Values&... values) const {
    std::vector<Row> all;
    run_statement(sql, internal::views_of(values...),
                  [&](auto next) { return all.push_back(internal::read_row<Row>(next)), true; });
    return all;
  }

  /// Like `rows`, but returns the first row, or `nullopt` if there is none.
  template <class Row, class... Values>
  std::optional<Row> row(std::string_view sql, const Values&... values) const {
    std::optional<Row> first;
    run_statement(sql, internal::views_of(values...),
                  [&](auto next) { return first.emplace(internal::read_row<Row>(next)), false; });
    return first;
  }

  /// Runs the migration with this number, counted from 1, and stores the number as `PRAGMA user_version`. Does nothing if the
  /// database already has that migration. Returns `user_version`. Throws `sql_error`, also if an earlier migration is missing.
  /// A failed script fails the whole command.
  ///
  /// The script must be an argument of the command. A text in the program could differ between releases, and in a replay.
  int64_t migrate(int64_t number, std::string_view script);
  /// Likewise for all of an application's migrations, in order.
  int64_t migrate(const std::vector<std::string>& scripts);

  /// Raises `max_write_time` for this write, and `replica.command-time-limit` if necessary. All other writes wait meanwhile.
  /// `migrate` raises the former to three quarters of the latter.
  void allow_time(std::chrono::milliseconds time);

  /// Raises `max_write_time` like `migrate`. Under rules 1, which have no such limit, sets the budget of each further recursive
  /// statement in this write instead. The default is 50 million of SQLite's steps, which take some seconds.
  void allow_recursion(uint64_t steps);

  /// Returns the rowid of this command's latest INSERT, or 0 if there is none.
  int64_t last_insert_rowid() const;

  /// Reports the version of SQLite. An own `describe` should call this one too.
  void describe(status_entries& to) const;

  /// \name For Synod, see `machine`
  /// @{
  std::string open(const std::filesystem::path& directory);
  void open_reader(const std::filesystem::path& directory, std::chrono::milliseconds waited);
  void commit(std::string_view mark);
  bool wants_commit() const;
  std::optional<storage_failure> failure() const;
  storage_engine engine() const;
  storage_format* synod_file_format();
  std::vector<registered_function> registered_functions() const;
  void enclose(step& at, bool is_write, const std::function<void()>& command);
  void snapshot(const std::function<void(std::string_view)>& write) const;
  std::unique_ptr<snapshot_source> begin_snapshot();
  void restore(const std::function<std::string()>& read);
  /// @}

private:
  class open_database;
  class checksum_format;

  /// `on_row` may be empty, and returns whether it wants a further row.
  int64_t run_statement(std::string_view sql, internal::row_view values,
                        const std::function<bool(internal::row_view)>& on_row) const;
  open_database& checked_open() const;

  database_options options_;
  mutable std::optional<storage_failure> failure_;
  std::unique_ptr<open_database> opened_;
  std::unique_ptr<checksum_format> checksum_format_;
};

} // namespace synod::sqlite
