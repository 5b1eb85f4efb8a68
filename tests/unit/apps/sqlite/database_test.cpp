#include "actors/replica/fresh_state.hpp"
#include "synod/actors/replica/snapshots/snapshot_file.hpp"
#include "synod/actors/role/machine/machine_context.hpp"
#include "synod/apps/library/embedding/storage_files.hpp"
#include "synod/apps/sqlite/checkpoints.hpp"
#include "synod/apps/sqlite/database.hpp"
#include "temporary_directory.hpp"

#include <doctest/doctest.h>
#include <sqlite3.h>

#include <sys/resource.h>

#include <csignal>
#include <fstream>

namespace synod::sqlite_test {

using namespace std::chrono_literals;
using sqlite::sql_error;

/// A database in a directory of its own, with the calls that a replica makes.
class replica final : public sqlite::database, private notification_sink {
public:
  explicit replica(sqlite::database_options options = {}) : database{options} {
    open(directory.path());
    commit("first");
  }

  void command(bool is_write, const std::function<void()>& run, uint64_t seed = 1) {
    step at{std::chrono::sys_seconds{1'000'000'000s}, {}, 1, seed, *this};
    enclose(at, is_write, run);
  }
  /// Returns the error, or an empty text.
  std::string write(std::string_view sql, uint64_t seed = 1) {
    return error_of([&] { command(true, [&] { execute(sql); }, seed); });
  }
  /// Returns the only value as text, or the error.
  std::string read(std::string_view sql) {
    std::string text;
    auto error = error_of([&] { command(false, [&] { text = row<std::string>(sql).value_or("no row"); }); });
    return error.empty() ? text : error;
  }
  std::string number(const std::string& sql) { return read("SELECT CAST((" + sql + ") AS TEXT)"); }

  std::vector<std::string> chunks() const {
    std::vector<std::string> all;
    snapshot([&](auto chunk) { all.emplace_back(chunk); });
    return all;
  }
  void load(const std::vector<std::string>& all) {
    restore([&, next = size_t{0}]() mutable { return next < all.size() ? all[next++] : ""; });
    commit("restored");
  }

  static std::string error_of(const std::function<void()>& run) try {
    run();
    return {};
  } catch (const sql_error& error) {
    return error.what();
  }

  test::temporary_directory directory;

private:
  position emit(std::string_view) override { return {}; }
};

bool contains(const std::string& text, const std::string& part) {
  return text.find(part) != text.npos;
}

/// Checks that a restored copy has the same snapshot, also after both have performed `later`.
void check_restores(replica& original, const std::vector<std::string>& later = {}) {
  replica copy;
  copy.load(original.chunks());
  CHECK((copy.chunks() == original.chunks()));
  for (auto& sql : later) {
    CHECK(copy.write(sql) == original.write(sql));
    CHECK_MESSAGE((copy.chunks() == original.chunks()), sql);
  }
  CHECK_FALSE(copy.failure());
}

TEST_CASE("SQLite returns the last mark with exactly the changes before it") {
  test::temporary_directory directory;
  auto large_mark = std::string(3'000'000, 'm') + '\0' + "end";
  {
    replica first;
    first.write("CREATE TABLE t(a); INSERT INTO t VALUES(1)");
    first.commit(large_mark);
    first.write("INSERT INTO t VALUES(2)");
    std::filesystem::copy(first.directory.path(), directory.path()); // as after a crash
  }
  sqlite::database second;
  CHECK((second.open(directory.path()) == large_mark));
  CHECK(second.rows<int>("SELECT a FROM t") == std::vector{1});
}

TEST_CASE("SQL values convert to and from C++ types, and a wrong type is an error") {
  enum class colour : uint8_t { red, green };
  struct all_types {
    int16_t small;
    double real;
    std::string text;
    sqlite::blob bytes;
    std::optional<int> nothing;
    colour chosen;
    std::chrono::seconds time;
  };
  replica subject;
  const std::string odd{"a\0\xff", 3};
  auto found = *subject.row<all_types>("SELECT ?, ?, ?, ?, ?, ?, ?", -5, 2, odd, sqlite::blob{}, nullptr, colour::green, 7s);
  CHECK((found.small == -5 && found.real == 2 && found.text == odd && found.bytes.empty() && !found.nothing));
  CHECK((found.chosen == colour::green && found.time == 7s));
  const std::vector<sqlite::value> dynamic{{}, 1, 1.5, "", sqlite::blob{1}};
  CHECK((subject.row<std::vector<sqlite::value>>("SELECT ?, ?, ?, ?, ?", dynamic) == dynamic));
  CHECK_THROWS_WITH(subject.row<int>("SELECT NULL"), "column 1 of the result has NULL, expected an integer");
  CHECK_THROWS_AS(subject.row<uint8_t>("SELECT 256"), sql_error);
  CHECK_THROWS_AS(subject.row<uint64_t>("SELECT -1"), sql_error);
  CHECK_THROWS_AS(subject.row<int>("SELECT ?", UINT64_MAX), sql_error);
  CHECK_THROWS_WITH(subject.row<int>("SELECT 1, 2"), "the result has 2 columns, expected 1");
  CHECK_THROWS_WITH(subject.row<int>("SELECT ?, ?", 1), "the statement has 2 parameters, but got 1 values");
  CHECK_THROWS_AS(subject.row<int>("SELECT 1; SELECT 2"), sql_error);
  CHECK(subject.row<int>("SELECT 1; -- a comment") == 1);
  CHECK_FALSE(subject.failure());
}

TEST_CASE("an exception undoes its SQL command and nothing else") {
  replica subject;
  subject.write("CREATE TABLE p(id INTEGER PRIMARY KEY); INSERT INTO p VALUES(1);"
                "CREATE TABLE c(p REFERENCES p DEFERRABLE INITIALLY DEFERRED)");
  CHECK(contains(subject.write("INSERT INTO p VALUES(2); INSERT OR FAIL INTO p VALUES(3), (1)"), "UNIQUE"));
  CHECK(contains(subject.write("INSERT INTO p VALUES(2); INSERT INTO c VALUES(9)"), "FOREIGN KEY"));
  CHECK(contains(subject.write("INSERT INTO p VALUES(9223372036854775807), (NULL)"), "rowid 9223372036854775807"));
  CHECK(contains(subject.write("UPDATE p SET id = 9223372036854775807"), "rowid 9223372036854775807"));
  CHECK_THROWS_AS(subject.command(true, [&] { subject.execute("DROP TABLE c"), throw std::length_error{""}; }),
                  std::length_error);
  CHECK(subject.write("INSERT INTO c VALUES(5); INSERT INTO p VALUES(5)") == "");
  subject.commit("second");
  CHECK_FALSE(subject.failure());
  CHECK(subject.number("SELECT group_concat(id) FROM p") == "1,5");
}

TEST_CASE("SQL is refused if it would damage an index, overflow the stack, or give counters random rowids") {
  replica subject;
  subject.write("CREATE TABLE t(i INTEGER PRIMARY KEY AUTOINCREMENT, p REFERENCES t ON DELETE SET NULL, u UNIQUE);"
                "CREATE INDEX by_parent ON t(p); INSERT INTO t VALUES(1, NULL, 1), (2, 1, 2)");
  CHECK(contains(subject.write("UPDATE OR /* any */ REPLACE t SET u = 1 WHERE i = 2"), "damage an index"));
  CHECK(contains(subject.write("UPDATE OR \xEF\xBB\xBFREPLACE t SET u = 1"), "damage an index"));
  CHECK(contains(subject.write("WITH x AS (SELECT $a(')) UPDATE OR REPLACE t SET u = 1"), "damage an index"));
  CHECK(subject.write("INSERT OR REPLACE INTO t VALUES(3, NULL, 1); UPDATE t SET u = replace(u, 'update or replace', '')") == "");
  CHECK(contains(subject.write("INSERT INTO sqlite_sequence(rowid, name) VALUES(9223372036854775806, 'k')"), "at random"));
  auto chain_of = [](int length) {
    std::string sql = "WITH c0(x) AS (SELECT 'a')";
    for (int i = 0; i < length; ++i)
      sql += ", c" + std::to_string(i + 1) + " AS (SELECT x FROM c" + std::to_string(i) + ")";
    return sql + " SELECT x FROM c" + std::to_string(length);
  };
  CHECK(subject.read(chain_of(998)) == "a");
  CHECK(contains(subject.read(chain_of(30'000)), "overflow the stack"));
  CHECK_FALSE(subject.failure());
}

TEST_CASE("an SQL command that catches an error continues, unless its changes cannot stay") {
  replica subject;
  subject.write("CREATE TABLE t(id INTEGER PRIMARY KEY)");
  auto after_catching = [&](const char* sql) {
    return replica::error_of([&] {
      subject.command(true, [&] {
        subject.execute("INSERT INTO t DEFAULT VALUES");
        CHECK_THROWS_AS(subject.execute(sql), sql_error);
      });
    });
  };
  CHECK(after_catching("INSERT INTO t VALUES(1)") == "");
  CHECK(after_catching("INSERT INTO t VALUES(9223372036854775807)") != "");
  CHECK(subject.number("SELECT group_concat(id) FROM t") == "1");
}

TEST_CASE("SQL that could make replicas differ or undo other commands is refused") {
  replica subject;
  REQUIRE(subject.write("CREATE TABLE t(a UNIQUE); INSERT INTO t VALUES(1); CREATE TABLE d(a DEFAULT (total_changes()))") == "");
  auto before = subject.chunks();
  for (auto* sql : {"ROLLBACK",
                    "SAVEPOINT s",
                    "RELEASE command",
                    "PRAGMA case_sensitive_like = ON",
                    "PRAGMA main.data_version",
                    "SELECT * FROM pragma_data_version",
                    "PRAGMA temp.user_version = 1",
                    "PRAGMA writable_schema = ON",
                    "SELECT * FROM pragma_page_count",
                    "ATTACH ':memory:' AS m",

                    "VACUUM INTO 'copy'",
                    "CREATE TEMP TABLE u(a INTEGER PRIMARY KEY AUTOINCREMENT)",
                    "CREATE VIRTUAL TABLE temp.v USING fts5(a)",
                    "CREATE TRIGGER temp.r AFTER INSERT ON t BEGIN SELECT 1; END",
                    "CREATE VIRTUAL TABLE v USING rtree(id, a, b)",

                    "CREATE TABLE u(a, b AS (c), c AS (b))",
                    "CREATE TEMP TABLE u AS SELECT a, a, a, a, a, a FROM t",
                    "ALTER TABLE t ADD COLUMN g AS (random())",
                    "CREATE TABLE u AS SELECT a, a, a, a, a, a FROM t",
                    "SELECT * FROM dbstat",
                    "SELECT * FROM sqlite_stmt",
                    "SELECT changes()",
                    "INSERT INTO d DEFAULT VALUES",
                    "SELECT sqlite_version()",
                    "SELECT SQLITE_SOURCE_ID()",
                    "SELECT load_extension('x')",
                    "EXPLAIN SELECT 1",
                    "SELECT rootpage FROM sqlite_schema",
                    "CREATE TABLE u AS SELECT rootpage FROM sqlite_master",
                    "SELECT rowid FROM sqlite_master",
                    "SELECT * FROM sqlite_temp_master",
                    "SELECT count(*) FROM temp.sqlite_schema",
                    "UPDATE sqlite_schema SET sql = ''",
                    "DELETE FROM synod_internal_mark",
                    "CREATE TABLE u(a REFERENCES \"SYNOD_INTERNAL_MARK\"(b))",
                    "CREATE TABLE u(rowid, oid, _rowid_)",
                    "ALTER TABLE t ADD COLUMN g AS (json('{' || a))",
                    "SELECT n FROM sqlite_schema NATURAL JOIN (SELECT 2 AS n, 2 AS rootpage)",
                    "CREATE INDEX i ON t(json_object('a', a))",
                    "CREATE INDEX i ON t(a) WHERE \"JSON_QUOTE\"(a) = '1'",
                    "CREATE TABLE u(a, b AS (json_array(a)) STORED)",
                    "ALTER TABLE t ADD COLUMN b AS (json_set('{}', '$.a', a))",

                    "ALTER TABLE t ADD COLUMN \"False\" DEFAULT 1",
                    "ALTER TABLE t RENAME COLUMN a TO \"true\"",
                    "CREATE VIEW Json_Each AS SELECT 1",
                    "ALTER TABLE t RENAME TO json_tree",
                    "SELECT zeroblob(100000000)",
                    "SELECT randomblob(1e10)"})
    CHECK_MESSAGE(subject.write(sql) != "", std::string{sql});
  CHECK(subject.write({"SELECT 1\0; DROP TABLE t", 23}) != "");
  CHECK(contains(subject.read("DELETE FROM t RETURNING 'x'"), "a query must not write"));
  CHECK(subject.write("SELECT 'rollback', a AS \"rollback\", a AS rollback_count FROM t, json_each('[1]') -- rollback") == "");
  CHECK_FALSE(subject.failure());
  CHECK((subject.chunks() == before));
}

TEST_CASE("random numbers, times and counts in SQL depend only on the command") {
  replica first, second;
  second.write("CREATE TABLE earlier(a); INSERT INTO earlier VALUES(1), (2); DROP TABLE earlier");
  for (auto* subject : {&first, &second}) {
    subject->write("CREATE TABLE t(r DEFAULT (random()), b DEFAULT (randomblob(11)), at DEFAULT CURRENT_TIMESTAMP, last)");
    subject->write("INSERT INTO t(last) VALUES(last_insert_rowid())", 2);
    subject->write("INSERT INTO t(last) VALUES(last_insert_rowid())", 3);
    subject->command(true, [&] {
      CHECK(subject->execute("SELECT 1") == 0);
      CHECK(subject->execute("UPDATE t SET r = r") == 2);
      CHECK(subject->execute("CREATE INDEX i ON t(r)") == 0);
    });
  }
  CHECK((first.chunks() == second.chunks()));
  CHECK(first.number("SELECT count(DISTINCT r) + count(DISTINCT b) + sum(last) FROM t") == "4");
  CHECK(first.read("SELECT at FROM t") == "2001-09-09 01:46:40");
}

TEST_CASE("a restored SQLite database has the same contents, and behaves in the same way") {
  replica original;
  for (
    auto* sql :
    {"CREATE TABLE \"odd \"\" name\"(\"rowid\", b); INSERT INTO \"odd \"\" name\"(oid, rowid, b) VALUES(7, 1, x''), (-3, '', "
     "1e300)",
     "CREATE TABLE n(id INTEGER PRIMARY KEY AUTOINCREMENT, v TEXT); INSERT INTO n(v) VALUES('a'), (CAST(x'ff0001' AS TEXT)), "
     "('c')",
     "DELETE FROM n WHERE id = 3",
     "CREATE TABLE k(a COLLATE NOCASE, b, c, PRIMARY KEY(b DESC, a)) WITHOUT ROWID; INSERT INTO k VALUES('x', 1, 2), ('Y', 1, 3)",
     "CREATE TABLE child(p REFERENCES parent ON DELETE CASCADE); CREATE TABLE parent(id INTEGER PRIMARY KEY, CHECK (random() > "
     "0))",
     "CREATE TABLE log(entry); CREATE TRIGGER logs AFTER INSERT ON n BEGIN INSERT INTO log VALUES(new.v); END",
     "INSERT INTO n(v) VALUES('logged')", "CREATE TABLE g(a, twice AS (2 * a) STORED, half AS (a / 2)); INSERT INTO g VALUES(4)",
     "CREATE TABLE s(a INT) STRICT; INSERT INTO s VALUES(1); ALTER TABLE s ADD COLUMN b TEXT DEFAULT 'x' CHECK (b != '')",
     "CREATE VIEW v AS SELECT * FROM g  -- a comment\n ;", "CREATE INDEX i ON g(a) WHERE a > 1 /* a comment */  ;",
     "CREATE TABLE doc(body DEFAULT (json_array())); CREATE INDEX by_name ON doc(json_extract(body, '$.name'))",
     "CREATE TABLE p(a); INSERT INTO p VALUES(1), (2); CREATE INDEX first ON p(a) WHERE oid > 1",
     "ALTER TABLE p ADD COLUMN oid DEFAULT 5; ALTER TABLE p ADD COLUMN is_set BOOLEAN DEFAULT true; DELETE FROM p WHERE a = 1",
     "CREATE INDEX j ON g(a + 1) -- a comment", "ALTER TABLE n RENAME TO m; ALTER TABLE k DROP COLUMN c",
     "CREATE TABLE big AS WITH RECURSIVE x(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM x LIMIT 900) SELECT randomblob(999) FROM "
     "x"})
    CHECK_MESSAGE(original.write(sql) == "", std::string{sql});
  for (uint64_t seed = 0; seed < 20; ++seed)
    original.write("INSERT INTO parent DEFAULT VALUES; INSERT INTO child VALUES(last_insert_rowid())", seed);
  CHECK(original.write("ALTER TABLE s ADD COLUMN c INT DEFAULT 'text'") != "");
  CHECK(original.chunks().size() > 2);
  check_restores(original, {"INSERT INTO m(v) VALUES('next')", "DELETE FROM parent", "INSERT INTO s VALUES(1, '')",
                            "DROP TABLE m", "DROP VIEW v"});
  check_restores(original, {"INSERT INTO log SELECT count(*) FROM sqlite_sequence"});
}

// Existing rows read the default without the conversions of an INSERT. For `true` in a column of texts, SQLite 3.40 returns
// an integer, which a restore would convert. SQLite 3.46 returns a text, so the same statement is harmless there.
TEST_CASE("a new column with a default is refused, or a restored copy is equal") {
  for (std::string column : {"b VARCHAR(5) DEFAULT true", "b TEXT DEFAULT 1.5", "b INT DEFAULT '1'"}) {
    CAPTURE(column);
    replica original;
    REQUIRE(original.write("CREATE TABLE t(a); INSERT INTO t VALUES(1)") == "");
    auto before = original.chunks();
    if (original.write("ALTER TABLE t ADD COLUMN " + column) == "")
      check_restores(original, {"INSERT INTO t(a) SELECT typeof(b) FROM t"});
    else
      CHECK((original.chunks() == before));
    CHECK_FALSE(original.failure());
  }
}

TEST_CASE("an export of SQLite shows its commit while later commands and commits run") {
  replica subject;
  subject.write(
    "CREATE TABLE t AS WITH RECURSIVE x(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM x LIMIT 900) SELECT zeroblob(999) FROM x");
  subject.commit("second");
  auto expected = subject.chunks();
  auto source = subject.begin_snapshot();
  for (auto& chunk : expected) {
    subject.write("DELETE FROM t WHERE rowid % 2 = 0 OR rowid > 800");
    subject.commit("later");
    CHECK((std::get<snapshot_source::chunk>(source->next()) == chunk));
  }
  CHECK(std::holds_alternative<snapshot_source::end>(source->next()));
}

TEST_CASE("SQLite refuses a snapshot that is malformed or has forbidden statements") {
  replica original;
  original.write("CREATE TABLE t(a); INSERT INTO t VALUES('some text')");
  auto chunk = original.chunks().at(0);
  auto attaching = chunk.substr(0, chunk.find('\n') + 1) + std::string{"\0\x16", 2} + "ATTACH ':memory:' AS m";
  for (auto& wrong : {std::string{"other"}, chunk.substr(0, chunk.size() - 1), chunk + "\x07", attaching})
    CHECK_THROWS(replica{}.load({wrong}));
}

TEST_CASE("a query of SQLite ends at its limits, and keeps the uncommitted commands") {
  replica subject{{.max_query_time = 20ms}};
  subject.write("CREATE TABLE t(a); INSERT INTO t VALUES(1)");
  CHECK(
    contains(subject.number("WITH RECURSIVE x(i) AS (SELECT 1 UNION ALL SELECT i FROM x) SELECT max(i) FROM x"), "after 20 ms"));
  CHECK_THROWS_WITH(subject.rows<sqlite::blob>("SELECT zeroblob(40000000) UNION ALL SELECT zeroblob(40000000)"),
                    "the result is larger than 64 MiB; read it in parts");
  CHECK_FALSE(subject.failure());
  CHECK(subject.number("SELECT a FROM t") == "1");
}

TEST_CASE("SQLite reports a failed write even if the command catches the exception") {
  replica subject{{.cache_bytes = 100'000}};
  subject.write("CREATE TABLE t(a)");
  rlimit before{};
  ::getrlimit(RLIMIT_FSIZE, &before);
  auto handler = std::signal(SIGXFSZ, SIG_IGN);
  const rlimit small{1u << 20, before.rlim_max};
  ::setrlimit(RLIMIT_FSIZE, &small);
  auto fill = [&] { CHECK_THROWS(subject.execute("INSERT INTO t VALUES(zeroblob(5000000))")); };
  CHECK_THROWS(subject.command(true, fill));
  ::setrlimit(RLIMIT_FSIZE, &before);
  std::signal(SIGXFSZ, handler);
  REQUIRE(subject.failure());
  CHECK_FALSE(subject.failure()->is_damage);
  CHECK_THROWS(subject.commit("after the failure"));
}

/// Replaces SQLite's default file system while it lives. Tracks the writes to the WAL, and can make them fail.
struct watched_wal {
  watched_wal() {
    base = sqlite3_vfs_find(nullptr);
    file_system = *base;
    file_system.zName = "watched";
    file_system.xOpen = open;
    is_synced = true;
    is_full = false;
    sqlite3_vfs_register(&file_system, 1);
  }
  ~watched_wal() { sqlite3_vfs_unregister(&file_system); }

  static int open(sqlite3_vfs*, const char* path, sqlite3_file* file, int flags, int* granted) {
    auto code = base->xOpen(base, path, file, flags, granted);
    if (code != SQLITE_OK || (flags & SQLITE_OPEN_WAL) == 0)
      return code;
    static sqlite3_io_methods original, watching;
    watching = original = *std::exchange(file->pMethods, &watching);
    watching.xWrite = [](sqlite3_file* wal, const void* bytes, int size, sqlite3_int64 offset) {
      is_synced = false;
      return is_full ? SQLITE_FULL : original.xWrite(wal, bytes, size, offset);
    };
    watching.xSync = [](sqlite3_file* wal, int how) {
      is_synced = true;
      return original.xSync(wal, how);
    };
    return code;
  }

  static inline sqlite3_vfs* base = nullptr;
  static inline bool is_synced, is_full;
  sqlite3_vfs file_system{};
};

TEST_CASE_FIXTURE(watched_wal, "SQLite syncs each commit") {
  replica subject{{.cache_bytes = 100'000}};
  subject.write("CREATE TABLE t AS SELECT zeroblob(1000000) AS a");
  REQUIRE_FALSE(is_synced);
  subject.commit("second");
  CHECK(is_synced);
}

TEST_CASE_FIXTURE(watched_wal, "a full disk is a failure of SQLite's storage, and no result of a command") {
  replica subject{{.cache_bytes = 100'000}};
  subject.write("CREATE TABLE t(a)");
  is_full = true;
  CHECK_THROWS(subject.write("INSERT INTO t VALUES(zeroblob(1000000))"));
  CHECK(subject.failure().value_or(storage_failure{}).text == "SQLite: database or disk is full");
}

TEST_CASE("allow_recursion ends with its command") {
  replica subject;
  subject.command(true, [&] { subject.allow_recursion(20'000); });
  CHECK(
    subject.write("CREATE TABLE t AS WITH RECURSIVE x(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM x LIMIT 50000) SELECT i FROM x")
    == "");
}

namespace fs = std::filesystem;

/// A database with a commit for slot 1, and a copy of its files as after a crash.
struct crash_fixture {
  crash_fixture() {
    running.write("CREATE TABLE account(total); INSERT INTO account VALUES(0)");
    running.commit(mark_of(1));
  }
  static std::string mark_of(slot_number slot_out, uint64_t cluster_id = 1) {
    auto state = test::fresh();
    state.slot_out = slot_out;
    return make_mark(state, {{"test", "sql", cluster_id}});
  }
  /// Makes the next commit large enough for a checkpoint.
  void fill_wal() { running.write("CREATE TABLE filler AS SELECT zeroblob(20000000) AS a"); }
  void crash() { fs::copy(running.directory.path(), copy.path(), fs::copy_options::skip_existing | fs::copy_options::recursive); }
  void damage_wal(uintmax_t offset) { std::fstream{copy.path() / wal_name}.seekp(static_cast<std::streamoff>(offset)).put('x'); }
  /// Opens the copy, and returns the slot of its mark and its total, or "damage".
  std::string restart() const {
    sqlite::database restarted;
    try {
      auto slot_out = position_of_mark(restarted.open(copy.path()))->slot_out;
      return std::to_string(slot_out) + " " + std::to_string(*restarted.row<int>("SELECT total FROM account"));
    } catch (const std::runtime_error& why) {
      return restarted.failure().value().is_damage ? "damage" : why.what();
    }
  }

  static constexpr const char* wal_name = "database.sqlite-wal";
  replica running;
  test::temporary_directory copy;
};

TEST_CASE_FIXTURE(crash_fixture, "a damaged WAL gives an older commit, or counts as damage after a checkpoint") {
  auto second_commit = fs::file_size(running.directory.path() / wal_name);
  auto expected = "1 0";
  SUBCASE("without a checkpoint") {}
  SUBCASE("with a checkpoint") {
    fill_wal();
    expected = "damage";
  }
  running.write("UPDATE account SET total = 100");
  running.commit(mark_of(2));
  crash();
  CHECK(restart() == "2 100");
  damage_wal(second_commit + 2000);
  CHECK(restart() == expected);
}

TEST_CASE_FIXTURE(crash_fixture, "a WAL that is lost during a checkpoint counts as damage, although the file has the new mark") {
  auto reader = running.begin_snapshot(); // This keeps the next checkpoint from finishing.
  fill_wal();
  running.commit(mark_of(2));
  fs::copy(running.directory.path() / "checkpoint", copy.path());
  reader.reset();
  running.commit(mark_of(2));
  crash();
  CHECK(restart() == "2 0");
  SUBCASE("its header is damaged") {
    damage_wal(20);
    CHECK(restart() == "damage");
    CHECK(restart() == "damage");
  }
  SUBCASE("someone has deleted it") {
    fs::remove(copy.path() / wal_name);
    CHECK(restart() == "damage");
    CHECK(restart() == "damage");
  }
}

TEST_CASE_FIXTURE(crash_fixture, "the end of a checkpoint is recorded before the WAL is emptied") {
  auto file = copy.path() / "plain";
  const sqlite::connection writer{file, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE};
  writer.execute("PRAGMA journal_mode = WAL; CREATE TABLE t AS SELECT zeroblob(100000)");
  sqlite::checkpoints subject{writer, file};
  static std::function<void()> on_emptied;
  static sqlite3_io_methods original, watching;
  auto has_checked = false;
  on_emptied = [&] { // as after a crash at this point
    CHECK_NOTHROW(subject.check(mark_of(1)));
    has_checked = true;
  };
  sqlite3_file* wal = nullptr;
  sqlite3_file_control(writer.get(), "main", SQLITE_FCNTL_JOURNAL_POINTER, &wal);
  watching = original = *std::exchange(wal->pMethods, &watching);
  watching.xTruncate = [](sqlite3_file* truncated, sqlite3_int64 size) {
    auto code = original.xTruncate(truncated, size);
    std::exchange(on_emptied, [] {})();
    return code;
  };
  CHECK(subject.truncate(mark_of(1)) == sqlite::checkpoints::outcome::finished);
  CHECK(has_checked);
}

TEST_CASE_FIXTURE(crash_fixture, "a checkpoint that has copied all frames is finished, although a reader has kept the WAL") {
  auto file = copy.path() / "plain";
  const sqlite::connection writer{file, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE};
  writer.execute("PRAGMA journal_mode = WAL; CREATE TABLE t AS SELECT zeroblob(100000)");
  sqlite::checkpoints subject{writer, file};
  {
    const sqlite::connection reader{file, SQLITE_OPEN_READONLY};
    reader.execute("BEGIN; SELECT count(*) FROM t");
    CHECK(subject.truncate(mark_of(1)) == sqlite::checkpoints::outcome::hindered);
  }
  writer.execute("INSERT INTO t VALUES(1)"); // This restarts the WAL.
  CHECK_NOTHROW(subject.check(mark_of(1)));
}

TEST_CASE_FIXTURE(crash_fixture, "closing SQLite leaves no WAL, and a record that condemns only an older copy of its cluster") {
  crash();
  for (uint64_t cluster_id : {2, 1}) {
    test::temporary_directory directory;
    {
      sqlite::database closed;
      closed.open(directory.path());
      closed.commit(mark_of(2, cluster_id));
    }
    CHECK(!fs::exists(directory.path() / wal_name));
    fs::copy(directory.path() / "checkpoint", copy.path(), fs::copy_options::overwrite_existing);
    CHECK(restart() == (cluster_id == 1 ? "damage" : "1 0"));
  }
}

TEST_CASE("SQLite reports a file that is no database as damage") {
  test::temporary_directory directory;
  std::ofstream{directory.path() / "database.sqlite"} << std::string(5000, 'x');
  sqlite::database subject;
  CHECK_THROWS(subject.open(directory.path()));
  CHECK(subject.failure().value().is_damage);
}

} // namespace synod::sqlite_test
