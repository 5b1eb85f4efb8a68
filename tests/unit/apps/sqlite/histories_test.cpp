// Random SQL must have the same results on databases with different histories.
// SYNOD_SQL_SEEDS="FIRST COUNT" selects the runs, and LD_LIBRARY_PATH another version of SQLite.
#include "apps/sqlite/sql_machine.hpp"

#include <map>
#include <random>
#include <sstream>

namespace synod::sqlite_test {

/// Expands a grammar. `<name>` becomes a random alternative of that rule, and `<name=>` the same one throughout a statement.
class random_sql {
public:
  /// Only rules 1 end a recursion by themselves.
  random_sql(unsigned seed, uint16_t rules) : random_{seed} { grammar_["end"] = {rules < 2 ? "" : " LIMIT 500"}; }

  unsigned below(size_t end) { return static_cast<unsigned>(random_() % end); }
  std::string make(const std::string& pattern) {
    fixed_.clear();
    return expand(pattern);
  }

private:
  std::string expand(std::string text) {
    for (size_t start = 0; (start = text.find('<')) != text.npos;) {
      auto name = text.substr(start + 1, text.find('>', start) - start - 1);
      auto& rule = grammar_.at(name.substr(0, name.find('=')));
      auto part = expand(rule[below(rule.size())]);
      text.replace(start, name.size() + 2, name.ends_with('=') ? fixed_.try_emplace(name, part).first->second : part);
    }
    return text;
  }

  std::map<std::string, std::vector<const char*>> grammar_{
    {"t", {"t", "u", "w"}},
    {"f", {"f", "g"}},
    {"c", {"a", "a", "b", "b", "id", "c", "d"}},
    {"n", {"1", "2", "3", "4", "5", "1<n>"}},
    {"words", {"tea<n>", "rice<n> <words>", "tea<n> <words>"}},
    {"value", {"<n>", "<n>", "<n>", "NULL", "'<words>'", "0.<n>", "x'61'", "true"}},
    {"term", {"<c>", "<c>", "<value>", "<c> + <n>", "abs(<c>)", "\"<c>\"", "<c> || 'x'", "json(<c>)", "random() % 5", "rowid"}},
    {"or", {"", "", "", "OR IGNORE", "OR REPLACE", "OR REPLACE", "OR FAIL", "OR ROLLBACK"}},
    {"action", {"", "ON DELETE CASCADE", "ON DELETE SET NULL", "ON UPDATE CASCADE", "DEFERRABLE INITIALLY DEFERRED"}},
    {"type", {"", "INT", "TEXT", "REAL", "ANY"}},
    {"constraint",
     {"", "", "UNIQUE", "UNIQUE ON CONFLICT REPLACE", "NOT NULL DEFAULT <value>", "DEFAULT <value>", "REFERENCES <t> <action>",
      "REFERENCES <t> <action>", "REFERENCES <t>(<c>) <action>", "CHECK (<term> != 3)", "COLLATE NOCASE"}},
    {"extra", {"<constraint>", "<constraint>", "AS (<term>)", "AS (<term>) STORED", "AS (<term>) NOT NULL"}},
    {"columns", {"a <type> <constraint>, b <type> <constraint>", "a <constraint>, b <constraint>, c <type> <extra>"}},
    {"table",
     {"(id INTEGER PRIMARY KEY, <columns>)", "(id INTEGER PRIMARY KEY, <columns>)",
      "(id INTEGER PRIMARY KEY AUTOINCREMENT, <columns>)", "(id PRIMARY KEY, <columns>) WITHOUT ROWID",
      "(id INT PRIMARY KEY, <columns>) STRICT"}},
    {"search", {"", ", prefix=2", ", content=''", ", content=<t>", ", tokenize=trigram", ", detail=none"}},
    {"write",
     {"INSERT <or> INTO <t>(id, a, b) VALUES(<n>, <value>, <value>)",
      "INSERT <or> INTO <t>(a, b) VALUES(<n>, <n>), (<value>, NULL)",
      "INSERT INTO <t>(id, a) VALUES(<n>, <n>) ON CONFLICT DO UPDATE SET b = <term>",
      "UPDATE <or> <t> SET <c> = <term> WHERE id > <n>", "DELETE FROM <t> WHERE id = <n>", "INSERT INTO <f>(a) VALUES('<words>')",
      "INSERT <or> INTO <f>(rowid, a) VALUES(<n>, '<words>'), (<n>, '<words>')", "UPDATE <f> SET a = '<words>' WHERE rowid = <n>",
      "DELETE FROM <f> WHERE rowid = <n>"}},
    {"read",
     {"SELECT * FROM <t>", "SELECT * FROM v", "SELECT typo", "SELECT rowid, rank FROM <f>('tea<n>') ORDER BY rank",
      "SELECT * FROM pragma_index_list('<t>')", "SELECT * FROM pragma_table_info('<f>')",
      "SELECT a.rowid, b.rowid FROM <t> AS a JOIN <t> AS b USING (a) WHERE a.b > 0 LIMIT 9",
      "SELECT name, sql FROM sqlite_schema ORDER BY name"}},
    {"create",
     {"CREATE TABLE IF NOT EXISTS <t><table>", "CREATE TABLE <t><table>", "CREATE VIRTUAL TABLE <f> USING fts5(a<search>)"}},
    {"change",
     {"<create>",
      "<create>",
      "<create>",
      "CREATE TEMP TABLE <t><table>",
      "CREATE TABLE <t> AS SELECT * FROM <t>, <t> AS x LIMIT 9",
      "CREATE INDEX i<n> ON <t>(<term>)",
      "CREATE UNIQUE INDEX i<n> ON <t>(<c>) WHERE <term> > 1",
      "CREATE UNIQUE INDEX i<n> ON <t>(<c>)",
      "DROP INDEX i<n>",
      "CREATE TRIGGER r<n> AFTER <event> ON <t> BEGIN <write>; END",
      "DROP TRIGGER r<n>",
      "CREATE VIEW v AS SELECT * FROM <t>",
      "DROP VIEW v",
      "ALTER TABLE <t> ADD <c> <type> <extra>",
      "ALTER TABLE <t> ADD d <type> <extra>",
      "ALTER TABLE <t> DROP <c>",
      "ALTER TABLE <t> RENAME <c> TO <c>",
      "ALTER TABLE <t> RENAME TO <t>",
      "ALTER TABLE <f> RENAME TO <f>",
      "DROP TABLE <t>",
      "DROP TABLE <f>",
      "CREATE TABLE n<table>; INSERT INTO n(id, a) SELECT id, a FROM <t=>; DROP TABLE <t=>; ALTER TABLE n RENAME TO <t=>",
      "DROP TABLE IF EXISTS n",
      "DROP TABLE IF EXISTS <f=>; CREATE VIRTUAL TABLE <f=> USING fts5(a<search>); INSERT INTO <f=> VALUES('<words>')",
      "INSERT INTO <f=> VALUES('<words>'); <change>; INSERT INTO <f=> VALUES('<words>')"}},
    {"event", {"INSERT", "UPDATE", "DELETE"}},
    {"other",
     {"PRAGMA foreign_keys = OFF", "PRAGMA foreign_keys = ON", "PRAGMA defer_foreign_keys = ON", "PRAGMA legacy_alter_table = ON",
      "PRAGMA user_version = <n>", "COMMIT", "ANALYZE", "ANALYZE", "ANALYZE <t>", "ANALYZE i<n>", "DROP TABLE sqlite_stat1",
      "REINDEX", "INSERT INTO <f=>(<f=>) VALUES('optimize')", "INSERT INTO <f=>(<f=>) VALUES('rebuild')",
      "INSERT INTO <f=>(<f=>, rank) VALUES('pgsz', 6<n>)", "INSERT INTO <f=>(<f=>, rank) VALUES('rank', 'bm25(<n>)')",
      "INSERT INTO <f=>(<f=>, rowid, a) VALUES('delete', <n>, '<words>')", "<recursion>"}},
    {"recursion",
     {"WITH up(i) AS (SELECT <n> UNION ALL SELECT a FROM <t=>, up WHERE id = i<end>) UPDATE <t=> SET b = <n> WHERE id IN up"}},
    {"returning", {" RETURNING a", " RETURNING rowid, 'x'", " RETURNING *"}},
    {"statement",
     {"<write>", "<write>", "<write>", "<write><returning>", "<write><returning>", "<read>", "<change>", "<change>", "<other>"}}};

