#include "synod/actors/sqlite/database.hpp"

#include "synod/actors/role/simulator_hooks.hpp"
#include "synod/actors/sqlite/dump.hpp"
#include "synod/actors/sqlite/file_system.hpp"
#include "synod/actors/sqlite/query_limit.hpp"
#include "synod/actors/sqlite/statements.hpp"
#include "synod/actors/sqlite/tables.hpp"
#include "synod/messages/status.hpp"

#include <spdlog/fmt/fmt.h>
#include <xxhash.h>

namespace synod::sqlite {

namespace fs = std::filesystem;

namespace {

constexpr const char* file_name = "database.sqlite";
constexpr int max_value_bytes = 64 << 20;
constexpr size_t mark_part_bytes = 1u << 20;

/// Runs `use`, and records each error of SQLite as a failure of the storage.
template <class Use>
auto or_fail(std::optional<storage_failure>& failure, Use use) try {
  if (failure)
    throw std::runtime_error{failure->text};
  return use();
} catch (const native_error& error) {
  failure = {std::string{"SQLite: "} + error.what(), error.is_damage()};
  throw;
}

/// Reads one commit through a connection of its own, while commands continue. The WAL cannot be reused meanwhile, so it grows.
class export_source final : public snapshot_source {
public:
  export_source(const fs::path& file, std::optional<storage_failure>& failure)
    : failure_{failure}, connection_{file, SQLITE_OPEN_READONLY} {
    XXH3_64bits_reset(hash_.get());
    connection_.execute("BEGIN");
    dump_.emplace(connection_);
  }

  output next() override {
    auto bytes = or_fail(failure_, [this] { return dump_->next(); });
    XXH3_64bits_update(hash_.get(), bytes.data(), bytes.size());
    return bytes.empty() ? output{end{}} : output{bytes};
  }
  uint64_t digest() const override { return XXH3_64bits_digest(hash_.get()); }

private:
  std::optional<storage_failure>& failure_;
  connection connection_;
  std::optional<dump_reader> dump_;
  std::unique_ptr<XXH3_state_t, decltype(&XXH3_freeState)> hash_{XXH3_createState(), XXH3_freeState};
};

} // namespace

/// One transaction is always open, from a commit to the next. Each write is a savepoint within it.
class database::opened {
public:
  opened(const fs::path& folder, const database_options& options, std::optional<storage_failure>& failure)
    : folder_{fs::absolute(folder)}, options_{options}, failure_{failure} {
    sqlite3_limit(connection_.get(), SQLITE_LIMIT_LENGTH, max_value_bytes);
    connection_.execute(fmt::format("PRAGMA cache_size = -{}; PRAGMA reverse_unordered_selects = {}; PRAGMA foreign_keys = ON;"
                                    "PRAGMA secure_delete = FAST; PRAGMA synchronous = FULL; PRAGMA wal_autocheckpoint = 4096;"
                                    "PRAGMA journal_size_limit = {}",
                                    options.cache_bytes >> 10, int{simulator_hooks::varies_order}, 64u << 20));
    begin_with_wal();
  }

  std::string read_mark() const {
    std::string mark;
    if (!connection_.rows<int64_t>("SELECT 1 FROM main.sqlite_schema WHERE name = ?", mark_table_).empty())
      for (auto& part : connection_.rows<blob>("SELECT part FROM " + mark_table_ + " ORDER BY rowid"))
        mark.append(part.begin(), part.end());
    return mark;
  }

  /// Always changes pages, so that SQLite also syncs a commit of an earlier process.
  void commit(std::string_view mark) {
    create_mark_table();
    connection_.execute("DELETE FROM " + mark_table_);
    auto insert = connection_.prepare("INSERT INTO " + mark_table_ + " VALUES(?)");
    for (; !mark.empty(); mark.remove_prefix(std::min(mark.size(), mark_part_bytes))) {
      const value_view part = std::span{reinterpret_cast<const uint8_t*>(mark.data()), std::min(mark.size(), mark_part_bytes)};
      insert.run({&part, 1});
    }
    connection_.execute("COMMIT; BEGIN IMMEDIATE");
  }

  void enclose(step& at, bool is_write, const std::function<void()>& command) {
    struct context_scope {
      opened& self;
      ~context_scope() { self.rules_.random_source = nullptr, self.is_writing_ = false, self.limit_.reset(); }
    } scope{*this};
    rules_.random_source = &at;
    file_system_.now_ms = at.now.time_since_epoch().count();
    sqlite3_set_last_insert_rowid(connection_.get(), 0);
    if (is_write)
      return write(command);
    limit_.emplace(connection_, folder_, options_.max_query_time);
    command();
  }

  int64_t run(std::string_view sql, row_view values, const statements::row_handler& on_row) try {
    file_system_.has_failed_write = false;
    return statements_.run(sql, values, is_writing_, on_row);
  } catch (const native_error& error) {
    if (!connection_.is_in_transaction() || error.is_damage())
      throw;
    if (error.primary_code() == SQLITE_FULL && !file_system_.has_failed_write)
      throw sql_error{"a table with AUTOINCREMENT has no rowids left", error.code};
    if (is_writing_ && !is_deterministic(error))
      throw;
    throw sql_error{limit_ && error.primary_code() == SQLITE_INTERRUPT ? limit_->reason() : error.what(), error.code};
  }

