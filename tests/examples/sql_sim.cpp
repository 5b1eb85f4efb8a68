// sql-sim: the example ledger in the simulator, with migrations, full-text search, statements that lose the transaction, runaway
// writes, parallel queries and crashes within checkpoints.
//
// With `on-disk` as the first argument, SQLite's own files lie on the simulated disks. `scenarios` has stories about those.
#include "ledger/ledger.hpp"
#include "simulation/sqlite/disk_scenarios.hpp"
#include "simulation/sqlite/simulated_vfs.hpp"

#include "synod/actors/role/definition.hpp"
#include "synod/apps/simulation/hosts/simulated_database.hpp"
#include "synod/apps/simulation/program_options.hpp"
#include "synod/apps/simulation/simulator.hpp"
#include "synod/apps/store/with_gateway.hpp"

#include <sqlite3.h>

#include <algorithm>
#include <map>

namespace {

using namespace synod::simulation;

struct run_sql {
  std::string sql;
};
struct rebuild_accounts {
  std::string prelude, further_column;
};
struct search {
  std::string word;
};

struct add_note {
  std::string text;
};

struct run_away {
  std::string key;
  bool is_endless;
};
struct noted {};

struct changing_books : ledger::books {
  using books::apply;
  using books::query;

  changing_books() : books{synod::sqlite::database_options{.max_write_time = std::chrono::seconds{1}}} {}

