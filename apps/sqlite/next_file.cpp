#include "synod/apps/sqlite/next_file.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/apps/library/embedding/storage_files.hpp"
#include "synod/apps/sqlite/dump.hpp"
#include "synod/apps/sqlite/file_system.hpp"
#include "synod/apps/sqlite/mark_table.hpp"
#include "synod/apps/sqlite/page_checksum.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod::sqlite {

namespace {

std::filesystem::path next_path(const std::filesystem::path& database) {
  return database.string() + ".new";
}

std::vector<std::string> names_of(const std::filesystem::path& file, std::initializer_list<const char*> suffixes) {
  std::vector<std::string> names;
  for (auto* suffix : suffixes)
    names.push_back(file.filename().string() + suffix);
  return names;
}

} // namespace

void next_file::remove_leftover(const std::filesystem::path& database) {
  remove_durably(database.parent_path(), names_of(next_path(database), {"", "-journal", "-wal", "-shm"}));
}

next_file::next_file(std::filesystem::path database) : database_{std::move(database)}, path_{next_path(database_)} {
  remove_leftover(database_);
}

next_file::~next_file() {
  try {
    remove_leftover(database_);
  } catch (const std::exception&) { // This only frees space, and the next start tries again.
  }
}

void next_file::fill(const std::function<std::string()>& read, std::string_view mark, bool has_checksums,
                     const database_options& options) {
  {
    const file_system files{path_.parent_path()};
    const connection to{path_, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, files.name()};
    to.execute(fmt::format("PRAGMA page_size = {}", page_bytes));
    if (int reserved = trailer_bytes; has_checksums)
      sqlite3_file_control(to.get(), "main", SQLITE_FCNTL_RESERVE_BYTES, &reserved);
    to.execute("PRAGMA auto_vacuum = INCREMENTAL; PRAGMA synchronous = FULL; BEGIN");
    store_mark(to, mark); // Synod's table comes first in the schema of each replica.
    to.execute("COMMIT");
    check_invariant(files.has_checksums() == has_checksums, "checksums", "SQLite has not reserved the trailer of each page");
  }
  load_dump(path_, options, read);
  const file_system files{path_.parent_path()};
  connection{path_, SQLITE_OPEN_READWRITE, files.name()}.execute("PRAGMA synchronous = FULL; PRAGMA journal_mode = WAL");
}

// The old WAL must not return after a power cut. Its index stays in use if another program has the old file open.
void next_file::replace_database() {
  remove_durably(database_.parent_path(), names_of(database_, {"-wal", "-shm"}));
  rename_durably(path_, database_);
}

} // namespace synod::sqlite
