// Runaway writes, statistics, readers and the other changes of rules 2.
#include "apps/sqlite/sql_machine.hpp"

#include "synod/actors/role/machine/layout.hpp"

#include <climits>
#include <cstdlib>
#include <thread>

#include <sqlite3.h>

namespace synod::sqlite_test {

using namespace std::chrono_literals;

const std::string endless = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) ";

struct under_rules_2 {
  explicit under_rules_2(sqlite::database_options options = {}) : subject{std::move(options)} {
    subject.at.rules = 2;
    subject.write(
      "CREATE TABLE log(entry); CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p, q REFERENCES p);"
      "CREATE INDEX by_q ON c(q); INSERT INTO p VALUES(1), (2); INSERT INTO c VALUES(1, 1), (1, 2)");
  }
  sql_machine subject;
};

/// Stops a write as soon as it is overdue. Each check takes `step` of virtual time.
struct timed_attempt final : machine_attempt {
  timed_attempt() { renew(); }
  std::chrono::steady_clock::time_point now() const override { return time += step; }
  void allow_time(milliseconds wanted) override { allowed = wanted; }
  milliseconds longest_time() const override { return 180s; }
  bool decides_to_stop(limit exceeded) override { return exceeded == limit::time; }
  using machine_attempt::renew;

  milliseconds step{100}, allowed{0};
  mutable std::chrono::steady_clock::time_point time{};
};

TEST_CASE_FIXTURE(under_rules_2, "a write is overdue after its time, which a migration and allow_time raise") {
  timed_attempt attempt;
  subject.at.attempt = &attempt;
  auto seconds_until_stop = [&](const auto& command) {
    attempt.renew();
    auto started = attempt.time;
    CHECK_HAS(subject.apply(command), "THROWN its last statement was: WITH n(i)");
    return (attempt.time - started) / 1s;
  };
  auto sql = endless + "INSERT INTO log SELECT i FROM n";
  CHECK(seconds_until_stop(run_with_text{sql + " WHERE i != ?", "x"}) == 8);
  CHECK(seconds_until_stop(run_migrations{{"CREATE TABLE t(a); " + sql}}) == 180);
  CHECK(attempt.allowed == 0s);
  CHECK(seconds_until_stop(run_for_long{sql, 600s}) == 600);
  CHECK(attempt.allowed == 600s);
  std::string script;
  for (int i = 0; i < 200; ++i)
    script += "WITH n(i) AS (SELECT 1) INSERT INTO log SELECT i FROM n;";
  CHECK(seconds_until_stop(run_for_long{script, 0s}) == 8);
  attempt.step = 30s; // Each pause counts as a second.
  CHECK(seconds_until_stop(run_with_text{sql + " WHERE i != ?", "x"}) >= 8 * 30);
  subject.at.attempt = nullptr;
  CHECK(subject.read("SELECT (SELECT count(*) FROM log), (SELECT count(*) FROM c)") == "0 2");
}

TEST_CASE_FIXTURE(under_rules_2, "the commands of a transaction share their time") {
  timed_attempt attempt;
  subject.at.attempt = &attempt;
  int commands = 0;
  while (commands < 100 && subject.apply_in_batch(run_with_text{"INSERT INTO log VALUES(?)", "x"}) == "1")
    ++commands;
  CHECK(commands < 80);
  subject.at.attempt = nullptr;
  CHECK(subject.read("SELECT count(*) FROM log") == "0");
}

TEST_CASE_FIXTURE(under_rules_2, "a query that is stopped after a failed change of the schema leaves the statistics whole") {
  subject.write("CREATE TABLE t(a, b); CREATE INDEX by_b ON t(b); CREATE INDEX by_a ON t(a);" + endless
                + "INSERT INTO t SELECT 1, i FROM n LIMIT 500");
  for (int i = 0; i < 60; ++i)
    subject.write("CREATE TABLE other" + std::to_string(i) + " AS SELECT 1");
  subject.write("ANALYZE");
  for (int checks = 0; checks < 30; ++checks) {
    CHECK_HAS(subject.write("ALTER TABLE t ADD z DEFAULT 0 CHECK (z > 0)"), "CHECK constraint");
    stopping_attempt attempt{checks};
    subject.at.attempt = &attempt;
    subject.read("SELECT count(*) FROM t, t AS u WHERE t.b < u.a");
    subject.at.attempt = nullptr;
    CHECK_HAS(subject.read("EXPLAIN QUERY PLAN SELECT * FROM t WHERE a = 1 AND b = 2"), "by_b");
  }
}

