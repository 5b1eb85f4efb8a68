// SQL that would crash a node, fill its memory, or make replicas differ.
#include "apps/sqlite/sql_machine.hpp"

namespace synod::sqlite_test {

namespace {

struct search_tables {
  search_tables() {
    subject.at.rules = 3;
    REQUIRE(subject.write("CREATE VIRTUAL TABLE docs USING fts5(title, body UNINDEXED, prefix = 2, \"a=b\");"
                          "INSERT INTO docs(title) VALUES('green tea'), ('tea rice'), ('1');"
                          "CREATE VIRTUAL TABLE words USING fts5vocab(docs, row); CREATE TABLE texts(text);"
                          "CREATE TABLE hits(hit UNIQUE); CREATE VIEW searched AS SELECT docs AS search, title FROM docs")
            == "OK");
  }

  /// Stores `start`, followed by `count` times `repeated`, as the only row of `texts`.
  void store_text(std::string start, const std::string& repeated, int count) {
    for (int i = 0; i < count; ++i)
      start += repeated;
    REQUIRE(subject.write("DELETE FROM texts") == "OK");
    REQUIRE(subject.apply(run_with_text{"INSERT INTO texts VALUES(?)", start}) == "1");
  }

  sql_machine subject{{.max_query_time = std::chrono::hours{1}}}; // No result here may depend on the speed of the CPU.
};

const std::string counting = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) ";

} // namespace

// -- search texts -------------------------------------------------------------------