  std::mt19937 random_;
  std::map<std::string, std::string> fixed_;
};

/// Returns the number of commands that have succeeded.
int compare_histories(unsigned seed, uint16_t rules) {
  random_sql random{seed, rules};
  sql_machine uncommitted, restarted{{}, false}, restored{{}, false};
  std::string story;
  INFO("seed ", seed, ", rules ", rules, "\n", story);
  uncommitted.at.rules = restarted.at.rules = restored.at.rules = rules;
  stopping_attempt attempt{0};
  // An attempt that is stopped at any point must leave no trace. The command then runs again, as if a peer had finished it.
  auto apply = [&](sql_machine& to, const run_each& command) {
    attempt.renew(static_cast<int>(random.below(12)));
    to.at.attempt = rules >= 2 && random.below(3) == 0 ? &attempt : nullptr;
    auto result = to.apply(command);
    return std::exchange(to.at.attempt, nullptr) && attempt.is_stopped() ? to.apply_in_batch(command) : result;
  };
  int succeeded = 0;
  for (int number = 0; number < 200; ++number) {
    run_each command{{}, random.below(8) == 0, static_cast<call_style>(random.below(4))};
    for (auto count = 1 + random.below(4); count > 0; --count)
      story += command.statements.emplace_back(random.make(number < 6 ? "<create>" : "<statement>")) + ";\n";
    auto result = uncommitted.apply(command);
    story += "-- " + result.substr(0, 200) + "\n";
    succeeded += !result.starts_with("REFUSED");
    REQUIRE(uncommitted.failure() == "");
    for (auto* other : {&restarted, &restored})
      REQUIRE(apply(*other, command) == result);
    restarted.read(random.make("<read>"));
    if (auto choice = random.below(6); choice < 2) {
      if (choice == 0)
        restarted.restart();
      else
        restarted.commit();
    }
    if (random.below(20) == 0)
      restored.restore();
    auto expected = uncommitted.chunks();
    REQUIRE((restarted.chunks() == expected));
    REQUIRE((restored.chunks() == expected));
  }
  return succeeded;
}

TEST_CASE("random SQL has the same results without a commit, with new connections, with interruptions, and with restores") {
  unsigned first = 1, count = 5;
  if (auto* seeds = std::getenv("SYNOD_SQL_SEEDS"))
    std::istringstream{seeds} >> first >> count;
  for (auto seed = first; seed < first + count; ++seed)
    SUBCASE(std::to_string(seed).c_str()) {
      for (uint16_t rules : {1, 2, 3})
        CHECK(compare_histories(seed, rules) > 100);
    }
}

} // namespace synod::sqlite_test