TEST_CASE_FIXTURE(under_rules_2, "a stopped write names the foreign keys without an index, even if the command catches errors") {
  stopping_attempt attempt{5};
  subject.at.attempt = &attempt;
  auto text = subject.apply(run_each{{endless + "DELETE FROM p WHERE id IN n", "INSERT INTO log VALUES(1)"}, false});
  CHECK_HAS(text, "DELETE FROM p WHERE id IN n; the foreign key c(p) has no index");
  CHECK(text.find("c(q)") == text.npos);
  attempt.renew(5);
  CHECK(subject.write(endless + "INSERT INTO log SELECT id FROM p, n").find("foreign key") == text.npos);
  subject.at.attempt = nullptr;
  CHECK(subject.read("SELECT count(*) FROM log") == "0");
}

TEST_CASE("a stopped transaction leaves the positions and random numbers of the later commands unchanged") {
  under_rules_2 disturbed, plain;
  stopping_attempt attempt{INT_MAX};
  disturbed.subject.at.attempt = &attempt;
  for (auto* one : {&disturbed, &plain})
    one->subject.apply(note_position{});
  attempt.renew(INT_MAX);
  auto notifications = disturbed.subject.notifications;
  disturbed.subject.apply_in_batch(note_position{});
  attempt.checks_left = 3;
  CHECK_HAS(disturbed.subject.apply_in_batch(run_script{endless + "INSERT INTO log SELECT i FROM n"}), "THROWN");
  disturbed.subject.notifications = notifications;
  attempt.renew(INT_MAX);
  for (auto* one : {&disturbed, &plain})
    one->subject.apply_in_batch(note_position{});
  CHECK(disturbed.subject.read("SELECT * FROM log") == plain.subject.read("SELECT * FROM log"));
}

TEST_CASE_FIXTURE(under_rules_2, "from rules 2 on, a recursion has no budget of steps or bytes") {
  subject.write("CREATE TABLE t(id INTEGER PRIMARY KEY, up, text); CREATE VIRTUAL TABLE f USING fts5(a);" + endless
                + "INSERT INTO t SELECT i, i - 1, iif(i = 4999, zeroblob(1e6), '') FROM n LIMIT 5000");
  const run_script update{
    "WITH r(i) AS (SELECT 1 UNION ALL SELECT id FROM t, r WHERE id = i + 1) UPDATE t SET up = up + 1 WHERE id IN r"};
  CHECK(subject.apply(update) == "OK");
  subject.at.rules = 1;
  CHECK_HAS(subject.apply(update), "exceeded its budget");
}

TEST_CASE("definitions that would crash SQLite or break its schema are errors") {
  sql_machine subject;
  for (std::string option : {"tokenize='trigram case_sensitive'", "TOK = \"porter 'TRIGRAM' case_sensitive 1 x\""})
    CHECK_HAS(subject.write("CREATE VIRTUAL TABLE f USING fts5(z, " + option + ")"), "error in tokenizer constructor");
  CHECK(subject.write("CREATE VIRTUAL TABLE f USING fts5(z, tokenize='trigram case_sensitive 1'); CREATE TABLE t(a)") == "OK");
  for (std::string start : {"TABLE IF NOT EXISTS if(a)", "TABLE main.if(a)", "UNIQUE INDEX IF NOT EXISTS if ON t(a)",
                            "VIEW IF NOT EXISTS IF AS SELECT 1", "TRIGGER IF NOT EXISTS if INSERT ON t BEGIN SELECT 1; END",
                            "VIRTUAL TABLE IF NOT EXISTS if USING fts5(a)"})
    CHECK_HAS(subject.write("CREATE " + start), "the name if must be quoted");
  CHECK(subject.write("CREATE TABLE main.if AS SELECT 1 AS if; CREATE TABLE IF NOT EXISTS if(a)") == "OK");
  CHECK(subject.write("CREATE VIRTUAL TABLE IF NOT EXISTS f USING fts5(z, tokenize='trigram case_sensitive')") == "OK");
}