  void apply(const ledger::create_tables& x) {
    books::apply(x);
    execute("CREATE TABLE IF NOT EXISTS notes(id INTEGER PRIMARY KEY, owner REFERENCES accounts ON DELETE CASCADE, text)");
  }
  int64_t apply(const run_sql& x, synod::step& at) {
    allow_recursion(20'000);
    auto changes = execute(x.sql);
    at.emit(noted{});
    return changes * 1000 + at.position.index;
  }
  int64_t apply(const add_note& x) { return *row<int64_t>("INSERT INTO notes(text) VALUES(?) RETURNING id", x.text); }
  void apply(const run_away& x, synod::step& at) {
    execute("CREATE TABLE IF NOT EXISTS junk(text); ANALYZE");
    do {
      at.emit(noted{});
      execute("INSERT INTO junk SELECT hex(randomblob(20)) FROM json_each('[1, 2, 3, 4, 5, 6]'), json_each('[1, 2, 3]')");
    } while (x.is_endless);
  }
  /// Returns the number of lost notes.
  int64_t apply(const rebuild_accounts& x) {
    auto before = notes();
    migrate(*row<int64_t>("PRAGMA user_version") + 1,
            x.prelude + "CREATE TABLE next(name TEXT PRIMARY KEY, balance INTEGER NOT NULL CHECK (balance >= 0), "
              + x.further_column
              + "); INSERT INTO next(name, balance) SELECT name, balance FROM accounts; DROP TABLE accounts;"
                "ALTER TABLE next RENAME TO accounts");
    return before - notes();
  }
  std::vector<std::pair<int64_t, double>> query(const search& x) const {
    return rows<std::pair<int64_t, double>>("SELECT rowid, rank FROM words(?) ORDER BY rank, rowid LIMIT 3", x.word);
  }

  int64_t notes() const { return *row<int64_t>("SELECT count(*) FROM notes"); }
};

std::string rare_sql(random_stream& random) {
  return random.of<std::string>(
    {("CREATE VIRTUAL TABLE words USING fts5(text, content=notes, content_rowid=id); INSERT INTO words(words) VALUES('rebuild');"
      "CREATE TRIGGER added AFTER INSERT ON notes BEGIN INSERT INTO words(rowid, text) VALUES(new.id, new.text); END;"
      "CREATE TRIGGER removed AFTER DELETE ON notes BEGIN INSERT INTO words(words, rowid, text) VALUES('delete', old.id, "
      "old.text); END"),
     "DROP TRIGGER added; DROP TRIGGER removed; DROP TABLE words", "INSERT INTO words(words) VALUES('optimize')",
     "DELETE FROM notes WHERE id % 3 = 0", "ALTER TABLE notes ADD x; INSERT INTO notes(owner) VALUES('nobody')", "SELECT typo",
     "ANALYZE",
     "WITH endless(i) AS (SELECT 1 UNION ALL SELECT i FROM endless) INSERT INTO notes(text) SELECT max(i) FROM endless",
     "INSERT OR ROLLBACK INTO accounts(name, balance) VALUES('anna', 100)"});
}

std::optional<std::string> find_lost_notes(const synod::state_machine&, std::span<const issued_command> all) {
  for (auto& issued : all)
    if (issued.command[0] == "rebuild" && std::strtol(issued.reply.value_or("").c_str(), nullptr, 10) != 0)
      return "a migration has deleted " + *issued.reply + " rows";
  return std::nullopt;
}

sqlite3_io_methods original_methods;

struct overwritten_page {
  sqlite3_int64 offset;
  std::string before;
};
std::map<sqlite3_file*, std::vector<overwritten_page>> unsynced_pages;

int write_page(sqlite3_file* database, const void* bytes, int size, sqlite3_int64 offset) {
  simulated_database::note_torn_files("database.sqlite-wal");
  std::string before(static_cast<size_t>(size), '\0');
  if (original_methods.xRead(database, before.data(), size, offset) == SQLITE_OK)
    unsynced_pages[database].push_back({offset, std::move(before)});
  return original_methods.xWrite(database, bytes, size, offset);
}

/// A disk may store the pages in any order. If only one is missing, the mark is often intact, and only some rows are wrong.
void note_missing_page(sqlite3_file* database, const overwritten_page& page) {
  auto size = static_cast<int>(page.before.size());
  auto after = page.before;
  if (original_methods.xRead(database, after.data(), size, page.offset) != SQLITE_OK) // The file has shrunk.
    return;
  original_methods.xWrite(database, page.before.data(), size, page.offset);
  simulated_database::note_torn_files("database.sqlite-wal");
  original_methods.xWrite(database, after.data(), size, page.offset);
}

int sync_pages(sqlite3_file* database, int flags) {
  auto pages = std::exchange(unsynced_pages[database], {});
  // Each report replaces the previous one. The first pages come last, because they hold the rows.
  std::for_each(pages.rbegin(), pages.rend(), [&](auto& page) { note_missing_page(database, page); });
  return original_methods.xSync(database, flags);
}

/// Reports the states that a crash can leave in a database file. With a WAL, only a checkpoint writes to that file.
void watch_checkpoints() {
  static sqlite3_vfs *base = sqlite3_vfs_find(nullptr), watched = *base;
  watched.zName = "watched";
  watched.xOpen = [](sqlite3_vfs*, const char* path, sqlite3_file* file, int flags, int* granted) {
    static sqlite3_io_methods watching;
    auto code = base->xOpen(base, path, file, flags, granted);
    if (code != SQLITE_OK || (flags & SQLITE_OPEN_MAIN_DB) == 0)
      return code;
    unsynced_pages.erase(file); // A closed file may have had this address.
    watching = original_methods = *std::exchange(file->pMethods, &watching);
    watching.xWrite = write_page;
    watching.xSync = sync_pages;
    return code;
  };
  sqlite3_vfs_register(&watched, 1);
}

} // namespace

int main(int argc, char** argv) {
  const std::string_view mode = argc > 1 ? argv[1] : "";
  auto program = fmt::format("{} {}", argv[0], mode); // for the command that repeats a run
  if (mode == "on-disk" || mode == "scenarios") {
    run_sqlite_on_simulated_disks();
    --argc;
    *++argv = program.data();
  } else {
    watch_checkpoints();
  }
  if (mode == "scenarios")
    return simulate(synod::with_gateway(), {{.program = program}, sqlite_disk_scenarios()}, argc, argv);
  const auto machine = ledger::machine<changing_books>()
                         .command<run_sql>("sql")
                         .command<rebuild_accounts>("rebuild")
                         .command<add_note>("note")
                         .command<search>("search")
                         .command<run_away>("run-away");
  auto next = [&](random_stream& random, uint32_t) {
    auto name = [&] { return random.of<std::string>({"anna", "bert", "cleo", "dora"}); };
    switch (random.below(15)) {
      case 0:
        return machine.words_of(ledger::create_tables{});
      case 1:
        return machine.words_of(run_sql{"INSERT INTO accounts(name, balance) VALUES('" + name() + "', 100)"});
      case 2:
        return machine.words_of(ledger::total{});
      case 3:
        return machine.words_of(ledger::payments{name()});
      case 4:
        return machine.words_of(search{name()});
      case 5:
        return machine.words_of(
          rebuild_accounts{random.of<std::string>({"", "PRAGMA foreign_keys = OFF; BEGIN;", "PRAGMA foreign_keys = OFF;",
                                                   "PRAGMA defer_foreign_keys = ON;"}),
                           random.of<std::string>({"code DEFAULT (random())", "half AS (balance / 2)", "missing NOT NULL"})});
      case 6:
      case 7:
        return machine.words_of(run_sql{rare_sql(random)});
      case 8:
      case 9:
      case 10:
        return machine.words_of(run_sql{"INSERT INTO notes(owner, text) VALUES('anna', '" + name() + " ' || (random() % 9))"});
      case 11:
        return machine.words_of(add_note{name()});
      default:
        return machine.words_of(ledger::transfer{name(), name(), random.between(0, 80)});
    }
  };
  return run_simulator(machine,
                       {.machine = machine.name(),
                        .options = {},
                        .roles = {},
                        .next = next,
                        .check = find_lost_notes,
                        .runaway_command = "run-away"},
                       argc, argv);
}