  /// Needs no journal, because Synod discards the folder after a crash. A WAL would hold the whole database a second time.
  void restore(const std::function<std::string()>& read) {
    connection_.execute("COMMIT");
    set_loading(true);
    connection_.execute("PRAGMA journal_mode = OFF; BEGIN");
    create_mark_table();
    load_dump(connection_, rules_, read);
    connection_.execute("COMMIT");
    set_loading(false);
    begin_with_wal();
  }

  const connection& main() const { return connection_; }
  fs::path file() const { return folder_ / file_name; }

private:
  void begin_with_wal() {
    if (connection_.rows<std::string>("PRAGMA journal_mode = WAL").at(0) != "wal")
      throw native_error{"the file system does not support a WAL", SQLITE_CANTOPEN};
    connection_.execute("BEGIN IMMEDIATE");
    protect_counters(connection_);
  }

  void create_mark_table() { connection_.execute("CREATE TABLE IF NOT EXISTS " + mark_table_ + "(part BLOB)"); }

  /// The rows of a snapshot already have the effects of triggers. A column that was added later may make a row exceed the limit.
  void set_loading(bool is_loading) {
    connection_.configure(SQLITE_DBCONFIG_DEFENSIVE, !is_loading);
    connection_.configure(SQLITE_DBCONFIG_ENABLE_TRIGGER, !is_loading);
    connection_.configure(SQLITE_DBCONFIG_ENABLE_FKEY, !is_loading);
    connection_.execute(fmt::format("PRAGMA ignore_check_constraints = {}", int{is_loading}));
    sqlite3_limit(connection_.get(), SQLITE_LIMIT_LENGTH, is_loading ? INT_MAX : max_value_bytes);
  }

  void write(const std::function<void()>& command) {
    or_fail(failure_, [this] { savepoint_.run(); });
    is_writing_ = true;
    std::exception_ptr thrown;
    try {
      command();
    } catch (...) {
      thrown = std::current_exception();
    }
    if (auto late = statements_.take_late_error())
      thrown = std::make_exception_ptr(*late);
    if (!thrown && has_deferred_violations()) // The commit would fail on every replica.
      thrown = std::make_exception_ptr(sql_error{"FOREIGN KEY constraint failed", SQLITE_CONSTRAINT_FOREIGNKEY});
    or_fail(failure_, [&] {
      if (thrown)
        undo_.run();
      release_.run();
    });
    if (thrown)
      std::rethrow_exception(thrown);
  }

  bool has_deferred_violations() const {
    int count = 0, highest = 0;
    sqlite3_db_status(connection_.get(), SQLITE_DBSTATUS_DEFERRED_FKS, &count, &highest, 0);
    return count != 0;
  }

  const std::string mark_table_ = std::string{reserved_prefix} + "_mark";
  fs::path folder_;
  database_options options_;
  std::optional<storage_failure>& failure_;
  file_system file_system_{folder_};
  connection connection_{file(), SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, file_system_.name()};
  rules rules_{connection_};
  statements statements_{connection_, rules_};
  statement savepoint_ = connection_.prepare("SAVEPOINT command");
  statement undo_ = connection_.prepare("ROLLBACK TO command");
  statement release_ = connection_.prepare("RELEASE command");
  std::optional<query_limit> limit_;
  bool is_writing_ = false;
};

database::database(database_options options) : options_{options} {}
database::~database() = default;

database::opened& database::in_use() const {
  if (!opened_)
    throw std::logic_error{"the database is not open; use SQL only in apply and query, and not in a constructor"};
  return *opened_;
}

int64_t database::run(std::string_view sql, row_view values, const std::function<bool(row_view)>& on_row) const {
  return or_fail(failure_, [&] { return in_use().run(sql, values, on_row); });
}

int64_t database::last_insert_rowid() const {
  return sqlite3_last_insert_rowid(in_use().main().get());
}

void database::describe(status_entries& to) const {
  to.text("sqlite version", sqlite3_libversion(), "The version of SQLite, which should be the same on all replicas");
}

std::string database::open(const fs::path& folder) {
  return or_fail(failure_, [&] {
    opened_ = std::make_unique<opened>(folder, options_, failure_);
    return opened_->read_mark();
  });
}

void database::commit(std::string_view mark) {
  or_fail(failure_, [&] { in_use().commit(mark); });
}

std::optional<storage_failure> database::failure() const {
  if (!failure_ && opened_ && !opened_->main().is_in_transaction())
    failure_ = {"SQLite has undone the open transaction"};
  return failure_;
}

storage_engine database::engine() const {
  return {"SQLite", static_cast<uint32_t>(sqlite3_libversion_number())};
}

void database::enclose(step& at, bool is_write, const std::function<void()>& command) {
  in_use().enclose(at, is_write, command);
}

void database::snapshot(const std::function<void(std::string_view)>& write) const {
  or_fail(failure_, [&] {
    dump_reader dump{in_use().main()};
    for (auto chunk = dump.next(); !chunk.empty(); chunk = dump.next())
      write(chunk);
  });
}

std::unique_ptr<snapshot_source> database::begin_snapshot() {
  return or_fail(failure_, [this] { return std::make_unique<export_source>(in_use().file(), failure_); });
}

void database::restore(const std::function<std::string()>& read) {
  or_fail(failure_, [&] { in_use().restore(read); });
}

} // namespace synod::sqlite
