#include "synod/apps/sqlite/conversion.hpp"

#include "synod/apps/library/embedding/backup_files.hpp"
#include "synod/apps/library/embedding/storage_files.hpp"
#include "synod/apps/sqlite/database.hpp"
#include "synod/apps/sqlite/dump.hpp"
#include "synod/apps/sqlite/dump_text.hpp"
#include "synod/apps/sqlite/statements.hpp"
#include "synod/apps/sqlite/statistics.hpp"
#include "synod/apps/sqlite/tables.hpp"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <fstream>

namespace synod::sqlite {

namespace fs = std::filesystem;

namespace {

/// A state machine without commands, whose state is any database file.
class any_database final : public state_machine, private machine_storage {
public:
  explicit any_database(fs::path file = {}, database_options options = {})
    : file_{std::move(file)}, options_{std::move(options)} {}

  machine_traits traits() override { return {.versions = version_range{1, UINT16_MAX}, .storage = this}; }
  void apply(arguments, reply, context&) override {}
  void query(arguments, reply, const context&) const override {}
  void snapshot(const chunk_writer& write) const override { opened_.value().snapshot(write); }
  std::unique_ptr<snapshot_source> begin_snapshot() override { return export_file(file_); }

  void restore(const chunk_reader& read, uint16_t) override {
    load_dump(file_, options_, [&, is_first = true]() mutable {
      auto chunk = read();
      return std::exchange(is_first, false) && !starts_dump(chunk) ? read() : chunk;
    });
  }

private:
  std::string open(const fs::path& directory) override {
    file_ = directory / database::file_name;
    return opened_.emplace().open(directory);
  }
  void commit(std::string_view mark) override { opened_.value().commit(mark); }
  void close() override { opened_.reset(); }
  std::optional<storage_failure> failure() const override { return opened_ ? opened_->failure() : std::nullopt; }
  storage_format* file_format() override { return (opened_ ? *opened_ : opened_.emplace()).synod_file_format(); }

  fs::path file_;
  database_options options_;
  std::optional<database> opened_;
};

/// The directory in which a target is built.
class workspace {
public:
  explicit workspace(const fs::path& target) : target_{fs::absolute(target)} {
    for (auto* suffix : {"", "-wal", "-journal"}) // SQLite would apply an old journal to the new file.
      if (fs::exists(target.string() + suffix))
        throw error{target.string() + suffix + ": exists, and is never replaced; choose another name"};
    if (std::error_code why; !fs::create_directory(path_, why))
      throw error{path_.string() + ": " + (why ? why.message() : "exists; remove it, unless another conversion is running")};
    fs::permissions(path_, fs::perms::owner_all);
  }
  ~workspace() {
    std::error_code ignored;
    fs::remove_all(path_, ignored);
  }
  workspace(const workspace&) = delete;
  workspace& operator=(const workspace&) = delete;

