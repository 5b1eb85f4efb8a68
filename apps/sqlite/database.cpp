#include "synod/apps/sqlite/database.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/actors/role/hosting/own_process.hpp"
#include "synod/actors/role/machine/command_table.hpp"
#include "synod/actors/role/storage_format.hpp"
#include "synod/apps/sqlite/checkpoints.hpp"
#include "synod/apps/sqlite/dump.hpp"
#include "synod/apps/sqlite/file_system.hpp"
#include "synod/apps/sqlite/local_time.hpp"
#include "synod/apps/sqlite/mark_table.hpp"
#include "synod/apps/sqlite/next_file.hpp"
#include "synod/apps/sqlite/page_checksum.hpp"
#include "synod/apps/sqlite/statement_limit.hpp"
#include "synod/apps/sqlite/statements.hpp"
#include "synod/apps/sqlite/tables.hpp"
#include "synod/apps/sqlite/verification.hpp"
#include "synod/messages/status.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod::sqlite {

namespace fs = std::filesystem;

namespace {

/// Returns a function that records a failure. Later ones are only effects of the first.
file_system::fault_handler recorder_of(std::optional<storage_failure>& first) {
  return [&first](storage_failure found) {
    if (!first)
      first = std::move(found);
  };
}

/// Runs `use`, and records each error of SQLite as a failure of the storage.
template <class Use>
auto or_fail(std::optional<storage_failure>& failure, Use use) try {
  if (failure)
    throw std::runtime_error{failure->text};
  return use();
} catch (const native_error& error) {
  recorder_of(failure)(error.as_failure());
  throw;
}

/// The meaning of a statement's error.
enum class error_case {
  limit_reached, ///< see `statement_limit`
  search_table_in_use,
  wrong_search_index,
  no_rowids,
  failed_statement, ///< SQLite has undone exactly the statement, so the user's code may continue
  failed_write,     ///< SQLite may have left half of the statement, or has undone more than the statement
  failed_storage,   ///< other replicas may have another result
};

enum class write_outcome {
  succeeded,
  failed,           ///< its savepoint undoes it
  lost_transaction, ///< on all replicas; the earlier uncommitted writes must be performed again
  stopped,          ///< by its limit, on this replica; likewise
};

} // namespace

/// One transaction is always open, from a commit to the next. Each write is a savepoint within it. A reader has only one
/// transaction, which pins the last commit.
class database::open_database {
public:
  /// `waited` is set for a reader.
  open_database(const fs::path& directory, const database_options& options, std::optional<storage_failure>& failure,
                bool varies_order, std::optional<std::chrono::milliseconds> waited = std::nullopt)
    : directory_{fs::absolute(directory)}, options_{options}, failure_{failure}, varies_order_{varies_order}, waited_{waited} {
    local_time::install();
    sqlite3_limit(connection_.get(), SQLITE_LIMIT_LENGTH, max_value_bytes);
    file_system_.on_read = [this] {
      if (limit_)
        limit_->on_read();
    };
    statements_.before_statement = [this] { // A short statement never calls the progress handler.
      if (limit_ && limit_->is_reached())
        throw native_error{"interrupted", SQLITE_INTERRUPT};
    };
    if (is_reader()) { // BEGIN alone pins nothing.
      connection_.execute(
        fmt::format("PRAGMA cache_size = -{}; BEGIN; SELECT 1 FROM main.sqlite_schema LIMIT 1", options.cache_bytes >> 10));
      return;
    }
    if (connection_.number("PRAGMA page_count") == 0) // This writes, and an existing file may belong to another cluster.
      connection_.execute("PRAGMA auto_vacuum = INCREMENTAL");
    connection_.execute(fmt::format("PRAGMA cache_size = -{}; PRAGMA temp.auto_vacuum = FULL;"
                                    "PRAGMA secure_delete = FAST; PRAGMA synchronous = FULL;"
                                    "PRAGMA journal_size_limit = {}",
                                    options.cache_bytes >> 10, 64u << 20));
    if (connection_.rows<std::string>("PRAGMA main.journal_mode = WAL").at(0) != "wal")
      throw native_error{"the file system does not support a WAL", SQLITE_CANTOPEN};
    begin();
    next_file::remove_leftover(file()); // This also syncs the name of the WAL, where SQLite would ignore an error.
  }

