// A state machine that runs any SQL, with the calls that a replica makes.
#pragma once

#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/machine/machine_attempt.hpp"
#include "synod/actors/role/machine/machine_handle.hpp"
#include "synod/actors/role/storage_format.hpp"
#include "synod/apps/simulation/checks/history.hpp"
#include "synod/apps/sqlite/database.hpp"
#include "temporary_directory.hpp"

#include <doctest/doctest.h>

namespace synod::sqlite_test {

/// The function of `database` that runs a single statement.
enum class call_style : uint8_t { execute, row, rows, row_of_wrong_type };

struct run_script {
  std::string sql;
  call_style style = call_style::execute;
};
/// Returns the result or the error of each statement, and continues after errors.
struct run_each {
  std::vector<std::string> statements;
  bool is_undone;
  call_style style = call_style::execute;
};
struct run_migrations {
  std::vector<std::string> scripts;
};
struct read_rows {
  std::string sql;
};
struct run_with_text {
  std::string sql, text;
};
struct run_for_long {
  std::string sql;
  std::chrono::seconds time;
};
struct note_position {};

/// Stops a write or a query after a number of checks.
struct stopping_attempt final : machine_attempt {
  explicit stopping_attempt(int checks) { renew(checks); }
  void renew(int checks) { machine_attempt::renew(), checks_left = checks; }
  std::chrono::steady_clock::time_point now() const override { return {}; }
  bool decides_to_stop(limit) override { return checks_left-- == 0; }

  int checks_left = 0;
};

struct any_sql : sqlite::database {
  using database::database;

  void apply(const run_script& x) {
    allow_recursion(1'000'000); // The default takes seconds.
    run_in_style(x.sql, x.style);
  }
  std::string apply(const run_each& x) {
    allow_recursion(20'000);
    std::string all;
    for (auto& sql : x.statements)
      try {
        all += (sql.starts_with("SELECT") ? query({sql}) : std::to_string(run_in_style(sql, x.style))) + ";";
        all += std::to_string(last_insert_rowid()) + ";";
      } catch (const sqlite::sql_error& error) {
        all += error.what();
      }
    return x.is_undone ? throw command_error{all} : all;
  }
  int64_t apply(const run_with_text& x) { return execute(x.sql, x.text); }
  int64_t apply(const run_for_long& x) { return allow_time(x.time), execute(x.sql); }
  int64_t apply(const run_migrations& x) { return migrate(x.scripts); }
  void apply(const note_position&, step& at) {
    at.emit(note_position{});
    execute("INSERT INTO log VALUES(? || random() || unixepoch())", to_string(at.position));
  }

  /// Returns a text such as "1 tea,2 NULL".
  std::string query(const read_rows& x) const {
    std::string all;
    for (auto& values : rows<std::vector<sqlite::value>>(x.sql))
      for (auto* separator = all.empty() ? "" : ","; auto& one : values)
        all += std::exchange(separator, " ") + *row<std::string>("SELECT CAST(coalesce(?, 'NULL') AS TEXT)", one);
    return all;
  }

private:
  int64_t run_in_style(const std::string& sql, call_style style) {
    using any_row = std::vector<sqlite::value>;
    if (style == call_style::execute || sql.find(';') != sql.npos)
      return execute(sql);
    if (style == call_style::rows)
      return std::ssize(rows<any_row>(sql));
    return style == call_style::row ? row<any_row>(sql).has_value() : row<sqlite::blob>(sql).has_value();
  }
};

/// A replica that has just opened its database must act like one that has run for days. So a *twin* repeats each command with a
/// new connection, and must have the same results. The twin ends when a test uses an attempt, which may stop only one of them.
class sql_machine final : private notification_sink {
public:
  explicit sql_machine(sqlite::database_options options = {}, bool has_twin = true)
    : described_{machine<any_sql>("sql", options)
                   .command<run_script>("script")
                   .command<run_each>("each")
                   .command<run_migrations>("migrate")
                   .command<run_with_text>("bind")
                   .command<read_rows>("rows")
                   .command<note_position>("note")
                   .command<run_for_long>("long")
                   .parallel_queries()
                   .version(2)} {
    const state_machine_definition definition = described_;
    machine_ = definition.make(option_values{definition.options}, 0);
    storage().open(directory.path());
    commit();
    if (has_twin)
      twin_ = std::make_unique<sql_machine>(options, false);
  }
  ~sql_machine() {
    CHECK(failure() == "");
    if (twin_ && failure().empty())
      CHECK((twin_->chunks() == chunks()));
  }