  fs::path operator/(const char* name) const { return path_ / name; }
  void publish(const char* name) {
    fs::permissions(path_ / name, fs::perms::owner_read | fs::perms::owner_write);
    rename_durably(path_ / name, target_);
  }

private:
  fs::path target_;
  fs::path path_ = target_.string() + ".new";
};

bool is_database_file(const fs::path& source) {
  constexpr std::string_view magic{"SQLite format 3\0", 16};
  std::ifstream file{source};
  if (!fs::is_regular_file(source) || !file)
    throw error{source.string() + ": expected a readable file"};
  std::string start(magic.size(), ' ');
  file.read(start.data(), std::ssize(start));
  return start == magic;
}

/// A `.dump` fills sqlite_sequence even if no table with AUTOINCREMENT is left. Only such a table can create it.
void create_sequences_for(std::string_view sql, const connection& to) {
  if (table_filled_by(sql) == "sqlite_sequence"
      && to.number("SELECT count(*) FROM sqlite_schema WHERE name = 'sqlite_sequence'") == 0)
    to.execute(fmt::format("CREATE TABLE {0}(id INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE {0}",
                           std::string{reserved_prefix} + "_counter"));
}

/// SQLite 3.40 reads past the end if the tokenizer `trigram` has an option without a value. A dump can hide such a definition
/// from any check of its text, so this replaces the tokenizer by one that counts its options first.
void guard_trigram(const connection& in) {
  static thread_local fts5_tokenizer original;
  auto* api = fts5_api_of(in);
  void* context = nullptr;
  if (!api || api->xFindTokenizer(api, "trigram", &context, &original) != SQLITE_OK)
    return;
  auto guarded = original;
  guarded.xCreate = [](void* own, const char** words, int count, Fts5Tokenizer** made) {
    return count % 2 == 0 ? original.xCreate(own, words, count, made) : SQLITE_ERROR;
  };
  api->xCreateTokenizer(api, "trigram", context, &guarded, nullptr);
}

/// Lets a text define tables of the refused modules, so that the later checks can name all its problems. The code of those
/// modules never runs.
void add_empty_modules(const connection& in) {
  static const auto empty = [] {
    sqlite3_module made{};
    made.xConnect = [](sqlite3* handle, void*, int, const char* const*, sqlite3_vtab** table, char**) {
      auto code = sqlite3_declare_vtab(handle, "CREATE TABLE x(a)");
      *table = code == SQLITE_OK ? new sqlite3_vtab{} : nullptr;
      return code;
    };
    // With the same function for both, each module would be a table too.
    made.xCreate = [](sqlite3* handle, void* own, int count, const char* const* words, sqlite3_vtab** table, char** error) {
      return static_cast<const sqlite3_module*>(own)->xConnect(handle, own, count, words, table, error);
    };
    made.xBestIndex = [](sqlite3_vtab*, sqlite3_index_info*) { return SQLITE_ERROR; };
    made.xDisconnect = made.xDestroy = [](sqlite3_vtab* table) { return delete table, SQLITE_OK; };
    return made;
  }();
  for (auto* name : {"rtree", "rtree_i32", "geopoly"})
    sqlite3_create_module(in.get(), name, &empty, const_cast<sqlite3_module*>(&empty));
}

/// Runs a `.dump` without the defensive mode, because it writes virtual tables into the schema directly. The result is therefore
/// trusted no more than a database file from outside.
void run_sql_file(const fs::path& source, const fs::path& target, const database_options& options, const progress& on_progress) {
  const connection to{target, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE};
  add_functions(to, options);
  guard_trigram(to);
  add_empty_modules(to);
  search_guard searches{to};
  searches.start_statement(search_guard::checks::crashes);
  to.configure(SQLITE_DBCONFIG_DEFENSIVE, false);
  sqlite3_limit(to.get(), SQLITE_LIMIT_ATTACHED, 0);
  to.execute("PRAGMA synchronous = OFF");
  std::ifstream file{source};
  std::string sql;
  uint64_t number = 0, bytes = 0, all_bytes = fs::file_size(source);
  auto fail = [&](const std::string& why) { throw error{fmt::format("{}: line {}: {}", source.string(), number, why)}; };
  std::function<int()> must_stop = [&] { // An endless statement must not outlast the caller's request to stop.
    try {
      if (on_progress)
        on_progress(bytes, all_bytes);
      return 0;
    } catch (...) {
      return 1;
    }
  };
  auto run = [&, keeps_unistr = has_function(options, "unistr")](std::string_view text) {
    auto plain = with_plain_values(text, keeps_unistr);
    std::string_view rest = plain;
    if (table_filled_by(rest) == "sqlite_stat4") // Only some builds have that table, and no backup does.
      skip_statement(rest);
    to.execute(std::string{rest});
  };
  constexpr int instructions_per_check = 1'000'000;
  sqlite3_progress_handler(
    to.get(), instructions_per_check, [](void* check) { return (*static_cast<std::function<int()>*>(check))(); }, &must_stop);
  try {
    for (std::string line; std::getline(file, line);) {
      ++number;
      if (bytes += line.size(); on_progress)
        on_progress(bytes, all_bytes);
      if (line.find('\0') != line.npos)
        fail("has a zero byte; expected a database file that is not encrypted, or SQL text");
      if (sql.empty() && line.starts_with("ROLLBACK"))
        fail("the dump ends with ROLLBACK, because its database had errors");
      sql += line + '\n';
      if (line.find(';') != line.npos && sqlite3_complete(sql.c_str())) {
        create_sequences_for(sql, to);
        run(std::exchange(sql, {}));
      }
    }
    run(sql);
  } catch (const native_error& why) {
    fail(why.what());
  }
  if (file.bad() || to.is_in_transaction())
    fail("the dump is incomplete; expected COMMIT");
}

/// SQLite compiles the body of a trigger only with a statement that fires it. Throws if the body calls a refused function.
void check_triggers_of(const std::string& table, const connection& trial, statements& commands) {
  auto columns = writable_columns(trial, table);
  std::vector<std::string> assignments;
  assignments.reserve(columns.size());
  for (auto& name : columns)
    assignments.push_back(name + " = NULL");
  for (auto& sql : {fmt::format("INSERT INTO {}({}) SELECT NULL WHERE 0", quote(table), columns.at(0)),
                    fmt::format("UPDATE {} SET {} WHERE 0", quote(table), fmt::join(assignments, ", ")),
                    fmt::format("DELETE FROM {} WHERE 0", quote(table))})
    try {
      commands.run(sql, {}, true, nullptr);
    } catch (const std::runtime_error& why) { // Plain SQLite has the other errors too, as for a view without such a trigger.
      if (std::string_view{why.what()}.contains("is refused: the function"))
        throw;
    }
}

/// Creates each entry under the rules for commands, and returns their refusals.
std::vector<std::string> refused_entries(const connection& source, const database_options& options) {
  connection trial{":memory:", SQLITE_OPEN_READWRITE};
  rules checks{trial};
  statements commands{trial, checks, options};
  commands.use_version(UINT16_MAX);
  auto entries = dumped_entries(source);
  std::stable_partition(entries.begin(), entries.end(),
                        std::mem_fn(&schema_entry::is_virtual)); // They create their shadow tables.
  std::stable_partition(entries.begin(), entries.end(), [](auto& entry) { return entry.type != "trigger"; });
  std::vector<std::string> all;
  for (auto& entry : entries) {
    if (entry.name == "sqlite_sequence" || entry.name == statistics_table
        || !trial.rows<int>("SELECT 1 FROM sqlite_schema WHERE type = ? AND name = ?", entry.type, entry.name).empty())
      continue;
    trial.execute("BEGIN");
    try {
      commands.run(entry.sql, {}, true, nullptr);
      if (entry.type == "trigger")
        check_triggers_of(entry.table, trial, commands);
      trial.execute("COMMIT");
    } catch (const std::runtime_error& why) {
      all.push_back(fmt::format("the {} {}: {}", entry.type, entry.name, why.what()));
      trial.execute("ROLLBACK");
    }
    commands.end_write();
  }
  return all;
}

std::vector<std::string> refused_rows(const fs::path& file, const database_options& options) {
  const connection in{file, SQLITE_OPEN_READONLY};
  add_functions(in, options);
  auto all = options.foreign_keys ? find_orphans(in) : std::vector<std::string>{};
  for (auto& text : all)
    text += "; PRAGMA foreign_key_check lists such rows; delete them, or use a state machine without foreign keys";
  for (auto& entry : dumped_entries(in))
    if (entry.type == "table" && !entry.is_virtual() && is_too_high(entry.name, highest_rowid(in, entry.name)))
      all.push_back("the table " + entry.name + " has the highest rowid, so SQLite would pick the next ones at random");
  return all;
}

void throw_if_any(const fs::path& source, const std::vector<std::string>& refusals) {
  if (!refusals.empty())
    throw error{fmt::format("{}: cannot be replicated:\n  {}", source.string(), fmt::join(refusals, "\n  "))};
}

/// Adds the file's name to any other exception than Synod's plain `error`.
[[noreturn]] void rethrow_for(const fs::path& source, const std::exception& why) {
  throw error{typeid(why) == typeid(error) ? why.what() : source.string() + ": " + why.what()};
}

} // namespace

// The backup comes from a loaded copy, which proves that a node can load it too.
void to_backup(const fs::path& source, const std::string& machine, const fs::path& backup, const database_options& options,
               const progress& on_progress) try {
  if (machine.empty())
    throw error{"the name of the state machine is empty"};
  workspace work{backup};
  auto is_file = is_database_file(source);
  auto original = is_file ? fs::absolute(source) : work / "original";
  if (!is_file)
    run_sql_file(source, original, options, on_progress);
  const connection from{original, SQLITE_OPEN_READONLY};
  ignore_missing_collations(from);
  sqlite3_limit(from.get(), SQLITE_LIMIT_LENGTH, max_value_bytes);
  from.execute("PRAGMA cell_size_check = ON; BEGIN");
  if (fs::file_size(original) % static_cast<uint64_t>(from.number("PRAGMA page_size")) != 0) // SQLite would add zeros.
    throw error{source.string() + ": ends within a page, so the file is incomplete"};
  if (dumped_entries(from).empty())
    throw error{source.string() + ": has no tables"};
  throw_if_any(source, refused_entries(from, options));

  uint64_t copied = 0;
  auto report = [&, expected = 2 * fs::file_size(original)](uint64_t further, uint64_t = 0) {
    if (on_progress)
      on_progress(copied + further, std::max<uint64_t>(copied + further, expected));
  };
  dump_reader dump{from};
  load_dump(work / "copy", options, [&] {
    std::string chunk{dump.next()};
    copied += chunk.size();
    report(0);
    return chunk;
  });
  throw_if_any(source, refused_rows(work / "copy", options));

  write_backup(work / "backup", std::make_unique<any_database>(work / "copy", options), machine, source.filename(), report);
  work.publish("backup");
} catch (const std::exception& why) {
  rethrow_for(source, why);
}

void to_database(const fs::path& backup, const fs::path& target, const database_options& options,
                 const progress& on_progress) try {
  if (is_database_file(backup))
    throw error{backup.string() + ": is an SQLite file; expected a backup"};
  workspace work{target};
  read_backup(backup, std::make_unique<any_database>(work / "database", options), on_progress);
  work.publish("database");
} catch (const std::exception& why) {
  rethrow_for(backup, why);
}

std::unique_ptr<state_machine> make_reader(const fs::path& directory) {
  std::error_code ignored;
  return fs::exists(directory / database::file_name, ignored) ? std::make_unique<any_database>() : nullptr;
}

} // namespace synod::sqlite