  /// Empties the WAL, but only after a commit of this connection. Until then, the file may belong to another cluster.
  ~open_database() {
    if (!has_committed_ || failure_)
      return;
    try {
      connection_.execute("ROLLBACK");
      checkpoints_->truncate(stored_mark(connection_));
    } catch (const std::exception&) { // The next start reads the WAL, as after a crash.
    }
  }

  /// Returns the mark of the last commit, or throws if commits are lost.
  std::string checked_mark() {
    auto mark = stored_mark(connection_);
    checkpoints_->check(mark);
    return mark;
  }

  void commit(std::string_view mark) {
    store_mark(connection_, mark);
    // DROP TABLE frees the old place of a moved root without writing it, so it would have no checksum. Such a root is new only
    // if the database was nearly empty, so this moves only pages of the present transaction.
    if (std::exchange(file_system_.has_read_unwritten_page, false))
      connection_.execute("PRAGMA incremental_vacuum");
    auto has_shrunk = return_free_pages();
    connection_.execute("COMMIT");
    has_committed_ = true;
    has_uncommitted_writes_ = false;
    if (has_shrunk || wants_commit_ || checkpoints_->is_wal_large()) // Only a checkpoint makes the file smaller.
      wants_commit_ = checkpoints_->truncate(mark) == checkpoints::outcome::hindered || has_shrunk;
    else
      checkpoints_->run_if_due(mark);
    if (!checkpoints_->is_wal_large() || exports_.use_count() > 1)
      wal_large_since_.reset();
    else if (!wal_large_since_)
      wal_large_since_ = std::chrono::steady_clock::now();
    begin();
  }

  /// Returns false if a reader or a full disk prevents that. Requires that all writes are committed.
  bool empty_wal() {
    check_invariant(!has_uncommitted_writes_, "S1", "emptying the WAL would undo writes");
    connection_.execute("ROLLBACK");
    auto outcome = checkpoints_->truncate(stored_mark(connection_));
    begin();
    return outcome == checkpoints::outcome::finished;
  }

  bool has_checksums() const { return file_system_.has_checksums(); }
  /// Returns whether the database has no tables, and nothing depends on its file.
  bool is_unused() const { return !has_uncommitted_writes_ && exports_.use_count() == 1 && !has_user_schema(connection_); }
  bool wants_commit() const { return wants_commit_; }
  /// No query of this replica lasts that long.
  bool is_wal_pinned() const {
    return wal_large_since_ && std::chrono::steady_clock::now() - *wal_large_since_ > 2 * options_.max_query_time;
  }
  /// Returns an object that an export must keep, because it pins the WAL too.
  std::shared_ptr<const void> export_token() const { return exports_; }

  void enclose(step& at, bool is_write, const std::function<void()>& command) {
    struct context_scope {
      open_database& self;
      ~context_scope() { self.rules_.random_source = nullptr, self.is_writing_ = false, self.limit_.reset(); }
    } scope{*this};
    const local_time zone{options_, {at.rules, at.version}, has_used_host_zone_};
    has_used_host_zone_ &= at.rules < 2;
    or_fail(failure_, [&] { statements_.use_version(at.version, at.rules); });
    rules_.random_source = &at;
    file_system_.now_ms = at.now.time_since_epoch().count();
    sqlite3_set_last_insert_rowid(connection_.get(), 0);
    statements_.use_memory(at.memory_bytes);
    if (is_write)
      return write(command, at.attempt);
    or_fail(failure_, [this] { read_schema_.run(); }); // After an interrupt, SQLite would keep a part of the statistics.
    limit_ = std::make_unique<query_limit>(connection_, file_system_, options_.max_query_time,
                                           waited_.value_or(time_since_first_read(at.attempt)), at.attempt, at.memory_bytes);
    command();
  }

