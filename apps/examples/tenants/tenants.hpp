// The notes of many tenants. Each group has an SQLite database with some of the tenants.
#pragma once

#include <synod/sqlite.hpp>

namespace tenants {

struct create_tables {};
struct add_note {
  std::string tenant, text;
};
struct latest_notes {
  std::string tenant;
};
struct count_notes {};
/// Deletes the notes of other groups' tenants among the next rows, after a split.
struct delete_foreign {
  int64_t after_id;
};

struct notebook : synod::sqlite::database {
  notebook()
    : database{{.functions = {
                  {"group_of_key", [](const std::string& key, unsigned count) { return synod::group_of_key(key, count); }}}}} {}

  void apply(const create_tables&) {
    execute(R"(CREATE TABLE IF NOT EXISTS notes(id INTEGER PRIMARY KEY, tenant TEXT NOT NULL, text TEXT NOT NULL) STRICT;
               CREATE INDEX IF NOT EXISTS notes_by_tenant ON notes(tenant))");
  }

  void apply(const add_note& x) { execute("INSERT INTO notes(tenant, text) VALUES(?, ?)", x.tenant, x.text); }

  /// Returns the last id that it has examined, or `nullopt` at the end. Other writes wait meanwhile, so each call does little.
  std::optional<int64_t> apply(const delete_foreign& x, synod::step& at) {
    auto last =
      *row<std::optional<int64_t>>("SELECT max(id) FROM (SELECT id FROM notes WHERE id > ? ORDER BY id LIMIT 5000)", x.after_id);
    execute("DELETE FROM notes WHERE id > ? AND id <= ? AND group_of_key(tenant, ?) != ?", x.after_id, last, at.group.count,
            at.group.number);
    return last;
  }

  std::vector<std::string> query(const latest_notes& x) const {
    return rows<std::string>("SELECT text FROM notes WHERE tenant = ? ORDER BY id DESC LIMIT 10", x.tenant);
  }

  int64_t query(const count_notes&) const { return *row<int64_t>("SELECT count(*) FROM notes"); }
};

inline synod::machine<notebook> machine() {
  return synod::machine<notebook>("tenants")
    .command<create_tables>("create")
    .command<add_note>("add")
    .command<delete_foreign>("delete-foreign")
    .command<latest_notes>("latest")
    .command<count_notes>("count")
    .parallel_queries();
}

} // namespace tenants
