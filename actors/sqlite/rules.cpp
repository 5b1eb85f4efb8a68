#include "synod/actors/sqlite/rules.hpp"

#include "synod/actors/role/command_table.hpp"

#include <algorithm>

namespace synod::sqlite {

namespace {

/// Their results depend on the connection's history, on the file, or on the build of SQLite.
constexpr const char* local_functions[] = {"changes",
                                           "total_changes",
                                           "sqlite_version",
                                           "sqlite_source_id",
                                           "sqlite_compileoption_get",
                                           "sqlite_compileoption_used",
                                           "sqlite_offset",
                                           "load_extension",
                                           "fts3_tokenizer",
                                           "fts5",
                                           "fts5_source_id",
                                           "rtreecheck"};

std::string text_of_local_function(std::string_view name) {
  return "the function " + std::string{name} + "() depends on one replica's connection, file or build of SQLite";
}

bool is_word_letter(char letter) {
  return (letter >= 'a' && letter <= 'z') || (letter >= '0' && letter <= '9') || letter == '_';
}

/// Returns the length of the comment or quoted text at the start of `sql`, or 0 if there is none.
size_t quoted_length(std::string_view sql) {
  constexpr std::pair<std::string_view, std::string_view> pairs[] = {{"'", "'"}, {"\"", "\""}, {"`", "`"},
                                                                     {"[", "]"}, {"--", "\n"}, {"/*", "*/"}};
  for (auto [start, end] : pairs)
    if (sql.starts_with(start))
      return std::min(sql.find(end, start.size()), sql.size() - end.size()) + end.size();
  return 0;
}

/// Such a parameter, as in `$name(')`, may contain a quote that starts no text.
bool starts_with_tcl_parameter(std::string_view sql) {
  auto end = std::ranges::find_if(
    sql.substr(1), [](char letter) { return !is_word_letter(letter) && letter != '$' && letter != ':' && (letter & 0x80) == 0; });
  return std::string_view{"$@:#"}.find(sql.front()) != sql.npos && end != sql.end() && *end == '(';
}

/// Checks the words of `sql`, which is in lower case, outside of comments and quotes.
void check_keywords(std::string_view sql) {
  constexpr size_t max_selects = 1000; // SQLite resolves a chain of them recursively, without a limit.
  auto needs_check = has_word(sql, "rollback") || has_word(sql, "replace") || sql.size() > max_selects;
  std::string_view last, before_last;
  for (size_t selects = 0; needs_check && !sql.empty();) {
    std::string_view word{sql.begin(), std::ranges::find_if_not(sql, is_word_letter)};
    if (word == "rollback")
      throw_refusal("ROLLBACK would undo other commands too; use ABORT, or put a name in quotes");
    if (starts_with_tcl_parameter(sql))
      throw_refusal("a parameter of the form $name(...) could hide a keyword such as ROLLBACK");
    if (word == "replace" && ((before_last == "update" && last == "or") || (before_last == "on" && last == "conflict")))
      throw_refusal(
        "an UPDATE that replaces rows can damage an index of SQLite; use INSERT OR REPLACE, or delete the rows first");
    selects = sql.front() == ';' ? 0 : selects + (word == "select" || word == "values");
    if (selects > max_selects)
      throw_refusal("it has more than 1000 SELECTs, which could overflow the stack");
    if (!word.empty() || sql.front() == '(')
      before_last = std::exchange(last, word);
    sql.remove_prefix(std::max<size_t>({1, word.size(), quoted_length(sql)}));
  }
}

bool is_schema_table(std::string_view name) {
  return name == "sqlite_master" || name == "sqlite_schema" || name.starts_with("sqlite_temp_");
}

} // namespace

void throw_refusal(const std::string& why) {
  throw sql_error{"the statement is refused: " + why, SQLITE_AUTH};
}

void check_text(std::string_view sql) {
  auto lower = lower_case(sql);
  if (lower.find('\0') != lower.npos)
    throw_refusal("it contains a zero byte; pass such a value as a parameter");
  if (lower.find(reserved_prefix) != lower.npos)
    throw_refusal("the name " + std::string{reserved_prefix} + " is reserved");
  if (lower.find("rootpage") != lower.npos)
    throw_refusal("the name rootpage is reserved, because that column of sqlite_schema differs between replicas");
  check_keywords(lower);
}

bool has_word(std::string_view sql, std::string_view word) {
  for (auto start = sql.find(word); start != sql.npos; start = sql.find(word, start + 1))
    if (auto end = start + word.size();
        (start == 0 || !is_word_letter(sql[start - 1])) && (end == sql.size() || !is_word_letter(sql[end])))
      return true;
  return false;
}

rules::rules(connection& checked) {
  auto* handle = checked.get();
  checked.configure(SQLITE_DBCONFIG_DEFENSIVE, true);
  checked.configure(SQLITE_DBCONFIG_DQS_DDL, false); // A later column would change the meaning of a "text" in an index.
  const char* kept_modules[] = {"json_each", "json_tree", nullptr}; // Others show pages and statistics.
  sqlite3_drop_modules(handle, kept_modules);
  checked.prepare("SELECT 1 FROM json_each('1'), json_tree('1')"); // The authorizer would take their first use for a change.
  replace_functions(handle);
  auto authorizer = [](void* self, int action, const char* first, const char* second, const char* schema, const char*) {
    auto text = [](const char* name) { return std::string_view{name ? name : ""}; };
    try {
      return static_cast<rules*>(self)->authorize(action, text(first), text(second), text(schema));
    } catch (const std::bad_alloc&) { // No result may depend on this, and SQLite cannot pass it on.
      std::terminate();
    }
  };
  sqlite3_set_authorizer(handle, authorizer, this);
  auto on_row = [](void* self, int, const char*, const char* table, sqlite3_int64 rowid) {
    // This hook does not see SQLite's own inserts into its table of counters, so that table needs a margin.
    if (auto* found = static_cast<rules*>(self)->found_)
      found->uses_highest_rowid |= rowid == INT64_MAX || (rowid > INT64_MAX / 2 && std::string_view{table} == "sqlite_sequence");
  };
  sqlite3_update_hook(handle, on_row, this);
}

/// The authorizer does not see the functions in defaults and checks, so the functions themselves must refuse.
void rules::replace_functions(sqlite3* handle) {
  auto replace = [&](const char* name, int arguments, void* data, void (*function)(sqlite3_context*, int, sqlite3_value**)) {
    auto code =
      sqlite3_create_function(handle, name, arguments, SQLITE_UTF8 | SQLITE_INNOCUOUS, data, function, nullptr, nullptr);
    if (code != SQLITE_OK)
      throw native_error{sqlite3_errmsg(handle), code};
  };
  for (auto* name : local_functions)
    for (auto arguments : {-1, 0, 1, 2})
      replace(name, arguments, const_cast<char*>(name), [](sqlite3_context* call, int, sqlite3_value**) noexcept {
        sqlite3_result_error(call, text_of_local_function(static_cast<const char*>(sqlite3_user_data(call))).c_str(), -1);
      });
  replace("random", 0, this, [](auto* call, int, auto**) {
    auto number = static_cast<int64_t>(static_cast<rules*>(sqlite3_user_data(call))->random());
    sqlite3_result_int64(call, number == INT64_MIN ? 0 : number); // abs() would fail.
  });
  replace("randomblob", 1, this, [](auto* call, int, auto** arguments) {
    auto size = std::max<sqlite3_int64>(1, sqlite3_value_int64(arguments[0]));
    if (size > sqlite3_limit(sqlite3_context_db_handle(call), SQLITE_LIMIT_LENGTH, -1))
      return sqlite3_result_error_toobig(call);
    auto* bytes = static_cast<uint8_t*>(sqlite3_malloc64(static_cast<uint64_t>(size)));
    if (!bytes)
      return sqlite3_result_error_nomem(call);
    uint64_t bits = 0;
    for (int64_t i = 0; i < size; ++i, bits >>= 8) {
      if (i % 8 == 0)
        bits = static_cast<rules*>(sqlite3_user_data(call))->random();
      bytes[i] = static_cast<uint8_t>(bits);
    }
    sqlite3_result_blob64(call, bytes, static_cast<uint64_t>(size), sqlite3_free);
  });
}

int rules::refuse(std::string why) {
  found_->refusal = std::move(why);
  return SQLITE_DENY;
}

int rules::authorize(int action, std::string_view first, std::string_view second, std::string_view schema) {
  if (!found_)
    return SQLITE_OK;
  switch (action) {
    case SQLITE_SELECT:
    case SQLITE_RECURSIVE:
    case SQLITE_REINDEX:
      return SQLITE_OK;
    case SQLITE_FUNCTION:
      return std::ranges::count(local_functions, second) > 0 ? refuse(text_of_local_function(second)) : SQLITE_OK;
    case SQLITE_READ:
    case SQLITE_INSERT:
    case SQLITE_UPDATE:
    case SQLITE_DELETE:
      return authorize_table(action, lower_case(first), second, lower_case(schema));
    case SQLITE_CREATE_TABLE:
      if (first != "sqlite_sequence")
        found_->changed_table = first;
      [[fallthrough]];
    case SQLITE_CREATE_INDEX:
    case SQLITE_CREATE_TRIGGER:
    case SQLITE_CREATE_VIEW:
      found_->changes_schema = true;
      return first.starts_with("sqlite_stat") ? refuse("ANALYZE would make the plans of replicas differ") : SQLITE_OK;
    case SQLITE_ALTER_TABLE:
      found_->changed_table = second;
      found_->is_alter = true;
      [[fallthrough]];
    case SQLITE_DROP_TABLE:
    case SQLITE_DROP_INDEX:
    case SQLITE_DROP_TRIGGER:
    case SQLITE_DROP_TEMP_TRIGGER: // Synod's own, together with its table
    case SQLITE_DROP_VIEW:
      found_->changes_schema = found_->is_in_own_statement = true;
      return SQLITE_OK;
    case SQLITE_PRAGMA:
      return found_->is_alter && first == "quick_check" ? SQLITE_OK
                                                        : refuse("a PRAGMA would apply to one replica's connection or file");
    case SQLITE_TRANSACTION:
    case SQLITE_SAVEPOINT:
      return refuse("each command is a transaction already; throw an exception to undo it");
    case SQLITE_ANALYZE:
      return refuse("ANALYZE would make the plans of replicas differ");
    case SQLITE_ATTACH:
    case SQLITE_DETACH:
      return refuse("other database files would not be replicated");
    default:
      return refuse("temporary and virtual tables would not be replicated");
  }
}

int rules::authorize_table(int action, std::string_view table, std::string_view column, std::string_view schema) {
  if (action == SQLITE_INSERT && schema == "temp")
    return refuse("temporary tables, views and triggers would not be replicated");
  if (!is_schema_table(table))
    return SQLITE_OK;
  found_->is_in_own_statement |= action == SQLITE_UPDATE;
  auto is_local = schema == "temp" || table.starts_with("sqlite_temp_") || column == "rootpage" || column == "ROWID";
  if (action == SQLITE_READ && is_local && !found_->is_in_own_statement)
    return refuse("the rootpage and rowid of sqlite_schema, and the temporary schema, differ between replicas");
  return SQLITE_OK;
}

} // namespace synod::sqlite
