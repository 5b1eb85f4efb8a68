// The snapshot of an SQLite database.
#pragma once

#include "synod/actors/role/machine/snapshot_source.hpp"
#include "synod/apps/library/encoding.hpp"
#include "synod/apps/sqlite/file_system.hpp"
#include "synod/apps/sqlite/options.hpp"
#include "synod/apps/sqlite/schema.hpp"

namespace synod::sqlite {

/// Lists a database logically, so that equal contents give equal bytes whatever their pages are.
///
/// After a first line with the format, the dump has the entries of the schema in the order of their creation. The rows of a table
/// follow it directly, so that a restore builds later indexes by sorting. The counters of AUTOINCREMENT come last, because
/// inserting rows changes them. Synod's own table is left out, and so is `sqlite_stat4`, which only some builds have.
///
/// A virtual table has no rows here, because its shadow tables are ordinary entries. Rebuilding an index of FTS5 instead would
/// change the digest, and would lose an index without content.
class dump_reader {
public:
  /// `from` must outlive this object, and must show the same data throughout.
  explicit dump_reader(const connection& from);

  /// Returns about `snapshot_chunk_bytes` of whole entries and rows, or an empty text at the end. Throws `native_error`.
  std::string_view next();

private:
  void add_header();
  bool add_next();

  const connection& from_;
  std::vector<schema_entry> entries_; // the next one is last
  std::optional<statement> rows_;
  encoding::writer chunk_;
  bool has_started_ = false;
};

/// Returns whether this is the first chunk of a dump.
bool starts_dump(std::string_view chunk);

/// Returns the entries that a dump has, in its order.
std::vector<schema_entry> dumped_entries(const connection& from);

/// Returns a dump of the file's last commit. It has a connection of its own, so commands can continue. The WAL cannot be reused
/// meanwhile, so it grows. Calls `on_failure` before it throws a `native_error`, and the first call has the cause.
std::unique_ptr<snapshot_source>
export_file(const std::filesystem::path& file, file_system::fault_handler on_failure = [](const auto&) {});

/// Fills a database from the chunks of a `dump_reader`, and syncs it. The file has no journal meanwhile, so the caller must
/// discard it after an error or a crash. Throws `native_error`, `sql_error`, `decode_error`, or the exception of a user's
/// function.
///
/// The loader does not apply the `rules`, so a later refusal never makes an old backup unusable.
void load_dump(const std::filesystem::path& file, const database_options& options, const std::function<std::string()>& read);

} // namespace synod::sqlite
