#include "synod/apps/sqlite/search_guard.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/apps/sqlite/rules.hpp"

#include <algorithm>
#include <cstring>
#include <map>
#include <mutex>

namespace synod::sqlite {

using sql_function = void (*)(sqlite3_context*, int, sqlite3_value**);

/// The callbacks of FTS5, which are the same for all connections.
struct fts5_callbacks {
  const sqlite3_module* module = nullptr;
  const Fts5ExtensionApi* extension = nullptr;
  sql_function auxiliary = nullptr; // calls bm25, highlight or snippet, depending on its user data
};

namespace {

constexpr const char* hidden_column_refusal =
  "the value of FTS5's hidden column is a local counter; use that column only with MATCH, or as the first argument of a "
  "function such as bm25";

/// SQLite has no call that returns a module. But the context of an auxiliary function is FTS5's cursor, which leads to it.
const fts5_callbacks& original_fts5() {
  static const auto all = [] {
    const connection trial{":memory:", SQLITE_OPEN_READWRITE};
    auto probe = [](const Fts5ExtensionApi* extension, Fts5Context* context, sqlite3_context*, int, sqlite3_value**) {
      auto& found = *static_cast<fts5_callbacks*>(extension->xUserData(context));
      auto* table = reinterpret_cast<sqlite3_vtab_cursor*>(context)->pVtab;
      found = {table->pModule, extension};
      void* data = nullptr;
      found.module->xFindFunction(table, 1, "bm25", &found.auxiliary, &data);
    };
    fts5_callbacks found;
    auto* api = fts5_api_of(trial);
    api->xCreateFunction(api, "probe", &found, probe, nullptr);
    trial.execute("CREATE VIRTUAL TABLE f USING fts5(a); INSERT INTO f VALUES('a'); SELECT probe(f) FROM f('a')");
    check_invariant(found.auxiliary != nullptr && found.module->iVersion >= 3, "FTS5", "this SQLite has an unknown FTS5");
    return found;
  }();
  return all;
}

/// Returns a statement that uses FTS5. Replacing a module frees its data, with the tokenizers, unless a statement still uses it.
statement statement_with_fts5(const connection& in) {
  auto table = "temp." + std::string{reserved_prefix} + "_search";
  in.execute("PRAGMA temp_store = MEMORY; CREATE VIRTUAL TABLE " + table + " USING fts5(a)");
  auto compiled = in.prepare("SELECT 1 FROM " + table);
  in.execute("DROP TABLE " + table);         // SQLite 3.40 would otherwise free the tokenizers before it disconnects the table.
  in.execute("PRAGMA temp_store = DEFAULT"); // This discards the temporary database.
  return compiled;
}

/// Converts the value like FTS5 does. The result of `fts5_locale` is a blob, and must remain one.
std::string_view search_text(sqlite3_value* value) {
  auto* bytes = sqlite3_value_type(value) == SQLITE_BLOB ? sqlite3_value_blob(value) : sqlite3_value_text(value);
  return {static_cast<const char*>(bytes), bytes ? static_cast<size_t>(sqlite3_value_bytes(value)) : 0};
}

struct search_size {
  size_t terms = 0, negations = 0;
};

/// A quoted phrase is one term.
search_size size_of_search(std::string_view text) {
  auto is_in_word = [](unsigned char letter) {
    return letter >= 0x80 || letter == '_' || letter == 0x1a || (letter >= '0' && letter <= '9')
           || ((letter | 0x20) >= 'a' && (letter | 0x20) <= 'z');
  };
  search_size size;
  while (!text.empty()) {
    auto word =
      text[0] == '"' ? take_token(text).text : std::string_view{text.begin(), std::ranges::find_if_not(text, is_in_word)};
    if (!word.starts_with('"'))
      text.remove_prefix(std::max<size_t>(1, word.size()));
    size.negations += word == "NOT";
    size.terms += !word.empty() && word != "NOT" && word != "AND" && word != "OR";
  }
  return size;
}

/// `fts5vocab` finds its table with a statement of its own, which reads the hidden column.
bool is_vocabulary_opening(sqlite3* handle) {
  for (auto* other = sqlite3_next_stmt(handle, nullptr); other; other = sqlite3_next_stmt(handle, other))
    if (auto* text = sqlite3_sql(other); text && sqlite3_stmt_busy(other) && sqlite3_data_count(other) == 0)
      if (const std::string_view sql = text; sql.starts_with("SELECT t.'") && sql.ends_with("' MATCH '*id'"))
        return true;
  return false;
}

} // namespace

fts5_api* fts5_api_of(const connection& in) {
  if (!sqlite3_compileoption_used("ENABLE_FTS5"))
    return nullptr;
  fts5_api* api = nullptr;
  auto ask = in.prepare("SELECT fts5(?)");
  sqlite3_bind_pointer(ask.get(), 1, static_cast<void*>(&api), "fts5_api_ptr", nullptr);
  sqlite3_step(ask.get());
  return api;
}

/// The wrapped module of one connection. It passes each call on to FTS5, and uses FTS5's own tables and cursors.
class search_guard::wrapper {
public:
  wrapper(const connection& in, fts5_api* api) : handle_{in.get()}, api_{api}, keeps_fts5_{statement_with_fts5(in)} {
    // The library may be older or newer than its header. Version 4 of a module has one more callback than version 3.
    auto version = std::min(fts5_.module->iVersion, 4);
    std::memcpy(static_cast<void*>(&callbacks_), fts5_.module,
                offsetof(sqlite3_module, xShadowName) + static_cast<size_t>(version - 2) * sizeof(void*));
    callbacks_.owner = this;
    auto& own = callbacks_.declared;
    own.iVersion = version;
    own.xCreate = connect<&sqlite3_module::xCreate>;
    own.xConnect = connect<&sqlite3_module::xConnect>;
    own.xDestroy = disconnect<&sqlite3_module::xDestroy>;
    own.xDisconnect = disconnect<&sqlite3_module::xDisconnect>;
    own.xClose = move_cursor<&sqlite3_module::xClose>;
    own.xNext = move_cursor<&sqlite3_module::xNext>;
    own.xFilter = filter;
    own.xColumn = read_column;
    own.xUpdate = update;
    own.xFindFunction = find_function;
    const std::lock_guard lock{registry().mutex};
    registry().modules[handle_] = this;
  }