  int64_t run(std::string_view sql, row_view values, const statements::row_handler& on_row) try {
    file_system_.has_failed_write = false;
    return statements_.run(sql, values, is_writing_, on_row);
  } catch (const native_error& error) {
    report(error);
  }

  void allow_recursion(uint64_t steps) { statements_.allow_recursion(steps); }
  void allow_time(std::optional<std::chrono::milliseconds> time = std::nullopt) {
    if (limit_)
      limit_->allow_time(time);
  }
  /// Throws the error of a failed migration. The user's code must not keep half of that.
  [[noreturn]] void fail_migration(int64_t number, const sql_error& error) {
    const sql_error named{fmt::format("migration {}: {}", number, error.what()), error.code()};
    if (is_writing_)
      statements_.fail_command(std::make_exception_ptr(named));
    throw named;
  }

  const connection& main() const { return connection_; }
  fs::path file() const { return directory_ / file_name; }
  bool varies_order() const { return varies_order_; }
  bool is_reader() const { return waited_.has_value(); }
  bool has_used_host_zone() const { return has_used_host_zone_; }

private:
  void begin() {
    connection_.execute("BEGIN IMMEDIATE");
    file_system_.committed_pages = connection_.number("PRAGMA page_count");
  }

  /// The queries of one transaction share their limit, because all writes of the cluster wait for them.
  std::chrono::milliseconds time_since_first_read(const machine_attempt* attempt) {
    if (!attempt || attempt->number() == 0)
      return {};
    auto now = std::chrono::steady_clock::now();
    if (std::exchange(reading_attempt_, attempt->number()) != attempt->number())
      first_read_ = now;
    return std::chrono::floor<std::chrono::milliseconds>(now - first_read_);
  }

  /// Cuts up to 32 MiB off the file, and returns whether it has done so. The pages that move pass through the WAL.
  bool return_free_pages() {
    constexpr uintmax_t min_pages = 256, max_pages = 8192;
    if (connection_.number("PRAGMA freelist_count") < int64_t{min_pages} || connection_.number("PRAGMA auto_vacuum") == 0)
      return false;
    std::error_code ignored;
    auto pages = std::min(max_pages, fs::space(directory_, ignored).available / page_bytes / 4);
    if (pages >= min_pages)
      connection_.execute(fmt::format("PRAGMA incremental_vacuum({})", pages));
    return pages >= min_pages;
  }

  /// The first case that applies counts.
  error_case classify(const native_error& error) const {
    auto has_transaction = connection_.is_in_transaction();
    if (attempt_ && attempt_->is_stopped() && !error.is_damage()) // SQLite may report an interrupt as another error.
      return error_case::limit_reached;
    if (has_transaction && (error.code == SQLITE_ABORT || error.primary_code() == SQLITE_LOCKED))
      return error_case::search_table_in_use;
    if (has_transaction && error.code == SQLITE_CORRUPT_VTAB)
      return error_case::wrong_search_index;
    if (!is_writing_ && (!has_transaction || error.is_damage()))
      return error_case::failed_storage;
    if (!is_writing_)
      return limit_ && error.code == SQLITE_INTERRUPT ? error_case::limit_reached : error_case::failed_statement;
    if (error.code == SQLITE_FULL && !file_system_.has_failed_write)
      return error_case::no_rowids;
    if (error.code == SQLITE_TOOBIG || (error.code == SQLITE_INTERRUPT && statements_.has_recursion_budget()))
      return error_case::failed_write;
    if (!error.is_deterministic())
      return error_case::failed_storage;
    return has_transaction ? error_case::failed_statement : error_case::failed_write;
  }

