// The PRAGMAs and foreign keys of a migration.
#pragma once

#include "synod/apps/sqlite/rules.hpp"

namespace synod::sqlite {

/// Holds the settings that a command changes until its end. SQLite itself ignores `PRAGMA foreign_keys` within a transaction, and
/// one is always open here.
///
/// To change a column, SQLite's users copy the table, drop the old one, and rename the copy. With foreign keys, the drop would
/// delete all children that have ON DELETE CASCADE. So a drop always runs without them. If a command may thus have left a row
/// without its parent, it ends with a check of all foreign keys.
class script_settings {
public:
  /// `in` must outlive this object. `has_foreign_keys` is the option of the database.
  script_settings(const connection& in, bool has_foreign_keys);

  void apply(const rules::pragma& setting);
  /// Call it for the script's own BEGIN and COMMIT.
  void note_transaction(bool is_open) { may_enforce_ = enforces_ || !is_open; }
  /// Calls `drop` without foreign keys.
  void without_foreign_keys(const std::function<void()>& drop);
  /// Call it when a parent table was dropped, or when a foreign key may have become usable.
  void note_possible_orphans();
  /// Call it with the new name of a table, in lower case. The command then fails if it drops that table while children refer to
  /// it.
  void note_renamed_table(std::string name) { renamed_tables_.insert(std::move(name)); }

  /// Call it at the end of a successful command. Throws `sql_error` if a foreign key is violated.
  /// `may_be_miscounted`: a dropped table may have had the violations that SQLite has counted.
  void check_foreign_keys(bool may_be_miscounted) const;
  /// Call it after each command. Returns whether the command had changed a setting.
  bool reset();

private:
  void enforce(bool is_on);
  void defer_foreign_keys();
  void check_renamed_tables() const;
  bool counts_violations() const;
  void forget_violations() const;

  const connection& in_;
  bool has_foreign_keys_;
  bool enforces_ = has_foreign_keys_;
  bool may_enforce_ = true; // Plain SQLite would not start to cascade within the script's transaction.
  bool wants_deferral_ = false;
  bool may_have_orphans_ = false;
  bool is_changed_ = true;
  std::set<std::string> renamed_tables_;
};

} // namespace synod::sqlite