TEST_CASE_FIXTURE(search_tables, "a search text that would overflow the stack is refused, wherever it comes from") {
  store_text("tea", " NOT b", 200'000);
  REQUIRE(subject.write("CREATE VIEW found AS SELECT title FROM texts, docs WHERE docs MATCH text;"
                        "CREATE VIRTUAL TABLE copy USING fts5(title, content=found, content_rowid=title);"
                        "CREATE TRIGGER g AFTER DELETE ON texts BEGIN INSERT INTO hits SELECT rowid FROM docs(old.text); END")
          == "OK");
  for (std::string sql :
       {"SELECT title FROM texts, docs WHERE docs MATCH text", "SELECT title FROM texts, docs(text) ORDER BY rank",
        "SELECT bm25(docs) FROM docs WHERE title MATCH (SELECT text FROM texts)", "SELECT * FROM found", "SELECT * FROM copy",
        "SELECT title FROM searched WHERE search IN texts", "SELECT 1 FROM docs((SELECT CAST(text AS BLOB) FROM texts))",
        "SELECT 1 FROM docs('tea' || replace(hex(zeroblob(200000)), '00', ' NO' || 'T\"b\"'))",
        "SELECT 1 FROM texts, docs WHERE rank MATCH 'bm25(2)' AND docs.rowid > 0 AND docs MATCH 'tea' AND title MATCH text",
        "SELECT term FROM words, docs WHERE docs MATCH term || (SELECT substr(text, 4) FROM texts)"}) {
    INFO(sql);
    CHECK_HAS(subject.read(sql), "overflow the stack");
    CHECK_HAS(subject.write("INSERT INTO hits " + sql), "overflow the stack");
  }
  CHECK_HAS(subject.apply(run_each{{"INSERT INTO hits VALUES(1)", "DELETE FROM texts"}, false}), "overflow the stack");
  CHECK(subject.read("SELECT (SELECT count(*) FROM texts), (SELECT count(*) FROM hits)") == "1 0");
  for (uint16_t rules : {1, 2}) {
    subject.at.rules = rules;
    CHECK_HAS(subject.read("SELECT * FROM found"), "overflow the stack");
  }
}

TEST_CASE_FIXTURE(search_tables, "only the operators of a search text count towards its depth") {
  for (auto* repeated : {" NOT", "\"\" NOT"}) {
    store_text("\"tea", repeated, 10'001);
    CHECK(subject.read("SELECT count(*) FROM texts, docs(text || '\"')") == "0");
  }
  store_text("tea", " OR NOTE", 10'001);
  CHECK(subject.read("SELECT count(*) FROM texts, docs(text)") == "2");
  const run_with_text other_parameter{"UPDATE docs SET body = ? WHERE docs MATCH 'tea'", subject.read("SELECT * FROM texts")};
  CHECK(subject.apply(other_parameter) == "2");
  subject.at.rules = 2;
  CHECK_HAS(subject.apply(other_parameter), "overflow the stack");
}

TEST_CASE_FIXTURE(search_tables, "under rules 2, a write with a deep search has the result of release 1.1") {
  store_text("tea", " NOT b", 10'001);
  subject.at.rules = 2;
  auto result = subject.write("INSERT INTO hits SELECT docs.rowid FROM texts, docs(text)");
  CHECK((result == "OK" || result.contains("expression tree is too large"))); // SQLite 3.46 has a limit of its own.
}

TEST_CASE_FIXTURE(search_tables, "a search or a snippet that would take minutes is refused") {
  store_text("tea", " OR b", 30'000);
  CHECK_HAS(subject.read("SELECT 1 FROM texts, docs(text)"), "more than 30000 terms");
  store_text("", "tea%", 30'001);
  REQUIRE(subject.write("CREATE VIRTUAL TABLE parts USING fts5(a, tokenize=trigram); INSERT INTO parts VALUES('teapot');"
                        "INSERT INTO docs(title) SELECT text FROM texts")
          == "OK");
  CHECK_HAS(subject.read("SELECT a FROM parts WHERE a LIKE (SELECT text FROM texts)"), "more than 30000 terms");
  CHECK(subject.read("SELECT a FROM parts WHERE a LIKE '%eap%'") == "teapot");
  CHECK_HAS(subject.read("SELECT Snippet(docs, 0, '[', ']', '', 3) FROM docs('tea')"), "more than 30000 matches");
  CHECK(subject.read("SELECT length(highlight(docs, 0, '', '')) FROM docs('tea') WHERE rowid = 4") == "120004");
}

// -- the hidden column --------------------------------------------------------------

TEST_CASE_FIXTURE(search_tables, "the value of FTS5's hidden column is refused") {
  for (std::string sql :
       {"SELECT docs FROM docs WHERE docs MATCH 'tea'", "SELECT d.docs + rowid FROM docs AS d", "SELECT search FROM searched",
        "SELECT rowid FROM docs WHERE docs % 2 = 5", "SELECT docs FROM docs('*id')", "SELECT docs FROM docs('*reads')",
        "SELECT docs FROM words, docs('*id')", "SELECT highlight(docs, 0, docs, '') FROM docs('tea')",
        "SELECT max(docs) FROM docs('tea')", "SELECT rowid FROM docs('tea') ORDER BY docs, title"}) {
    INFO(sql);
    CHECK_HAS(subject.read(sql), "local counter");
    CHECK_HAS(subject.write("INSERT INTO hits " + sql), "local counter");
  }
  CHECK_HAS(subject.write("UPDATE docs SET body = docs"), "local counter");
  CHECK_HAS(subject.write("UPDATE docs SET body = docs FROM (SELECT 1)"), "local counter");
  CHECK_HAS(subject.read("SELECT bm25(title) FROM docs('1')"), "the first argument");
  REQUIRE(subject.write("CREATE TRIGGER g AFTER INSERT ON texts BEGIN INSERT INTO hits SELECT docs FROM docs('green'); END")
          == "OK");
  CHECK_HAS(subject.apply(run_each{{"INSERT INTO texts VALUES(1)"}, false}), "REFUSED [23]");
  CHECK(subject.read("SELECT count(*) FROM (SELECT * FROM hits UNION ALL SELECT * FROM texts)") == "0");
  subject.at.rules = 2;
  CHECK(subject.write("INSERT INTO hits SELECT count(docs) FROM docs") == "OK");
}

TEST_CASE_FIXTURE(search_tables, "searches, their functions and commands may use FTS5's hidden column") {
  for (auto [sql, expected] : std::initializer_list<std::pair<std::string, std::string>>{
         {"SELECT rowid FROM docs WHERE docs MATCH 'tea' ORDER BY bm25(docs), rowid LIMIT 1", "1"},
         {"SELECT highlight(docs, 0, '[', ']') FROM docs WHERE docs = 'rice' ORDER BY rank", "tea [rice]"},
         {"SELECT snippet(docs, 0, (SELECT highlight(docs, 0, '<', '>') FROM docs('1')), '', '', 2) FROM docs('rice')",
          "tea <1>rice"},
         {"SELECT count(*) FROM docs WHERE docs MATCH 'green' OR docs MATCH 'rice'", "2"},
         {"SELECT count(*) FROM docs WHERE docs IN ('green', 'rice')", "2"},
         {"SELECT count(*) FROM (SELECT * FROM docs('tea') WHERE rank MATCH 'bm25(2)' ORDER BY rank LIMIT 5)", "2"},
         {"SELECT count(title) FROM (SELECT 'none' AS word UNION SELECT 'tea') LEFT JOIN docs ON docs MATCH word", "2"},
         {"SELECT title FROM searched WHERE search MATCH 'green'", "green tea"},
         {"SELECT sum(doc) FROM words, docs(term) WHERE bm25(docs) < 0", "7"}}) {
    INFO(sql);
    CHECK(subject.read(sql) == expected);
    CHECK(subject.write("REPLACE INTO hits " + sql) == "OK");
  }
  for (std::string sql :
       {"UPDATE docs SET body = highlight(docs, 0, '[', ']') WHERE docs MATCH 'tea'", "UPDATE docs SET rowid = rowid + 10",
        "UPDATE docs SET body = hit FROM hits WHERE docs MATCH 'tea'", "DELETE FROM docs WHERE docs MATCH 'rice'",
        "INSERT INTO docs(docs) VALUES('optimize'), ('rebuild'), ('integrity-check')",
        "INSERT INTO docs(docs, rank) VALUES('rank', 'bm25(3)')", "DROP VIEW searched; ALTER TABLE docs RENAME TO other",
        "DROP TABLE other"}) {
    INFO(sql);
    CHECK(subject.write(sql) == "OK");
  }
}

TEST_CASE_FIXTURE(search_tables, "a reader has the same checks, and closes its database") {
  store_text("tea", " NOT b", 200'000);
  subject.commit();
  auto reader = subject.storage().open_reader({});
  CHECK_HAS(subject.read("SELECT 1 FROM texts, docs(text)", reader.get()), "overflow the stack");
  CHECK(subject.read("SELECT highlight(docs, 0, '[', ']') FROM docs('rice')", reader.get()) == "tea [rice]");
  reader.reset();
  subject.storage().close();
  for (std::error_code ignored; auto& descriptor : std::filesystem::directory_iterator{"/proc/self/fd"})
    CHECK(std::filesystem::read_symlink(descriptor, ignored).parent_path() != subject.directory.path());
  subject.storage().open(subject.directory.path());
}

// -- JSON ---------------------------------------------------------------------------

TEST_CASE("a JSON aggregate fails as soon as its text is too long") {
  int rows = 0;
  sql_machine subject{{.functions = {{"counted", [&](int64_t) { return ++rows, std::string(1 << 20, 'x'); }}}}, false};
  subject.at.rules = 3;
  for (std::string call : {"json_group_array(counted(i))", "json_group_object(i, counted(i))"}) {
    auto sql = counting + "SELECT " + call + " FROM (SELECT i FROM n LIMIT 100)";
    rows = 0;
    CHECK_HAS(subject.read(sql), "too big");
    CHECK_HAS(subject.write(sql), "too big");
    CHECK(rows == 2 * 64);
  }
}

TEST_CASE("the JSON aggregates return what those of SQLite return") {
  sql_machine original{{}, false}, replaced{{}, false};
  replaced.at.rules = 3;
  for (auto* one : {&original, &replaced})
    REQUIRE(
      one->write("CREATE TABLE t(v); INSERT INTO t VALUES(0), (-9223372036854775808), (0.1), (1.0 / 3), (1e22), (9e999), (''),"
                 "('[1]'), ('a,\"b\\'), ('ü' || char(10, 13, 9, 127)), (CAST(x'ff' AS TEXT)), (char(97, 0, 98)), (NULL);"
                 + counting + "INSERT INTO t SELECT char(i, 97) FROM n LIMIT 130")
      == "OK");
  for (std::string call : {"json_group_array(v)", "json_group_array(DISTINCT typeof(v))", "json_group_array(json_array(v))",
                           "json_group_object(v, v)", "json_group_object(rowid, json_object('a', v))", "json_group_array(x'ff')",
                           "json_group_object(x'41', 1)", "hex(jsonb_group_array(v))", "hex(jsonb_group_object(rowid, v))"})
    for (const auto& sql :
         {"SELECT " + call + " FROM t", "SELECT json_array(" + call + ") FROM t GROUP BY typeof(v) ORDER BY typeof(v)",
          "SELECT " + call + " FILTER (WHERE 0) FROM t",
          "SELECT " + call + " OVER (ORDER BY rowid ROWS BETWEEN 3 PRECEDING AND 1 PRECEDING) FROM t ORDER BY rowid"}) {
      INFO(sql);
      CHECK(replaced.read(sql) == original.read(sql));
    }
}

// -- migrations and dumps -----------------------------------------------------------

TEST_CASE("a migration that renames a parent and then drops it is refused, even with empty children") {
  const std::string schema = "CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p);",
                    script = "ALTER TABLE p RENAME TO \"Old\"; CREATE TABLE p(id INTEGER PRIMARY KEY, x); DROP TABLE old;";
  sql_machine subject, earlier, without_keys{{.foreign_keys = false}};
  subject.at.rules = without_keys.at.rules = 3;
  earlier.at.rules = 2;
  CHECK(earlier.write(schema + script) == "OK");
  CHECK(without_keys.write(schema + script) == "OK");
  REQUIRE(subject.write(schema) == "OK");
  CHECK_HAS(subject.write(script), "have followed a table to its new name old");
  CHECK(subject.write("PRAGMA foreign_keys = OFF; PRAGMA legacy_alter_table = ON;" + script) == "OK");
  CHECK(subject.write(script + "DROP TABLE c; CREATE TABLE c(p REFERENCES p)") == "OK");
  CHECK(subject.write("ALTER TABLE p RENAME TO old") == "OK");
  CHECK(subject.write("DROP TABLE old") == "OK");
}

TEST_CASE("a .dump of SQLite 3.53 runs as a command from rules 3 on") {
  const std::string dump = R"sql(PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, inf);
INSERT INTO t VALUES(1,unistr('x\u000ait''s \\u000a ü\u001b'));
INSERT INTO t VALUES(2,Inf);
INSERT INTO t(id,inf) VALUES(3,-Inf),(4,'unistr(''\u000a'')');
ANALYZE sqlite_schema;
INSERT INTO sqlite_stat4 VALUES('t','t','1','0','0',x'0209');
PRAGMA writable_schema=ON;
CREATE TABLE IF NOT EXISTS sqlite_sequence(name,seq);
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('t',14);
PRAGMA writable_schema=OFF;
COMMIT;
)sql";
  sql_machine subject;
  subject.at.rules = 2;
  CHECK_HAS(subject.write(dump), "REFUSED");
  subject.at.rules = 3;
  CHECK(subject.write(dump) == "OK");
  CHECK(subject.write("INSERT INTO t VALUES(2, 0) ON CONFLICT DO UPDATE SET inf = (inf); INSERT INTO t(inf) VALUES(5)") == "OK");
  CHECK(subject.read("SELECT * FROM t ORDER BY id") == "1 x\nit's \\u000a ü\x1b,2 Inf,3 -Inf,4 unistr('\\u000a'),15 5");
  CHECK_HAS(subject.write("INSERT INTO t(inf) VALUES(unistr('\\u00'))"), "REFUSED");
  CHECK_HAS(subject.write("PRAGMA writable_schema=ON; DELETE FROM sqlite_schema"), "may not be modified");
}

TEST_CASE("a program keeps its own functions named unistr and json_group_array") {
  auto own = [](const std::string&) { return 7; };
  sql_machine subject{{.functions = {{"UniStr", own}, {"json_group_array", own}}}};
  subject.at.rules = 3;
  CHECK(subject.write("CREATE TABLE t(a); INSERT INTO t VALUES(unistr('a')), (json_group_array('a'))") == "OK");
  CHECK(subject.read("SELECT a FROM t") == "7,7");
}

} // namespace synod::sqlite_test