  /// Throws the user's exception for an error of a statement, or else the `native_error`, which stops this replica.
  [[noreturn]] void report(const native_error& error) {
    switch (classify(error)) {
      case error_case::limit_reached:
        throw sql_error{limit_->reason(), SQLITE_INTERRUPT};
      case error_case::search_table_in_use:
        report_search_error("the statement changes a table that FTS5 is still reading", error);
      case error_case::wrong_search_index:
        report_search_error("an index of FTS5 does not match its content; check the triggers, and use FTS5's command 'rebuild'",
                            error);
      case error_case::no_rowids:
        fail_write(sql_error{"a table with AUTOINCREMENT has no rowids left", error.code});
      case error_case::failed_write:
        fail_write(sql_error{error.what(), error.code});
      case error_case::failed_statement:
        throw sql_error{error.what(), error.code};
      case error_case::failed_storage:
        break;
    }
    throw error;
  }

  /// A wrong 'delete' causes this on all replicas, and a broken disk on one. Replicas compare their counts of such exceptions.
  [[noreturn]] void report_search_error(const char* text, const native_error& error) {
    if (is_writing_)
      statements_.fail_command(std::make_exception_ptr(std::runtime_error{text}));
    throw sql_error{text, error.code};
  }

  [[noreturn]] void fail_write(const sql_error& error) {
    has_lost_transaction_ = !connection_.is_in_transaction();
    statements_.fail_command(std::make_exception_ptr(error));
  }

  /// `attempt` is null under rules 1, and in a redo.
  void write(const std::function<void()>& command, machine_attempt* attempt) {
    connection_.check_transaction(); // The savepoint would start a transaction of its own.
    or_fail(failure_, [this] { savepoint_.run(); });
    is_writing_ = has_uncommitted_writes_ = true;
    auto thrown = run_write(command, attempt);
    or_fail(failure_, [&] { end_write(outcome_of_write(attempt, thrown), thrown); });
    if (thrown)
      std::rethrow_exception(thrown);
  }

  /// Returns the exception of the command, or null.
  std::exception_ptr run_write(const std::function<void()>& command, machine_attempt* attempt) {
    if (attempt) {
      if (!usage_ || usage_->attempt != attempt->number())
        usage_.emplace(*attempt, directory_, options_.max_write_time);
      limit_ = std::make_unique<write_limit>(connection_, *attempt, *usage_);
    }
    attempt_ = attempt;
    std::exception_ptr thrown;
    try {
      command();
      if (!attempt || !attempt->is_stopped())
        or_fail(failure_, [this] { complete_write(); });
    } catch (...) {
      thrown = statements_.late_error() ? statements_.late_error() : std::current_exception();
    }
    limit_.reset();
    attempt_ = nullptr;
    return thrown;
  }

  write_outcome outcome_of_write(const machine_attempt* attempt, const std::exception_ptr& thrown) const {
    if (attempt && attempt->is_stopped())
      return write_outcome::stopped;
    // FTS5 can keep the terms of an undone table, and write them later. Only the end of the transaction discards them.
    if (has_lost_transaction_ || (thrown && statements_.may_have_changed_search_tables()))
      return write_outcome::lost_transaction;
    return thrown ? write_outcome::failed : write_outcome::succeeded;
  }

  void complete_write() try { statements_.complete_write(); } catch (const native_error& error) {
    report(error);
  }

  void restart_transaction(bool frees_space) {
    if (connection_.is_in_transaction())
      connection_.execute("ROLLBACK");
    if (frees_space) // See the destructor.
      wants_commit_ |= !has_committed_ || checkpoints_->truncate(stored_mark(connection_)) == checkpoints::outcome::hindered;
    begin();
    statements_.end_write();
    statements_.reload_schema();
  }

