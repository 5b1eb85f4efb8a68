// The snapshot of an SQLite database.
#pragma once

#include "synod/actors/library/encoding.hpp"
#include "synod/actors/sqlite/rules.hpp"

namespace synod::sqlite {

/// Lists a database logically, so that equal contents give equal bytes whatever their pages are.
///
/// After a first line with the format, the dump has the entries of the schema in the order of their creation. The rows of a table
/// follow it directly, so that a restore builds later indexes by sorting. The counters of AUTOINCREMENT come last, because
/// inserting rows changes them. Synod's own table is left out.
class dump_reader {
public:
  /// `from` must outlive this object, and must show the same data throughout.
  explicit dump_reader(const connection& from);

  /// Returns about `snapshot_chunk_bytes` of whole entries and rows, or an empty text at the end. Throws `native_error`.
  std::string_view next();

private:
  struct schema_entry {
    std::string type, name, sql;
  };

  bool add_next();

  const connection& from_;
  std::vector<schema_entry> entries_; // the next one is last
  std::optional<statement> rows_;
  encoding::writer chunk_;
  bool has_started_ = false;
};

/// Fills an empty database from the chunks of a `dump_reader`, within the caller's transaction. The caller must switch off
/// triggers, foreign keys and checks. Throws `native_error`, `sql_error` or `decode_error`.
void load_dump(const connection& to, rules& checks, const std::function<std::string()>& read);

} // namespace synod::sqlite
