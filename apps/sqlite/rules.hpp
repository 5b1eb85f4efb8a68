// Keeps users' SQL deterministic, and within its command.
#pragma once

#include "synod/apps/library/machine.hpp"
#include "synod/apps/sqlite/connection.hpp"
#include "synod/apps/sqlite/search_guard.hpp"
#include "synod/apps/sqlite/tokens.hpp"

#include <set>

namespace synod::sqlite {

/// SQLite compiles chains of SELECTs, views, triggers and foreign keys recursively, and a long one would overflow the stack.
constexpr size_t max_chain_length = 1000;

/// Synod's own tables start with this text, which no name in a user's statement may do.
constexpr std::string_view reserved_prefix = "synod_internal";

sql_error refusal_error(std::string_view why);
[[noreturn]] void throw_refusal(const std::string& why);

/// Throws `sql_error` if the text has too many SELECTs, a reserved name or a zero byte. An authorizer sees neither the parent of
/// a foreign key, nor the columns of a natural join.
void check_text(std::string_view sql);

/// Throws `sql_error` if this valid CREATE statement would crash SQLite, or would make its schema unreadable.
void check_definition(const connection& in, std::string_view text);

/// `name` must be in lower case.
bool is_schema_table(std::string_view name);

/// Returns whether SQLite would pick the rowids after this one at random.
bool is_too_high(std::string_view table, int64_t rowid);

/// Installs an authorizer and replaces functions, so that a statement gives the same result on all replicas. Their files differ
/// in pages, their connections in history, and their transactions start at different commands.
class rules {
public:
  /// A column that a statement may update. The names are in lower case.
  struct update {
    std::string table, column;
    bool is_in_trigger;
  };
  struct pragma {
    std::string name, argument;
  };

  /// The observations of the authorizer and the hooks for one statement.
  struct findings {
    std::string refusal;           ///< why the authorizer has denied it
    std::string table;             ///< created, altered or dropped
    std::optional<pragma> setting; ///< for `script_settings`; SQLite has ignored it
    std::vector<update> updates;
    std::set<std::string> triggers; ///< that may write
    std::set<std::string> read_tables, written_tables;
    bool is_recursive = false;
    bool uses_highest_rowid = false;
  };

  /// A running statement may compile further ones, for example those of FTS5. That depends on the connection's history, so they
  /// must not affect the findings.
  enum class phase { compiling, running };

  /// `checked` must have no transaction. It must outlive this object, and must not be used afterwards.
  explicit rules(connection& checked);

  /// Applies the rules while it lives. Without such an object, statements are Synod's own.
  class scope {
  public:
    /// `verb` is the first token of the user's statement. `found` must outlive this object.
    scope(rules& applied, findings& found, token verb, bool may_write, phase of);
    ~scope() { rules_.checked_.reset(); }
    scope(const scope&) = delete;
    scope& operator=(const scope&) = delete;

  private:
    rules& rules_;
  };

  bool is_in_statement() const { return checked_.has_value(); }

  step* random_source = nullptr; ///< null outside of commands and queries
  search_guard searches;

private:
  struct checked_statement {
    findings& found;
    token verb;
    bool may_write;
    phase current;
    bool has_updated_schema = false; // with the previous action
    bool has_pragma = false;
  };

  /// The arguments of the authorizer. Missing ones are null.
  struct request {
    int action;
    std::string_view first, second, schema, trigger;
  };

  int authorize(const request& asked);
  int authorize_read(const request& asked, bool follows_update);
  int authorize_write(const request& asked);
  int authorize_pragma(const request& asked);
  int refuse(std::string why);
  uint64_t random() { return random_source ? random_source->random() : 0; }
  void replace_functions(sqlite3* handle);

  std::vector<std::string> known_pragmas_;
  std::optional<checked_statement> checked_;
};

} // namespace synod::sqlite
