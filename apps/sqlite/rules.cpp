#include "synod/apps/sqlite/rules.hpp"

#include "synod/actors/role/machine/command_table.hpp"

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

/// Their results are equal on all replicas, also after a restore. The last two may also be set.
constexpr const char* replicated_pragmas[] = {"table_info",  "table_xinfo",      "index_list",   "index_info",
                                              "index_xinfo", "foreign_key_list", "user_version", "application_id"};
/// See `script_settings`.
constexpr const char* script_pragmas[] = {"foreign_keys", "defer_foreign_keys", "legacy_alter_table", "ignore_check_constraints"};
/// Only a query runs these, because the order of their results differs between replicas.
constexpr const char* checking_pragmas[] = {"foreign_key_check", "integrity_check", "quick_check"};
/// These do nothing, because they tune a file that Synod manages.
constexpr const char* tuning_pragmas[] = {
  "analysis_limit",     "auto_vacuum",   "busy_timeout",       "cache_size",   "cache_spill",        "encoding",      "fullfsync",
  "incremental_vacuum", "journal_mode",  "journal_size_limit", "locking_mode", "mmap_size",          "optimize",      "page_size",
  "secure_delete",      "shrink_memory", "synchronous",        "temp_store",   "wal_autocheckpoint", "wal_checkpoint"};

constexpr const char* dump_advice = "; convert a .dump that has virtual tables with synod-sqlite to-backup";

bool is_among(const auto& names, std::string_view name) {
  return std::ranges::contains(names, name);
}

/// SQLite 3.40 reads past the end if the tokenizer `trigram` has an option without a value.
bool lacks_trigram_value(const std::string& tokenizer) {
  const tokens words{tokenizer};
  size_t first = 0;
  while (words[first].name() == "porter")
    ++first;
  return words[first].name() == "trigram" && (words.size() - first) % 2 == 0;
}

/// Returns false if IF NOT EXISTS makes the statement do nothing.
bool changes_schema(const connection& in, std::string_view sql) {
  auto steps = in.rows<std::vector<value>>("EXPLAIN " + std::string{sql});
  return std::ranges::any_of(steps, [](auto& one) { return one.at(1) == value{std::string{"ParseSchema"}}; });
}

} // namespace

void check_definition(const connection& in, std::string_view text) {
  const tokens sql{text};
  size_t end = 1; // of the name
  while (sql[end] && !sql[end].is_any({"(", "as", "on", "using"}))
    ++end;
  auto is_copy = sql[end].is("as") && (sql[1].is("table") || sql[2].is("table")); // SQLite then quotes the name itself.
  for (size_t i = 2; i < end && !is_copy; ++i)
    if (sql[i].is("if") && sql[i - 1].is_any({"exists", "."}) && changes_schema(in, text))
      throw_refusal("the name if must be quoted"); // SQLite would store CREATE TABLE if, which it cannot read.
  for (auto i = end; sql[1].is("virtual") && sql[i]; ++i)
    if (sql[i].is("=") && std::string_view{"tokenize"}.starts_with(sql[i - 1].name()) // FTS5 accepts a prefix.
        && lacks_trigram_value(sql[i + 1].name()) && changes_schema(in, text))
      throw sql_error{"error in tokenizer constructor", SQLITE_ERROR};
}

bool is_schema_table(std::string_view name) {
  return name == "sqlite_master" || name == "sqlite_schema" || name.starts_with("sqlite_temp_");
}

sql_error refusal_error(std::string_view why) {
  return sql_error{"the statement is refused: " + std::string{why}, SQLITE_AUTH};
}

void throw_refusal(const std::string& why) {
  throw refusal_error(why);
}

void check_text(std::string_view sql) {
  if (sql.find('\0') != sql.npos)
    throw_refusal("it contains a zero byte; pass such a value as a parameter");
  size_t selects = 0;
  while (auto next = take_token(sql)) {
    if (token{next.content().substr(0, reserved_prefix.size())}.is(reserved_prefix))
      throw_refusal("the name " + std::string{reserved_prefix} + " is reserved");
    if (token{next.content()}.is("rootpage"))
      throw_refusal(std::string{"the name rootpage is reserved, because that column of sqlite_schema differs between replicas"}
                    + dump_advice);
    selects = next.is(";") ? 0 : selects + next.is_any({"select", "values"});
    if (selects > max_chain_length)
      throw_refusal("it has more than 1000 SELECTs, which could overflow the stack");
  }
}

// The update hook does not see SQLite's own inserts into its table of counters, so that table needs a margin.
bool is_too_high(std::string_view table, int64_t rowid) {
  return rowid == INT64_MAX || (rowid > INT64_MAX / 2 && table == "sqlite_sequence");
}

rules::scope::scope(rules& applied, findings& found, token verb, bool may_write, phase of) : rules_{applied} {
  rules_.checked_.emplace(checked_statement{found, verb, may_write, of});
}