  /// The cause is only for the log of this replica.
  [[noreturn]] void undo_stopped_write() {
    constexpr size_t max_sql_bytes = 300;
    auto sql = statements_.latest_sql();
    restart_transaction(true);
    auto text = "its last statement was: " + excerpt(sql, max_sql_bytes);
    std::ranges::replace_if(text, [](unsigned char letter) { return letter < ' '; }, ' ');
    transaction_lost lost{std::make_exception_ptr(std::runtime_error{text})};
    lost.explain = [this, text,
                    own_sql = std::string{sql}] { // The interrupt has also undone the uncommitted changes of the schema.
      return std::make_exception_ptr(std::runtime_error{text + missing_index_hints(own_sql)});
    };
    throw lost;
  }

  std::string missing_index_hints(const std::string& sql) const try {
    std::string hints;
    for (auto& key : keys_without_index(options_.foreign_keys ? foreign_keys_of(connection_) : keys_by_parent{}, tokens{sql}))
      hints += "; the foreign key " + key + " has no index, so each change of a parent reads that whole table";
    return hints;
  } catch (const native_error&) { // The next write reports a lasting error.
    return "";
  }

  void end_write(write_outcome outcome, const std::exception_ptr& thrown) {
    has_lost_transaction_ = false;
    if (outcome == write_outcome::stopped)
      undo_stopped_write();
    if (outcome == write_outcome::lost_transaction) {
      restart_transaction(false);
      throw transaction_lost{thrown};
    }
    if (outcome == write_outcome::failed)
      undo_.run();
    release_.run();
    statements_.end_write();
  }

  fs::path directory_;
  const database_options& options_;
  std::optional<storage_failure>& failure_;
  bool varies_order_;
  std::optional<std::chrono::milliseconds> waited_;
  std::unique_ptr<statement_limit> limit_; // during a query, and during a write that has `attempt_`
  std::optional<write_limit::usage> usage_;
  machine_attempt* attempt_ = nullptr;
  uint64_t reading_attempt_ = 0; // the latest transaction with a query
  std::chrono::steady_clock::time_point first_read_;
  file_system file_system_{directory_, recorder_of(failure_), !is_reader()};
  connection connection_{file(), is_reader() ? SQLITE_OPEN_READONLY : SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE,
                         file_system_.name()};
  std::optional<checkpoints> checkpoints_ = is_reader() ? std::nullopt : std::make_optional<checkpoints>(connection_, file());
  rules rules_{connection_};
  statements statements_{connection_, rules_, options_, varies_order_};
  statement read_schema_ = connection_.prepare("SELECT 1 FROM main.sqlite_schema LIMIT 0");
  statement savepoint_ = connection_.prepare("SAVEPOINT command");
  statement undo_ = connection_.prepare("ROLLBACK TO command");
  statement release_ = connection_.prepare("RELEASE command");
  bool is_writing_ = false;
  bool has_lost_transaction_ = false; // in the present write, and on all replicas
  bool has_committed_ = false;
  bool has_uncommitted_writes_ = false;
  bool wants_commit_ = false;
  bool has_used_host_zone_ = false;
  std::optional<std::chrono::steady_clock::time_point> wal_large_since_; // at each commit since then
  std::shared_ptr<const void> exports_ = std::make_shared<int>();
};

/// Replaces the file, for a restore or to give its pages checksums.
class database::checksum_format final : public storage_format {
public:
  explicit checksum_format(database& of) : of_{of} {}

  void use_rules(uint16_t version) override { allows_checksums_ = version >= first_rules_with_checksums; }

  bool is_outdated() const override {
    return lacks_checksums() && or_fail(of_.failure_, [this] { return has_user_schema(of_.opened_->main()); });
  }

  std::string raise_risk() const override {
    constexpr const char* count = "SELECT count(*) FROM main.sqlite_schema WHERE type = 'table' AND rootpage = 0";
    auto has_search = !allows_checksums_ && or_fail(of_.failure_, [&] { return of_.checked_open().main().number(count) > 0; });
    return has_search ? "the database has a virtual table, and rules 3 refuse some searches of FTS5" : "";
  }