TEST_CASE_FIXTURE(under_rules_2, "from rules 2 on, ANALYZE changes the plans, also after a restart and a restore") {
  subject.write("CREATE TABLE t(a, b); CREATE INDEX by_b ON t(b); CREATE INDEX by_a ON t(a);" + endless
                + "INSERT INTO t SELECT 1, i FROM n LIMIT 500");
  auto plan = [&] { return subject.read("EXPLAIN QUERY PLAN SELECT * FROM t WHERE a = 1 AND b = 2"); };
  subject.at.rules = 1;
  subject.write("ANALYZE");
  subject.at.rules = 2;
  subject.apply(run_each{{"ANALYZE"}, true});
  CHECK_HAS(plan(), "by_a");
  CHECK(subject.write("ANALYZE main.T") == "OK");
  CHECK_HAS(plan(), "by_b");
  subject.restart();
  CHECK_HAS(plan(), "by_b");
  subject.restore();
  CHECK_HAS(plan(), "by_b");
  CHECK_HAS(subject.write("UPDATE sqlite_stat1 SET stat = '1 1'"), "only ANALYZE");
  CHECK(subject.write("ANALYZE; DROP INDEX by_a; DROP TABLE log") == "OK");
  CHECK(subject.read("SELECT tbl, idx FROM sqlite_stat1 ORDER BY rowid") == "c by_q,p NULL,t by_b");
}

TEST_CASE("from rules 2 on, local time is UTC or the program's own zone, whatever the host's zone is") {
  struct in_tokyo {
    in_tokyo() { ::setenv("TZ", "JST-9", 1), ::tzset(); }
    ~in_tokyo() { ::unsetenv("TZ"), ::tzset(); }
  } host;
  const std::string sql = "SELECT time(1e9, 'unixepoch', 'local' || 'time'), time('2001-09-09 12:00', 'utc')";
  CHECK(sql_machine{}.read(sql) == "10:46:40 03:00:00");
  CHECK(under_rules_2{}.subject.read(sql) == "01:46:40 12:00:00");
  CHECK(under_rules_2{{.utc_offset = [](auto) { return 2h; }}}.subject.read(sql) == "03:46:40 10:00:00");
}

TEST_CASE_FIXTURE(under_rules_2, "from rules 2 on, BEGIN fails without its COMMIT") {
  CHECK_HAS(subject.write("BEGIN"), "send BEGIN and COMMIT together");
  CHECK_HAS(subject.write("BEGIN; DELETE FROM c"), "send BEGIN and COMMIT together");
  CHECK_HAS(subject.write("COMMIT; BEGIN; DELETE FROM c"), "send BEGIN and COMMIT together");
  CHECK_HAS(subject.write("ROLLBACK"), "earlier commands stay");
  CHECK(subject.write("BEGIN; INSERT INTO log SELECT count(*) FROM c; COMMIT") == "OK");
  CHECK(subject.read("SELECT * FROM log") == "2");
  subject.at.rules = 1;
  CHECK(subject.write("BEGIN") == "OK");
  CHECK_HAS(subject.write("ROLLBACK"), "ROLLBACK has undone the whole command");
}

std::string layout_of(sqlite::database_options options, uint16_t version) {
  const state_machine_definition definition = machine<any_sql>("sql", options).version(version);
  return definition.make(option_values{definition.options}, 0)->traits().layout;
}

std::string conflict(const std::string& own, const std::string& other, layout::scope compared = layout::scope::all) {
  return layout_conflict(own, other, "node b", compared).value_or("none");
}

