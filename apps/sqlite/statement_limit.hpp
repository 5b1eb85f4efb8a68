// Bounds the time and the disk space of queries and writes, and the memory of queries.
#pragma once

#include "synod/actors/role/machine/machine_attempt.hpp"
#include "synod/apps/sqlite/connection.hpp"
#include "synod/apps/sqlite/file_system.hpp"
#include "synod/apps/sqlite/growth_watch.hpp"
#include "synod/apps/sqlite/space_watch.hpp"

namespace synod::sqlite {

/// Interrupts the statements of a connection while it lives, once `is_reached`. A connection has one limit at a time.
class statement_limit {
public:
  using milliseconds = std::chrono::milliseconds;

  /// `in` must outlive this object.
  explicit statement_limit(const connection& in);
  virtual ~statement_limit() { sqlite3_progress_handler(handle_, 0, nullptr, nullptr); }
  statement_limit(const statement_limit&) = delete;
  statement_limit& operator=(const statement_limit&) = delete;

  virtual bool is_reached() = 0;
  /// Call it when SQLite reads a page.
  virtual void on_read() {}
  /// Raises the limit of a write. Without an argument, raises it as far as `replica.command-time-limit` allows.
  virtual void allow_time(std::optional<milliseconds>) {}
  /// Returns the error for an interrupted statement.
  virtual std::string reason() const { return "the write is being undone"; }

protected:
  sqlite3* const handle_;
};

/// Only a read can be interrupted without losing the open transaction. A sort that fills
/// the disk would lose that transaction too, and the client would then stop one node after another. So such a query is
/// interrupted when it has used a third of the free space. The same holds for memory, where `memory_budget` has the limit.
class query_limit final : public statement_limit {
public:
  /// `in`, its `files` and `attempt` must outlive this object. `attempt` may be null. `waited` counts towards `max_time`.
  /// `memory_bytes` is the memory of the replica, or 0 if it is unknown.
  query_limit(const connection& in, const file_system& files, milliseconds max_time, milliseconds waited = {},
              machine_attempt* attempt = nullptr, uint64_t memory_bytes = 0);

  bool is_reached() override;
  /// `count(*)` never calls the progress handler.
  void on_read() override;
  std::string reason() const override;

private:
  using clock = std::chrono::steady_clock;

  /// Other files may also have taken the space.
  bool has_written() const { return files_.writes() > earlier_writes_; }

  const file_system& files_;
  uint64_t earlier_writes_ = files_.writes();
  milliseconds max_time_;
  milliseconds left_time_;
  machine_attempt* attempt_;
  clock::time_point started_ = clock::now();
  space_watch space_;
  growth_watch growth_;
};

/// Reports exceeded limits to the replica, and interrupts statements when the replica asks for it. No count of SQLite's steps or
/// pages is equal on all replicas, so each one measures for itself, and they agree on the outcome afterwards.
class write_limit final : public statement_limit {
public:
  /// The figures of an operation, which the commands of a transaction share.
  struct usage {
    /// `directory` must outlive this object.
    usage(const machine_attempt& of, const std::filesystem::path& directory, milliseconds limit)
      : attempt{of.number()}, max_time{limit}, checked{of.now()}, space{directory, checked} {}

    uint64_t attempt;
    milliseconds max_time;
    std::chrono::nanoseconds time{0};
    std::optional<std::chrono::nanoseconds> first_cpu_time; // of the thread; read only for a write that is not short
    space_watch::time_point checked;
    space_watch space;
  };

  /// The arguments must outlive this object.
  write_limit(const connection& in, machine_attempt& attempt, usage& used)
    : statement_limit{in}, attempt_{attempt}, used_{used} {}

  void allow_time(std::optional<milliseconds> time) override;
  /// Returns true if the write must be undone. That lasts, because SQLite or the user's code may swallow an interrupt.
  bool is_reached() override;

private:
  void count_time(space_watch::time_point now);

  machine_attempt& attempt_;
  usage& used_;
};

} // namespace synod::sqlite