rules::rules(connection& checked) : searches{checked}, known_pragmas_{checked.rows<std::string>("PRAGMA pragma_list")} {
  auto* handle = checked.get();
  replace_functions(handle);
  auto authorizer = [](void* self, int action, const char* first, const char* second, const char* schema, const char* trigger) {
    auto text = [](const char* name) { return name ? std::string_view{name} : std::string_view{}; };
    try {
      return static_cast<rules*>(self)->authorize({action, text(first), text(second), text(schema), text(trigger)});
    } catch (const std::bad_alloc&) { // No result may depend on this, and SQLite cannot pass it on.
      std::terminate();
    }
  };
  sqlite3_set_authorizer(handle, authorizer, this);
  auto on_row = [](void* self, int, const char*, const char* table, sqlite3_int64 rowid) {
    if (auto& running = static_cast<rules*>(self)->checked_)
      running->found.uses_highest_rowid |= is_too_high(table, rowid);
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
  checked_->found.refusal = std::move(why);
  return SQLITE_DENY;
}

int rules::authorize(const request& asked) {
  if (!checked_ || (checked_->current == phase::running && asked.action != SQLITE_PRAGMA))
    return SQLITE_OK;
  auto& found = checked_->found;
  auto follows_update = std::exchange(checked_->has_updated_schema, false);
  switch (asked.action) {
    case SQLITE_RECURSIVE:
      found.is_recursive = true;
      return SQLITE_OK;
    case SQLITE_FUNCTION:
      return is_among(local_functions, asked.second) ? refuse(text_of_local_function(asked.second)) : SQLITE_OK;
    case SQLITE_READ:
      return authorize_read(asked, follows_update);
    case SQLITE_INSERT:
    case SQLITE_UPDATE:
    case SQLITE_DELETE:
      return authorize_write(asked);
    case SQLITE_CREATE_TABLE:
    case SQLITE_CREATE_TEMP_TABLE:
    case SQLITE_DROP_TABLE:
      if (asked.first != "sqlite_sequence")
        found.table = asked.first;
      return SQLITE_OK;
    case SQLITE_ALTER_TABLE:
      found.table = asked.first == "main" ? asked.second : "";
      return SQLITE_OK;
    case SQLITE_CREATE_VTABLE:
      return token{asked.second}.is_any({"fts5", "fts5vocab"}) ? SQLITE_OK
                                                               : refuse("only FTS5 gives equal virtual tables on all replicas");
    case SQLITE_PRAGMA:
      return authorize_pragma(asked);
    case SQLITE_SAVEPOINT:
      return refuse("each command is a transaction already; throw an exception to undo it");
    case SQLITE_ATTACH:
    case SQLITE_DETACH:
      return refuse("other database files would not be replicated");
    default: // `statements` handles transactions and ANALYZE, and checks each change of the schema afterwards.
      return SQLITE_OK;
  }
}

int rules::authorize_read(const request& asked, bool follows_update) {
  auto table = lower_case(asked.first);
  auto is_by_sqlite = follows_update || checked_->verb.is_any({"alter", "drop"});
  auto is_local =
    token{asked.schema}.is("temp") || table.starts_with("sqlite_temp_") || asked.second == "rootpage" || asked.second == "ROWID";
  if (is_schema_table(table) && is_local && !is_by_sqlite)
    return refuse("the rootpage and rowid of sqlite_schema, and the temporary schema, differ between replicas");
  checked_->found.read_tables.insert(std::move(table));
  return SQLITE_OK;
}

int rules::authorize_write(const request& asked) {
  auto table = lower_case(asked.first);
  if (is_schema_table(table)) { // Only SQLite can do this, also at a connection's first use of a virtual table.
    checked_->has_updated_schema = asked.action == SQLITE_UPDATE;
    return SQLITE_OK;
  }
  if (table.starts_with("sqlite_stat") && !checked_->verb.is_any({"drop", "alter"}))
    return refuse("only ANALYZE may write statistics");
  auto& found = checked_->found;
  if (asked.action == SQLITE_UPDATE)
    found.updates.push_back({table, lower_case(asked.second), asked.trigger.data() != nullptr});
  if (asked.trigger.data())
    found.triggers.insert(lower_case(asked.trigger));
  found.written_tables.insert(std::move(table));
  if (std::max(found.triggers.size(), found.written_tables.size()) > max_chain_length)
    return refuse("it reaches more than 1000 triggers or tables, which could overflow the stack");
  return SQLITE_OK;
}

/// SQLite applies most PRAGMAs while it compiles them. They also occur within other statements, as in `pragma_table_info('t')`.
int rules::authorize_pragma(const request& asked) {
  auto name = lower_case(asked.first);
  auto is_statement =
    checked_->verb.is("pragma") && checked_->current == phase::compiling && !std::exchange(checked_->has_pragma, true);
  auto is_by_fts5 = name == "data_version" && !asked.schema.empty() && !is_statement;
  if (is_by_fts5 || (is_among(replicated_pragmas, name) && !token{asked.schema}.is("temp")))
    return SQLITE_OK;
  if (is_among(checking_pragmas, name) && (!checked_->may_write || checked_->verb.is("alter")))
    return SQLITE_OK;
  if (is_among(script_pragmas, name) && !asked.second.data())
    return SQLITE_OK;
  if (is_statement && checked_->may_write) {
    if (is_among(script_pragmas, name))
      checked_->found.setting = {name, std::string{asked.second}};
    if (checked_->found.setting || is_among(checking_pragmas, name) || is_among(tuning_pragmas, name)
        || !is_among(known_pragmas_, name))
      return SQLITE_IGNORE; // Plain SQLite ignores unknown ones too.
  }
  return refuse("PRAGMA " + name + " would apply to one replica's connection or file");
}

} // namespace synod::sqlite
