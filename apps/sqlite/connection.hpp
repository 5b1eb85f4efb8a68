// Owners for SQLite's handles.
#pragma once

#include "synod/actors/role/machine/machine_storage.hpp"
#include "synod/apps/sqlite/values.hpp"

#include <sqlite3.h>

#include <filesystem>
#include <memory>

namespace synod::sqlite {

using internal::row_view;
using internal::value_view;

constexpr int max_value_bytes = 64 << 20; ///< also of a row

/// Any error that SQLite has returned. Unlike an `sql_error`, it may have occurred on this replica only.
class native_error : public std::runtime_error {
public:
  native_error(const std::string& text, int extended_code) : std::runtime_error{text}, code{extended_code} {}

  int primary_code() const { return code & 0xff; }
  bool is_damage() const { return primary_code() == SQLITE_CORRUPT || primary_code() == SQLITE_NOTADB; }
  /// Returns whether all replicas get this error, whatever their disks and memory do.
  bool is_deterministic() const;
  storage_failure as_failure() const { return {std::string{"SQLite: "} + what(), is_damage(), code == SQLITE_IOERR_READ}; }

  int code;
};

/// A compiled statement. All functions of this file throw `native_error`.
class statement {
public:
  /// `handle` is null for a text without a statement.
  explicit statement(sqlite3_stmt* handle) : handle_{handle} {}

  sqlite3_stmt* get() const { return handle_.get(); }
  /// Starts the statement again. The values must stay valid until `reset`.
  void bind(row_view values);
  /// Returns the next row, which is valid until the next call, or `nullopt` at the end.
  std::optional<row_view> next();
  /// Ends the statement, and steps over the unread rows of a write. Only this reports some errors of such a write.
  void finish();
  /// Ends the statement where it is, and ignores errors.
  void reset() noexcept;
  /// Runs the statement to its end.
  void run(row_view values = {});

private:
  struct finalizer {
    void operator()(sqlite3_stmt* handle) const { sqlite3_finalize(handle); }
  };

  std::unique_ptr<sqlite3_stmt, finalizer> handle_;
  std::vector<value_view> row_;
};

/// A connection to one database file. It must outlive its statements. Closing it undoes an open transaction.
///
/// Files and SQL may come from outside. So each connection starts in SQLite's defensive mode, accepts no addresses and no
/// extensions from SQL, and has only the virtual tables of FTS5 and JSON.
class connection {
public:
  /// `flags` are those of `sqlite3_open_v2`. `file_system` is the name of a VFS, or null.
  connection(const std::filesystem::path& file, int flags, const char* file_system = nullptr);

  sqlite3* get() const { return handle_.get(); }
  bool is_in_transaction() const { return sqlite3_get_autocommit(get()) == 0; }
  /// Checks S1 before a change. Without an open transaction, SQLite would store the change apart from its commit mark.
  void check_transaction() const;
  /// Compiles the first statement of `sql`, and removes its text there. A zero byte must follow `sql`. Otherwise SQLite would
  /// copy the rest of a script for each statement.
  statement prepare_first(std::string_view& sql) const;
  statement prepare(const std::string& sql) const;
  /// Runs all statements of `sql`.
  void execute(const std::string& sql) const;
  /// Returns the only value of a result.
  int64_t number(const std::string& sql) const { return rows<int64_t>(sql).at(0); }
  /// Moves the WAL into the database, and empties it. Returns false at once if a reader prevents that.
  bool truncate_wal() const;
  /// Sets an `SQLITE_DBCONFIG_` flag.
  void configure(int option, bool is_on) const { sqlite3_db_config(get(), option, int{is_on}, nullptr); }

  template <class Row, class... Values>
  std::vector<Row> rows(const std::string& sql, const Values&... values) const {
    auto compiled = prepare(sql);
    compiled.bind(internal::views_of(values...));
    std::vector<Row> all;
    while (auto row = compiled.next())
      all.push_back(internal::read_row<Row>(*row));
    return all;
  }

private:
  struct closer {
    void operator()(sqlite3* handle) const { sqlite3_close_v2(handle); }
  };

  std::unique_ptr<sqlite3, closer> handle_;
};

/// Ends an SQL function with the current exception, which cannot pass through SQLite. The statement then throws that exception.
void fail_with_exception(sqlite3_context* call) noexcept;

/// Returns an identifier in double quotes.
std::string quote(std::string_view name);

} // namespace synod::sqlite
