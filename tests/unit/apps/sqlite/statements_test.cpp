// The errors that must reach a command, or must undo it.
#include "apps/sqlite/sql_machine.hpp"

#include "synod/apps/sqlite/statements.hpp"

namespace synod::sqlite_test {

namespace {

struct open_write {
  open_write() {
    in.execute("CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p); BEGIN");
    subject.use_version(1, 3);
  }

  void run(const std::string& sql, const sqlite::statements::row_handler& on_row = nullptr) {
    subject.run(sql, {}, true, on_row);
  }

  sqlite::database_options options;
  sqlite::connection in{":memory:", SQLITE_OPEN_READWRITE};
  sqlite::rules checks{in};
  sqlite::statements subject{in, checks, options};
};

/// A trigger writes to a virtual table, which fails when the statement ends, after its rows. FTS5 stores its terms at that point.
struct failing_last_step : open_write {
  failing_last_step() {
    module.iVersion = 2;
    module.xConnect = [](sqlite3* handle, void* own, int, const char* const*, sqlite3_vtab** table, char**) {
      *table = static_cast<failing_table*>(own);
      return sqlite3_declare_vtab(handle, "CREATE TABLE x(a)");
    };
    module.xBegin = module.xDisconnect = [](sqlite3_vtab*) { return SQLITE_OK; };
    module.xUpdate = [](sqlite3_vtab*, int, sqlite3_value**, sqlite3_int64*) { return SQLITE_OK; };
    module.xSavepoint = [](sqlite3_vtab*, int) { return SQLITE_OK; };
    module.xRelease = [](sqlite3_vtab* table, int) { return static_cast<failing_table*>(table)->code; };
    sqlite3_create_module(in.get(), "failing", &module, &failing);
    in.execute("CREATE TRIGGER g AFTER INSERT ON p BEGIN INSERT INTO failing VALUES(1); END");
  }

  /// Returns the code of the statement's `native_error`, or 0 if it succeeds.
  int error_after_first_row(int code, const std::function<void()>& on_row) try {
    failing.code = code;
    int rows = 0;
    run("INSERT INTO p VALUES(1), (2) RETURNING id", [&](auto) { return CHECK(++rows == 1), on_row(), false; });
    return 0;
  } catch (const sqlite::native_error& error) {
    return error.code;
  }

  struct failing_table : sqlite3_vtab {
    int code;
  };
  static inline failing_table failing{}; // These two outlive the connection.
  static inline sqlite3_module module{};
};

} // namespace

TEST_CASE("a violated foreign key fails a write, however many of its rows are read") {
  sql_machine subject;
  REQUIRE(subject.write("CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p)") == "OK");
  for (std::string sql : {"INSERT INTO c VALUES(7), (8)", "INSERT INTO c VALUES(7), (8) RETURNING p"})
    for (auto style : {call_style::execute, call_style::row, call_style::rows})
      CHECK(subject.apply(run_script{sql, style}) == "REFUSED [787] FOREIGN KEY constraint failed");
  CHECK(subject.read("SELECT count(*) FROM c") == "0");
}

TEST_CASE_FIXTURE(failing_last_step, "a write whose rows are not all read still reports the error of its last step") {
  int read = 0;
  CHECK(error_after_first_row(SQLITE_CONSTRAINT_FOREIGNKEY, [&] { ++read; }) == SQLITE_CONSTRAINT_FOREIGNKEY);
  CHECK(read == 1);
}

TEST_CASE_FIXTURE(failing_last_step, "the exception of a row's handler hides only those later errors that all replicas get") {
  auto throwing = [] { throw std::domain_error{"of the handler"}; };
  SUBCASE("no error") {
    CHECK_THROWS_AS(error_after_first_row(SQLITE_OK, throwing), std::domain_error);
  }
  SUBCASE("a constraint") {
    CHECK_THROWS_AS(error_after_first_row(SQLITE_CONSTRAINT, throwing), std::domain_error);
  }
  SUBCASE("a failed write") {
    CHECK(error_after_first_row(SQLITE_IOERR_WRITE, throwing) == SQLITE_IOERR_WRITE);
  }
}

TEST_CASE_FIXTURE(open_write, "a statement whose effect must not stay fails its command, even if the command catches the error") {
  std::string sql;
  SUBCASE("a rollback") {
    sql = "ROLLBACK";
  }
  SUBCASE("the highest rowid") {
    sql = "INSERT INTO p VALUES(9223372036854775807)";
  }
  SUBCASE("the highest rowid before another error") {
    sql = "INSERT OR FAIL INTO p VALUES(9223372036854775807), (1), (1)";
  }
  SUBCASE("a refused table") {
    sql = "CREATE TABLE t(\"true\")";
  }
  SUBCASE("a table that no restore could fill") {
    run("INSERT INTO p VALUES(1)");
    sql = "ALTER TABLE p ADD x AS (abs(-9223372036854775807 - id))";
  }
  CHECK_THROWS(run(sql));
  CHECK_THROWS_AS(run("SELECT 1"), sqlite::sql_error);
  CHECK_THROWS_AS(subject.complete_write(), sqlite::sql_error);
  subject.end_write();
  CHECK_NOTHROW(subject.complete_write());
}

TEST_CASE_FIXTURE(open_write, "the highest rowid before an exception of the row's handler fails the command") {
  auto throwing = [](auto) -> bool { throw std::domain_error{"of the handler"}; };
  CHECK_THROWS_AS(run("INSERT INTO p VALUES(9223372036854775807) RETURNING id", throwing), sqlite::sql_error);
  CHECK_THROWS_AS(subject.complete_write(), sqlite::sql_error);
}

TEST_CASE_FIXTURE(open_write, "an error that only this replica may have is not turned into a refusal") {
  run("INSERT INTO p VALUES(1)");
  auto stop_reading = [](void* handle) {
    for (auto* one = sqlite3_next_stmt(static_cast<sqlite3*>(handle), nullptr); one;
         one = sqlite3_next_stmt(static_cast<sqlite3*>(handle), one))
      if (auto* sql = sqlite3_sql(one); sql && sqlite3_stmt_busy(one) && std::string_view{sql}.starts_with("SELECT count(\"x\")"))
        return 1;
    return 0;
  };
  sqlite3_progress_handler(in.get(), 1, stop_reading, in.get());
  CHECK_THROWS_AS(run("ALTER TABLE p ADD x AS (id + 1)"), sqlite::native_error);
  CHECK_FALSE(subject.late_error());
}

} // namespace synod::sqlite_test