  // VACUUM could reserve the bytes too, but it may renumber rows.
  void convert(const progress& on_progress) override {
    or_fail(of_.failure_, [&] {
      auto total_bytes = static_cast<uint64_t>(of_.checked_open().main().number("PRAGMA page_count")) * page_bytes;
      auto read = [&, source = std::shared_ptr<snapshot_source>{}, bytes = uint64_t{0}]() mutable {
        if (!source) // An earlier reader would keep the WAL from being emptied.
          source = of_.begin_snapshot();
        auto next = source->next();
        auto* chunk = std::get_if<snapshot_source::chunk>(&next);
        if (bytes += chunk ? chunk->size() : 0; on_progress)
          on_progress(std::min(bytes, total_bytes), total_bytes);
        return chunk ? std::string{*chunk} : std::string{};
      };
      try {
        replace_file(std::move(read));
      } catch (const native_error& why) {
        if (!of_.failure_ && of_.opened_->main().is_in_transaction()) // Only the new file has failed.
          throw error{why.as_failure().text};
        throw;
      }
    });
  }

  bool verify(const fs::path& directory, const progress& on_progress) const override {
    return verify_pages(directory / file_name, on_progress);
  }

  /// A new file is created before the rules are known. Until its first write, it can be converted without a noticeable pause.
  void prepare_write(uint16_t rules) try {
    use_rules(rules);
    if (lacks_checksums() && or_fail(of_.failure_, [this] { return of_.opened_->is_unused(); }))
      convert({});
  } catch (const error&) {
    if (of_.failure_) // Otherwise the replica converts the file later.
      throw;
  }

  /// Keeps the mark. Destroys `read` before it closes the old file.
  void replace_file(std::function<std::string()> read) {
    auto& old = of_.checked_open();
    if (!old.empty_wal())
      throw error{"the WAL cannot be emptied, because another program reads the database, or the disk is full"};
    auto directory = old.file().parent_path();
    auto varies_order = old.varies_order();
    next_file next{old.file()};
    next.fill(std::exchange(read, nullptr), stored_mark(old.main()), allows_checksums_, of_.options_);
    if (of_.failure_) // SQLite has ignored a fault of the old file.
      throw error{of_.failure_->text};
    of_.opened_.reset();
    try {
      next.replace_database();
      of_.opened_ = std::make_unique<open_database>(directory, of_.options_, of_.failure_, varies_order);
    } catch (const std::exception& why) {
      recorder_of(of_.failure_)({why.what()});
      throw;
    }
  }

private:
  bool lacks_checksums() const { return allows_checksums_ && !of_.checked_open().has_checksums(); }

  database& of_;
  bool allows_checksums_ = false;
};

database::database(database_options options)
  : options_{std::move(options)}, checksum_format_{std::make_unique<checksum_format>(*this)} {
  // SQLite's statistics make each allocation of all threads take one lock, but a host needs them for its limit on the heap.
  if (is_own_process) {
    [[maybe_unused]] static const auto code = sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0); // No effect once SQLite is in use.
  }
}

database::~database() = default;

database::open_database& database::checked_open() const {
  if (!opened_)
    throw std::logic_error{"the database is not open; use SQL only in apply and query, and not in a constructor"};
  return *opened_;
}

int64_t database::run_statement(std::string_view sql, row_view values, const std::function<bool(row_view)>& on_row) const {
  return or_fail(failure_, [&] { return checked_open().run(sql, values, on_row); });
}

int64_t database::migrate(int64_t number, std::string_view script) {
  auto present = *row<int64_t>("PRAGMA user_version");
  if (number < 1 || number > std::min<int64_t>(present + 1, INT32_MAX))
    throw sql_error{fmt::format("expected migration {}, found {}", present + 1, number)};
  if (number <= present)
    return present;
  checked_open().allow_time();
  try {
    execute(script);
  } catch (const sql_error& error) {
    checked_open().fail_migration(number, error);
  }
  execute(fmt::format("PRAGMA user_version = {}", number));
  return number;
}

int64_t database::migrate(const std::vector<std::string>& scripts) {
  for (int64_t number = 0; auto& script : scripts)
    migrate(++number, script);
  return *row<int64_t>("PRAGMA user_version");
}