  /// Passes the ownership to the connection, even if it fails.
  void install() {
    auto destroy = [](void* self) { delete static_cast<wrapper*>(self); };
    if (auto code = sqlite3_create_module_v2(handle_, "fts5", &callbacks_.declared, this, destroy))
      throw native_error{sqlite3_errstr(code), code};
  }

  /// Call it before the connection closes. An unfinalized statement would keep it open.
  void release() {
    is_released_ = true;
    release_fts5_if_unused();
    const std::lock_guard lock{registry().mutex};
    registry().modules.erase(handle_);
  }

  void start_statement(checks wanted) { running_ = {wanted}; }

  std::string_view refusal() const {
    return running_.refusal ? running_.refusal : running_.unused_reads > 0 ? hidden_column_refusal : "";
  }

private:
  struct callback_table {
    sqlite3_module declared;
    void* undeclared; // for a library that is newer than its header
    wrapper* owner;
  };

  /// An auxiliary function needs FTS5's user data, so it can find its module only by the connection.
  struct module_registry {
    std::mutex mutex;
    std::map<sqlite3*, wrapper*> modules;
  };

  struct running_statement {
    checks applied = checks::none;
    const char* refusal = nullptr;
    uint64_t unused_reads = 0;                  // of the hidden column; each call of an auxiliary function uses one
    sqlite3_vtab_cursor* read_cursor = nullptr; // of the latest such read, until any cursor moves
    bool is_vocabulary_opening = false;
  };

  static module_registry& registry() {
    static auto& all = *new module_registry; // A connection may outlive the static objects.
    return all;
  }

  static wrapper& of(const sqlite3_vtab* table) { return *reinterpret_cast<const callback_table*>(table->pModule)->owner; }

  static wrapper& of(sqlite3_context* call) {
    const std::lock_guard lock{registry().mutex};
    return *registry().modules.at(sqlite3_context_db_handle(call));
  }

  /// The data of FTS5's module starts with its `fts5_api`. The hidden column follows the arguments that are no options.
  template <auto Callback>
  static int connect(sqlite3* handle, void* data, int count, const char* const* words, sqlite3_vtab** table,
                     char** error) noexcept {
    auto& self = *static_cast<wrapper*>(data);
    auto code = (self.fts5_.module->*Callback)(handle, self.api_, count, words, table, error);
    auto is_column = [](const char* argument) { return !tokens{argument}[1].is("="); };
    if (code == SQLITE_OK)
      self.hidden_columns_[*table] = std::count_if(words + 3, words + count, is_column);
    return code;
  }

  template <auto Callback>
  static int disconnect(sqlite3_vtab* table) noexcept {
    auto& self = of(table);
    auto found = self.hidden_columns_.find(table);
    auto code = (self.fts5_.module->*Callback)(table);
    if (code == SQLITE_OK)
      self.hidden_columns_.erase(found);
    self.release_fts5_if_unused();
    return code;
  }

  void release_fts5_if_unused() {
    if (is_released_ && hidden_columns_.empty())
      keeps_fts5_ = statement{nullptr};
  }

  template <auto Callback>
  static int move_cursor(sqlite3_vtab_cursor* cursor) noexcept {
    auto& self = of(cursor->pVtab);
    self.running_.read_cursor = nullptr;
    return (self.fts5_.module->*Callback)(cursor);
  }