TEST_CASE("a program conflicts with one whose options change results, but not with a backup or with release 1.0") {
  using namespace std::chrono;
  auto fixed = [](auto) { return 1h; };
  auto with_summer = [](sys_seconds at) { return year_month_day{floor<days>(at)}.month() == July ? 2h : 1h; };
  auto plain = layout_of({}, 1), without_keys = layout_of({.foreign_keys = false}, 1), east = layout_of({.utc_offset = fixed}, 1);
  for (auto scope : {layout::scope::all, layout::scope::stored}) {
    CHECK_HAS(conflict(plain, without_keys, scope), "foreign_keys is \"true\" in this program, but \"false\" in node b");
    CHECK_HAS(conflict(plain, east, scope), "but not set in this program");
    CHECK_HAS(conflict(layout_of({.utc_offset = with_summer}, 1), east, scope), "the option utc_offset is \"3600 s");
    CHECK_HAS(conflict(layout_of({.utc_offset = fixed, .utc_offset_since = {2}}, 2), east, scope), "utc_offset");
  }
  CHECK(conflict(plain, layout_of({.cache_bytes = 1, .max_query_time = 1s, .max_write_time = 1s}, 1)) == "none");
  CHECK(conflict(plain, layout_of({.utc_offset = fixed, .utc_offset_since = {2}}, 2)) == "none");
  for (auto& other : {without_keys, east}) {
    CHECK(conflict(plain, other, layout::scope::snapshot) == "none");
    CHECK(conflict(machine<any_sql>("sql").layout(), other) == "none");
  }
}

TEST_CASE("a time zone that is added with a version applies from that version on") {
  under_rules_2 with{{.utc_offset = [](auto) { return 2h; }, .utc_offset_since = {2}}};
  CHECK(with.subject.read("SELECT time(0, 'unixepoch', 'localtime')") == "00:00:00");
  with.subject.at.version = 2;
  CHECK(with.subject.read("SELECT time(0, 'unixepoch', 'localtime')") == "02:00:00");
}

TEST_CASE_FIXTURE(under_rules_2,
                  "from rules 2 on, a write that an error has undone counts for the comparison, and no query does") {
  auto counts = [&](const auto& command) {
    subject.apply(command);
    return std::exchange(subject.at.has_failed_write, false);
  };
  CHECK(counts(run_script{"INSERT INTO p VALUES(1)"}));
  CHECK(counts(run_script{"INSERT OR ROLLBACK INTO p VALUES(1)"}));
  CHECK_FALSE(counts(run_script{"INSERT INTO p VALUES(3)"}));
  CHECK_FALSE(counts(read_rows{"SELECT typo"}));
  subject.at.rules = 1;
  CHECK_FALSE(counts(run_script{"INSERT INTO p VALUES(1)"}));
}

TEST_CASE("a program conflicts with one that lacks a function of its version, but not with release 1.0") {
  auto same = [](int64_t number) { return number; };
  auto plain = layout_of({}, 1), with_function = layout_of({.functions = {{"Same", same}}}, 1);
  CHECK_HAS(conflict(plain, with_function), "node b (version 1) has the SQL function same with 1 arguments since 1, but this");
  CHECK_HAS(conflict(layout_of({.collations = {{"own", nullptr}}}, 1), plain), "collation own");
  CHECK(conflict(plain, layout_of({.functions = {{"same", same, since{2}}}}, 2)) == "none");
  CHECK(conflict(with_function, layout_of({.functions = {{"same", same}, {"same", same, since{2}}}}, 2)) == "none");
  CHECK(conflict(machine<any_sql>("sql").layout(), with_function) == "none");
}

TEST_CASE_FIXTURE(under_rules_2, "a reader sees the commit before it, and its limit includes its wait") {
  subject.commit();
  subject.write("INSERT INTO log VALUES(1)");
  auto reader = subject.storage().open_reader(7999ms);
  subject.commit();
  CHECK(subject.read("SELECT count(*) FROM log", reader.get()) == "0");
  CHECK_HAS(subject.read(endless + "SELECT max(i) FROM n", reader.get()), "max_query_time");
  CHECK(subject.read("SELECT count(*) FROM log", subject.storage().open_reader(0ms).get()) == "1");
}