  /// These four functions return the reply as text.
  std::string apply(const auto& command) {
    at.now += 1000;
    ++at.slot;
    machine_->begin_batch(at);
    if (twin_)
      twin_->machine_->begin_batch(at);
    return apply_in_batch(command);
  }
  template <class Command>
  std::string apply_in_batch(Command command) {
    auto text = call(command, [this](arguments words, reply result) { machine_->apply(words, result, at); });
    if constexpr (std::is_same_v<Command, run_script>)
      command.style = static_cast<call_style>(at.slot % 3);
    if (reopen_twin())
      REQUIRE(twin_->apply_in_batch(command) == text);
    return text;
  }
  std::string write(const std::string& sql) { return apply(run_script{sql}); }
  std::string read(const std::string& sql, const state_machine* reader = nullptr) {
    auto text =
      call(read_rows{sql}, [&](arguments words, reply result) { (reader ? *reader : *machine_).query(words, result, at); });
    if (!reader && reopen_twin())
      REQUIRE(twin_->read(sql) == text);
    return text;
  }

  machine_storage& storage() { return *machine_.traits().storage; }
  std::string failure() { return storage().failure().value_or(storage_failure{}).text; }
  void commit() { storage().commit("mark"); }
  void restart() {
    commit();
    storage().close();
    storage().open(directory.path());
  }
  std::vector<std::string> chunks() const {
    std::vector<std::string> all;
    machine_->snapshot([&](auto chunk) { all.emplace_back(chunk); });
    return all;
  }
  /// Replaces the database by a copy from its export.
  void restore() {
    commit();
    std::vector<std::string> all;
    auto source = machine_->begin_snapshot();
    for (auto next = source->next(); auto* chunk = std::get_if<snapshot_source::chunk>(&next); next = source->next())
      all.emplace_back(*chunk);
    source.reset();
    storage().close();
    std::filesystem::remove(file());
    storage().open(directory.path());
    storage().file_format()->use_rules(at.rules);
    machine_->restore([&, next = size_t{0}]() mutable { return next < all.size() ? all[next++] : ""; }, at.version);
    commit();
  }
  std::filesystem::path file() const { return directory.path() / sqlite::database::file_name; }

  test::temporary_directory directory;
  machine_context at{.sink = this};
  uint32_t notifications = 0;

private:
  bool reopen_twin() {
    if (at.attempt)
      twin_.reset();
    if (!twin_)
      return false;
    twin_->restart();
    twin_->at = at;
    twin_->at.sink = twin_.get();
    return true;
  }
  std::string call(const auto& command, auto perform) try {
    auto words = described_.words_of(command);
    builder<schema::Reply> result;
    perform(std::vector<std::string_view>{words.begin(), words.end()}, reply{*result});
    return result->isBulk() ? std::string{view(result->getBulk())} : simulation::reply_text(result->asReader());
  } catch (const std::exception& why) {
    return std::string{"THROWN "} + why.what();
  }
  position emit(std::string_view) override { return {at.slot, 1, ++notifications}; }

  machine<any_sql> described_;
  machine_handle machine_;
  std::unique_ptr<sql_machine> twin_;
};

} // namespace synod::sqlite_test

#define CHECK_HAS(text, part) CHECK(doctest::String{(text).c_str()} == doctest::Contains{part})
