// How the rows of a table are exported and restored.
#pragma once

#include "synod/actors/sqlite/connection.hpp"

namespace synod::sqlite {

/// The statements that copy a table with its rowids, and without its generated columns.
struct table_copy {
  std::string select; ///< in the order of the rowid or the primary key, which is the same on all replicas
  std::string insert;
};

/// Throws `sql_error` if no such statements exist.
table_copy copy_of(const connection& from, const std::string& table);

/// Throws unless an export of the table can be restored. Call it after CREATE TABLE and ALTER TABLE. Adding a column does not
/// check the existing rows, so `is_altered` reads them if they may have become invalid. Ignores a table that does not exist.
void check_copy(const connection& in, const std::string& table, bool is_altered);

/// Throws if the schema hides a built-in table, or stores values that SQLite could not compute again. Such an index would look
/// damaged on all replicas at once. Call it after each change of the schema.
void check_schema_texts(const connection& in);

/// Gives each table with AUTOINCREMENT a temporary trigger, unless it has one. The trigger never fires, but makes SQLite keep a
/// journal for each INSERT. Without that, a counter that runs out would undo the whole transaction, with all its commands.
void protect_counters(const connection& in);

} // namespace synod::sqlite
