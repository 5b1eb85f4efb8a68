// The relations between the tables, views and triggers of a database.
#pragma once

#include "synod/apps/sqlite/rules.hpp"

#include <map>

namespace synod::sqlite {

/// A row of `sqlite_schema`.
struct schema_entry {
  std::string type, name, table, sql;

  bool is_virtual() const { return sql.starts_with("CREATE VIRTUAL"); }
};

/// Returns the permanent and temporary entries that have SQL and meet an SQL condition, ordered by name. Their names are in lower
/// case.
std::vector<schema_entry> entries_where(const connection& in, const std::string& condition);

/// Returns the tables that may have a foreign key, like `entries_where`.
std::vector<schema_entry> child_tables(const connection& in);

/// Returns whether a foreign key of another table refers to this one.
bool is_parent(const connection& in, const std::string& table);

/// Returns the FTS5 table to which a statement or trigger sends a command other than 'delete', or `nullopt` if there is none. An
/// example is `INSERT INTO f(f, rank) VALUES('automerge', 8)`. `only_options` ignores commands without a value for `rank`.
std::optional<std::string> commanded_search_table(const connection& in, const tokens& sql, bool only_options = false);

/// Makes FTS5 read its stored options. With SQLite 3.54, a command would otherwise write other bytes on a new connection.
void load_search_options(const connection& in, const std::string& table);

/// Throws `sql_error` if FTS5 would read SQLite's own tables, or if a trigger would set its options or watch its shadow tables.
void check_search_tables(const connection& in);

/// Returns whether a statement reads a virtual table, or has a join that could hide such a read from the authorizer. Only rules 1
/// and 2 need this.
bool may_read_search_table(const connection& in, const tokens& sql, const rules::findings& found);

/// Throws `sql_error` if a view needs a chain of more than `max_chain_length` SELECTs.
void check_view_chains(const connection& in);

/// Refuses an UPDATE that may replace a row, if deleting that row may change the same table through a foreign key. SQLite then
/// damages an index, which would look like a broken disk on all replicas. The REPLACE may belong to the statement, to the table,
/// or to any statement that has fired the trigger with the UPDATE.
class replace_check {
public:
  /// The object is valid until the schema changes. `in` must outlive it.
  explicit replace_check(const connection& in);

  /// Throws `sql_error`.
  void check(std::string_view sql, const rules::findings& found) const;

private:
  const connection& in_;
  std::set<std::string> replacing_tables_, replacing_triggers_;
  mutable std::map<std::string, bool> changes_itself_; // by table
};

} // namespace synod::sqlite
