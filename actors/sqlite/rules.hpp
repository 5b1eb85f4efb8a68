// Keeps users' SQL deterministic, and within its command.
#pragma once

#include "synod/actors/library/machine.hpp"
#include "synod/actors/sqlite/connection.hpp"

namespace synod::sqlite {

/// Synod's own table and triggers start with this text, which no user's statement may contain.
constexpr std::string_view reserved_prefix = "synod_internal";

[[noreturn]] void throw_refusal(const std::string& why);

/// Throws `sql_error` if the text has ROLLBACK, an UPDATE with REPLACE, too many SELECTs, `reserved_prefix`, "rootpage" or a zero
/// byte. An authorizer sees neither a conflict clause, nor the parent of a foreign key, nor the columns of a natural join.
void check_text(std::string_view sql);

/// Returns whether `sql`, which is in lower case, has the whole word anywhere, also in quotes.
bool has_word(std::string_view sql, std::string_view word);

/// Installs an authorizer and replaces functions, so that a statement gives the same result on all replicas. Their files differ
/// in pages and statistics, their connections in history, and their transactions start at different commands.
class rules {
public:
  /// The observations of the authorizer and the hooks for one statement.
  struct findings {
    std::string refusal; ///< why the authorizer has denied it
    bool changes_schema = false;
    std::string changed_table{}; ///< created or altered
    bool is_alter = false;
    bool uses_highest_rowid = false;  ///< SQLite then picks the next rowids at random
    bool is_in_own_statement = false; ///< SQLite compiles its own statements for a change of the schema
  };

  /// `checked` must outlive this object, and must not be used afterwards.
  explicit rules(connection& checked);

  /// Applies the rules to all statements while it lives. Without such an object, statements are Synod's own.
  class scope {
  public:
    explicit scope(rules& applied) : rules_{applied} { rules_.found_ = &found; }
    ~scope() { rules_.found_ = nullptr; }
    scope(const scope&) = delete;
    scope& operator=(const scope&) = delete;

    findings found;

  private:
    rules& rules_;
  };

  step* random_source = nullptr; ///< null outside of commands and queries

private:
  int authorize(int action, std::string_view first, std::string_view second, std::string_view schema);
  int authorize_table(int action, std::string_view table, std::string_view column, std::string_view schema);
  int refuse(std::string why);
  uint64_t random() { return random_source ? random_source->random() : 0; }
  void replace_functions(sqlite3* handle);

  findings* found_ = nullptr;
};

} // namespace synod::sqlite