void database::allow_time(std::chrono::milliseconds time) {
  checked_open().allow_time(time);
}

void database::allow_recursion(uint64_t steps) {
  checked_open().allow_time();
  checked_open().allow_recursion(steps);
}

int64_t database::last_insert_rowid() const {
  return sqlite3_last_insert_rowid(checked_open().main().get());
}

void database::describe(status_entries& to) const {
  to.text("sqlite version", sqlite3_libversion(), "The version of SQLite")
    .problem(
      "local-time-zone", opened_ && opened_->has_used_host_zone(),
      "a statement has used the time zone of this host, so replicas may differ; after synod-ctl raise-version, 'localtime' "
      "means UTC, unless the program adds utc_offset with a new version")
    .problem("wal-pinned", opened_ && opened_->is_wal_pinned(),
             "a read transaction of another program keeps the WAL of this node's database from being emptied, so it grows with "
             "each write; end that transaction");
}

std::string database::open(const fs::path& directory) {
  return or_fail(failure_, [&] {
    checkpoints::evict_unproven(fs::absolute(directory) / file_name);
    opened_ = std::make_unique<open_database>(directory, options_, failure_, simulator_hooks::varies_order);
    return opened_->checked_mark();
  });
}

void database::open_reader(const fs::path& directory, std::chrono::milliseconds waited) try {
  opened_ = std::make_unique<open_database>(directory, options_, failure_, simulator_hooks::varies_order, waited);
} catch (const native_error&) {
  if (!failure_) // The replica asks for a failure only after the query.
    throw;
}

void database::commit(std::string_view mark) {
  or_fail(failure_, [&] { checked_open().commit(mark); });
}

bool database::wants_commit() const {
  return checked_open().wants_commit();
}

std::optional<storage_failure> database::failure() const {
  if (opened_ && opened_->is_reader()) // It has no changes to lose.
    return failure_ && (failure_->is_damage || failure_->is_unreadable) ? failure_ : std::nullopt;
  if (!failure_ && opened_ && !opened_->main().is_in_transaction())
    failure_ = {"SQLite has undone the open transaction"};
  return failure_;
}

storage_engine database::engine() const {
  return {"SQLite", static_cast<uint32_t>(sqlite3_libversion_number())};
}

storage_format* database::synod_file_format() {
  return checksum_format_.get();
}

std::vector<registered_function> database::registered_functions() const {
  std::vector<registered_function> all;
  all.reserve(options_.functions.size());
  for (auto& one : options_.functions)
    all.push_back({fmt::format("SQL function {} with {} arguments", lower_case(one.name), one.parameters), {one.version}});
  for (auto& one : options_.collations)
    all.push_back({"collation " + lower_case(one.name), one.first});
  all.push_back({"foreign_keys", {}, options_.foreign_keys ? "true" : "false"});
  if (options_.utc_offset)
    all.push_back({"utc_offset", options_.utc_offset_since, local_time::describe(options_)});
  return all;
}

void database::enclose(step& at, bool is_write, const std::function<void()>& command) {
  if (is_write)
    checksum_format_->prepare_write(at.rules);
  checked_open().enclose(at, is_write, command);
}

void database::snapshot(const std::function<void(std::string_view)>& write) const {
  or_fail(failure_, [&] {
    dump_reader dump{checked_open().main()};
    for (auto chunk = dump.next(); !chunk.empty(); chunk = dump.next())
      write(chunk);
  });
}

std::unique_ptr<snapshot_source> database::begin_snapshot() {
  return or_fail(failure_, [this] {
    return export_file(checked_open().file(), [this, token = checked_open().export_token()](storage_failure found) {
      recorder_of(failure_)(std::move(found));
    });
  });
}

void database::restore(const std::function<std::string()>& read) {
  or_fail(failure_, [&] { checksum_format_->replace_file(read); });
}

} // namespace synod::sqlite