  /// `plan` has a letter for each value, which a column's number may follow: M for a search text, L and G for LIKE and GLOB.
  static int filter(sqlite3_vtab_cursor* cursor, int flags, const char* plan, int count, sqlite3_value** values) noexcept {
    auto& self = of(cursor->pVtab);
    self.running_.read_cursor = nullptr;
    auto* kind = plan;
    for (int i = 0; i < count && self.running_.applied != checks::none; ++i, kind += 1 + std::strspn(kind + 1, "0123456789")) {
      if (*kind != 'M' && *kind != 'L' && *kind != 'G')
        continue;
      auto text = search_text(values[i]);
      if (auto* why = self.refusal_of_search(text, *kind != 'M')) {
        sqlite3_free(cursor->pVtab->zErrMsg);
        cursor->pVtab->zErrMsg = self.refuse(why);
        return SQLITE_AUTH;
      }
      self.running_.is_vocabulary_opening = text == "*id" && is_vocabulary_opening(self.handle_);
    }
    return self.fts5_.module->xFilter(cursor, flags, plan, count, values);
  }

  /// Returns null if the search is harmless.
  const char* refusal_of_search(std::string_view text, bool is_pattern) const {
    constexpr size_t min_pattern_term_bytes = 4; // a trigram and a wildcard
    if (text.size() <= max_negations)
      return nullptr;
    auto size = is_pattern ? search_size{text.size() / min_pattern_term_bytes} : size_of_search(text);
    if (size.negations > max_negations)
      return "a search text of FTS5 has NOT more than 10000 times, which could overflow the stack";
    if (size.terms > max_terms && running_.applied == checks::all)
      return "a search text of FTS5 has more than 30000 terms, which could take minutes";
    return nullptr;
  }

  /// Returns the text of the error, which the caller must free with `sqlite3_free`.
  char* refuse(const char* why) {
    running_.refusal = why;
    return sqlite3_mprintf("%s", refusal_error(why).what());
  }

  static int read_column(sqlite3_vtab_cursor* cursor, sqlite3_context* result, int column) noexcept {
    auto& self = of(cursor->pVtab);
    if (self.running_.applied == checks::all && column == self.hidden_columns_.at(cursor->pVtab)) {
      if (sqlite3_vtab_nochange(result)) // An UPDATE reads all columns that it keeps.
        return SQLITE_OK;
      self.running_.unused_reads += !std::exchange(self.running_.is_vocabulary_opening, false);
      self.running_.read_cursor = cursor;
    }
    return self.fts5_.module->xColumn(cursor, result, column);
  }

  /// With SQLite 3.40, UPDATE FROM reads the hidden column like any other, and passes it back to FTS5, which ignores it.
  static int update(sqlite3_vtab* table, int count, sqlite3_value** values, sqlite3_int64* rowid) noexcept {
    auto& self = of(table);
    if (self.running_.unused_reads > 0 && count > 1 && sqlite3_value_type(values[0]) != SQLITE_NULL
        && sqlite3_value_type(values[count - 2]) == SQLITE_INTEGER)
      --self.running_.unused_reads;
    return self.fts5_.module->xUpdate(table, count, values, rowid);
  }

  static int find_function(sqlite3_vtab* table, int count, const char* name, sql_function* found, void** data) noexcept {
    auto& fts5 = of(table).fts5_;
    auto code = fts5.module->xFindFunction(table, count, name, found, data);
    if (code != 0 && *found == fts5.auxiliary)
      *found = token{name}.is("snippet") ? call_auxiliary<true> : call_auxiliary<false>;
    return code;
  }

  template <bool IsSnippet>
  static void call_auxiliary(sqlite3_context* call, int count, sqlite3_value** values) noexcept {
    auto& self = of(call);
    auto* why = self.running_.applied == checks::all ? self.refusal_of_call(IsSnippet) : nullptr;
    if (!why)
      return self.fts5_.auxiliary(call, count, values);
    auto* text = self.refuse(why);
    sqlite3_result_error(call, text ? text : why, -1);
    sqlite3_result_error_code(call, SQLITE_AUTH);
    sqlite3_free(text);
  }

  /// Returns null if the call is harmless.
  const char* refusal_of_call(bool is_snippet) {
    if (running_.unused_reads == 0) // FTS5 would take the value of another column for the number of a cursor.
      return "the first argument of a function such as bm25 must be the column that has the name of its FTS5 table";
    --running_.unused_reads;
    int matches = 0;
    if (auto* cursor = running_.read_cursor; cursor && is_snippet)
      fts5_.extension->xInstCount(reinterpret_cast<Fts5Context*>(cursor), &matches); // `snippet` reports any error.
    return std::cmp_greater(matches, max_snippet_matches)
             ? "a row has more than 30000 matches, for which snippet() could take minutes; highlight() has no such limit"
             : nullptr;
  }

  const fts5_callbacks& fts5_ = original_fts5();
  callback_table callbacks_{};
  sqlite3* handle_;
  fts5_api* api_;
  statement keeps_fts5_;
  std::map<const sqlite3_vtab*, ptrdiff_t> hidden_columns_; // has all connected tables
  bool is_released_ = false;
  running_statement running_;
};

search_guard::search_guard(const connection& in) {
  if (auto* api = fts5_api_of(in))
    (module_ = new wrapper{in, api})->install();
}

search_guard::~search_guard() {
  if (module_)
    module_->release();
}

void search_guard::start_statement(checks wanted) {
  if (module_)
    module_->start_statement(wanted);
}

std::string_view search_guard::refusal() const {
  return module_ ? module_->refusal() : "";
}

} // namespace synod::sqlite
