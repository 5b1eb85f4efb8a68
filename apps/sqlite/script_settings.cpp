#include "synod/apps/sqlite/script_settings.hpp"

#include "synod/apps/sqlite/schema.hpp"
#include "synod/apps/sqlite/tables.hpp"

#include <cstdlib>

namespace synod::sqlite {

script_settings::script_settings(const connection& in, bool has_foreign_keys) : in_{in}, has_foreign_keys_{has_foreign_keys} {
  reset();
}

void script_settings::apply(const rules::pragma& setting) {
  auto& [name, argument] = setting;
  auto is_on = token{argument}.is_any({"on", "yes", "true"}) || std::strtol(argument.c_str(), nullptr, 10) > 0;
  is_changed_ = true;
  if (name == "foreign_keys") {
    enforce(is_on && may_enforce_);
  } else if (name != "defer_foreign_keys") {
    in_.execute("PRAGMA " + name + (is_on ? " = ON" : " = OFF"));
  } else if (is_on) { // Switching it off would make SQLite forget the violations so far.
    wants_deferral_ = true;
    defer_foreign_keys();
  }
}

void script_settings::enforce(bool is_on) {
  if (std::exchange(enforces_, is_on) == is_on)
    return;
  in_.configure(SQLITE_DBCONFIG_ENABLE_FKEY, is_on);
  note_possible_orphans();
  if (is_on && has_foreign_keys_ && !wants_deferral_ && find_orphans(in_).empty()) { // Deferring also disables RESTRICT.
    may_have_orphans_ = false;
    in_.execute("PRAGMA defer_foreign_keys = OFF");
  }
}

void script_settings::without_foreign_keys(const std::function<void()>& drop) {
  struct restorer {
    script_settings& self;
    ~restorer() { self.in_.configure(SQLITE_DBCONFIG_ENABLE_FKEY, self.enforces_); }
  } at_the_end{*this};
  in_.configure(SQLITE_DBCONFIG_ENABLE_FKEY, false);
  drop();
}

// SQLite counts deferred violations until the next commit. Repairing an uncounted orphan could leave that count negative, and
// hide a later violation from some replicas. While all keys are deferred, SQLite uses a count that can be reset.
void script_settings::note_possible_orphans() {
  may_have_orphans_ = has_foreign_keys_;
  defer_foreign_keys();
}

void script_settings::defer_foreign_keys() {
  is_changed_ = true;
  in_.execute("PRAGMA defer_foreign_keys = ON");
}

void script_settings::check_foreign_keys(bool may_be_miscounted) const {
  if (may_have_orphans_) {
    if (auto orphans = find_orphans(in_); !orphans.empty())
      throw sql_error{
        "FOREIGN KEY constraint failed: " + orphans.front()
          + "; nothing cascades in DROP TABLE, or while foreign keys are off; a script that first renames a parent and then "
            "drops it needs PRAGMA foreign_keys = OFF and PRAGMA legacy_alter_table = ON",
        SQLITE_CONSTRAINT_FOREIGNKEY};
    in_.execute("PRAGMA defer_foreign_keys = OFF");
  }
  if (has_foreign_keys_)
    check_renamed_tables();
  if (may_be_miscounted && counts_violations() && find_orphans(in_).empty())
    forget_violations();
  if (counts_violations()) // The next commit would fail on every replica.
    throw sql_error{"FOREIGN KEY constraint failed", SQLITE_CONSTRAINT_FOREIGNKEY};
}

// Foreign keys follow a renamed parent. Empty children have no orphans after its drop, but each later insert would fail.
void script_settings::check_renamed_tables() const {
  for (auto& name : renamed_tables_)
    if (in_.rows<int>("SELECT 1 FROM main.sqlite_schema WHERE type = 'table' AND name = ? COLLATE NOCASE", name).empty()
        && is_parent(in_, name))
      throw_refusal(
        "foreign keys have followed a table to its new name " + name
        + ", which was then dropped; put PRAGMA foreign_keys = OFF and PRAGMA legacy_alter_table = ON before the script");
}

bool script_settings::counts_violations() const {
  int violations = 0, highest = 0;
  sqlite3_db_status(in_.get(), SQLITE_DBSTATUS_DEFERRED_FKS, &violations, &highest, 0);
  return violations != 0;
}

// SQLite has no call that resets its count. Deleting an orphan lowers the count unless it is 0, also if it was never counted.
void script_settings::forget_violations() const {
  auto run = [this](bool enforces, const std::string& sql) {
    in_.configure(SQLITE_DBCONFIG_ENABLE_FKEY, enforces);
    in_.execute(sql);
  };
  auto parents = std::string{reserved_prefix} + "_parents", orphans = std::string{reserved_prefix} + "_orphans";
  run(false, "PRAGMA defer_foreign_keys = OFF; CREATE TEMP TABLE " + parents + "(id INTEGER PRIMARY KEY); CREATE TEMP TABLE "
               + orphans + "(parent REFERENCES " + parents + " DEFERRABLE INITIALLY DEFERRED)");
  for (int64_t rows = 1; counts_violations() && rows <= INT32_MAX; rows *= 4) {
    run(false, "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT " + std::to_string(rows)
                 + ") INSERT INTO temp." + orphans + " SELECT i FROM n");
    run(true, "DELETE FROM temp." + orphans);
  }
  run(false, "DROP TABLE temp." + orphans + "; DROP TABLE temp." + parents);
  in_.configure(SQLITE_DBCONFIG_ENABLE_FKEY, enforces_);
}

bool script_settings::reset() {
  may_enforce_ = true;
  renamed_tables_.clear();
  if (!std::exchange(is_changed_, false))
    return false;
  enforces_ = has_foreign_keys_;
  may_have_orphans_ = wants_deferral_ = false;
  in_.configure(SQLITE_DBCONFIG_ENABLE_FKEY, enforces_);
  in_.execute("PRAGMA defer_foreign_keys = OFF; PRAGMA legacy_alter_table = OFF; PRAGMA ignore_check_constraints = OFF");
  return true;
}

} // namespace synod::sqlite
