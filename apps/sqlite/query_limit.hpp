// Bounds the time and the temporary files of a query.
#pragma once

#include "synod/actors/role/machine/machine_attempt.hpp"
#include "synod/apps/sqlite/connection.hpp"
#include "synod/apps/sqlite/file_system.hpp"
#include "synod/apps/sqlite/space_watch.hpp"

namespace synod::sqlite {

/// Interrupts statements while it lives. Only a read can be interrupted without losing the open transaction. A sort that fills
/// the disk would lose that transaction too, and the client would then stop one node after another. So such a query is
/// interrupted when it has used a third of the free space.
class query_limit {
public:
  using milliseconds = std::chrono::milliseconds;

  /// `in`, its `files` and `attempt` must outlive this object. `attempt` may be null. `waited` counts towards `max_time`.
  query_limit(const connection& in, const file_system& files, milliseconds max_time, milliseconds waited = {},
              machine_attempt* attempt = nullptr);
  ~query_limit() { sqlite3_progress_handler(handle_, 0, nullptr, nullptr); }
  query_limit(const query_limit&) = delete;
  query_limit& operator=(const query_limit&) = delete;

  bool is_reached();
  /// Call it when SQLite reads a page. `count(*)` never calls the progress handler.
  void on_read();
  /// Returns the error for an interrupted statement.
  std::string reason() const;

private:
  using clock = std::chrono::steady_clock;

  /// Other files may also have taken the space.
  bool has_written() const { return files_.writes() > earlier_writes_; }

  sqlite3* handle_;
  const file_system& files_;
  uint64_t earlier_writes_ = files_.writes();
  milliseconds max_time_;
  milliseconds left_time_;
  machine_attempt* attempt_;
  clock::time_point started_ = clock::now();
  space_watch space_;
};

} // namespace synod::sqlite