TEST_CASE("the queries of one transaction share their limit, and undo none of its writes") {
  auto nap = [] { return std::this_thread::sleep_for(100ms), 1; }; // longer than the least time of a query
  sql_machine subject{{.max_query_time = 300ms, .functions = {{"nap", nap}}}};
  stopping_attempt attempt{INT_MAX};
  subject.at.rules = 2;
  subject.at.attempt = &attempt;
  CHECK(subject.write("CREATE TABLE t(a); INSERT INTO t VALUES(1)") == "OK");
  CHECK_HAS(subject.apply_in_batch(read_rows{endless + "SELECT max(i) FROM n"}), "max_query_time");
  CHECK_HAS(subject.apply_in_batch(read_rows{endless + "SELECT max(i) FROM (SELECT i FROM n WHERE i > 1 OR nap() LIMIT 1000)"}),
            "max_query_time");
  CHECK(subject.apply_in_batch(read_rows{"SELECT a FROM t"}) == "1");
}

TEST_CASE_FIXTURE(under_rules_2, "a reader that keeps a large WAL makes the database want a commit, which then empties it") {
  subject.commit();
  auto reader = subject.storage().open_reader(0ms);
  subject.write(endless + "INSERT INTO log SELECT zeroblob(1e6) FROM n LIMIT 70");
  subject.commit();
  CHECK(subject.storage().wants_commit());
  reader.reset();
  subject.commit();
  CHECK(std::filesystem::file_size(subject.file().string() + "-wal") == 0);
}

TEST_CASE("count(*) is stopped between the pages that it reads, and the next write succeeds") {
  under_rules_2 with{{.cache_bytes = 64u << 10}};
  with.subject.write(endless + "INSERT INTO log SELECT zeroblob(500) FROM n LIMIT 5000");
  stopping_attempt attempt{20};
  with.subject.at.attempt = &attempt;
  CHECK_HAS(with.subject.read("SELECT count(*) FROM log"), "the query was stopped");
  with.subject.at.attempt = nullptr;
  CHECK(with.subject.write("DELETE FROM log WHERE rowid > 7") == "OK");
  CHECK(with.subject.read("SELECT count(*) FROM log") == "7");
}

TEST_CASE("a write that changes the schema reads no foreign keys, unless it is stopped") {
  static int lists = 0;
  auto count = [](sqlite3* handle, char**, const sqlite3_api_routines*) {
    auto trace = [](unsigned, void*, void*, void* sql) {
      lists += std::string_view{static_cast<const char*>(sql)}.contains("foreign_key_list");
      return 0;
    };
    return sqlite3_trace_v2(handle, SQLITE_TRACE_STMT, trace, nullptr);
  };
  auto* extension = reinterpret_cast<void (*)()>(+count);
  sqlite3_auto_extension(extension);
  under_rules_2 with;
  sqlite3_cancel_auto_extension(extension);
  stopping_attempt attempt{INT_MAX};
  with.subject.at.attempt = &attempt;
  with.subject.write("CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p)");
  lists = 0;
  for (int i = 0; i < 3; ++i)
    with.subject.write("CREATE TEMP TABLE t(x); DROP TABLE t");
  CHECK(lists == 0);
  attempt.renew(5);
  CHECK_HAS(with.subject.write(endless + "DELETE FROM p WHERE id IN n"), "the foreign key c(p) has no index");
  CHECK(lists > 0);
}

TEST_CASE("the error of a query names the time for which it has waited") {
  sql_machine subject{{.max_query_time = 1000ms}};
  CHECK_HAS(subject.read(endless + "SELECT max(i) FROM n", subject.storage().open_reader(900ms).get()),
            "stopped after 1000 ms (max_query_time), of which it has waited 900 ms for other queries");
}

} // namespace synod::sqlite_test
