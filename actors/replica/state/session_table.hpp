// Client sessions, which make each command take effect exactly once and in order.
#pragma once

#include "synod/actors/replica/state/kept_result.hpp"
#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/messages/client.capnp.h"
#include "synod/messages/message.hpp"

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

namespace synod {

/// Stores each session's next command id (cid) and, optionally, its latest results for retries. The table is part of the
/// replicated state: only decided commands and log time change it. All `now` parameters are log time.
///
/// Bounds: `limit` sessions. A kept result has at most `result_limit_bytes`, a session keeps `results_limit_bytes`, and all
/// sessions together keep `all_results_limit_bytes`. A session that would exceed a total drops its own oldest results.
class session_table {
public:
  static constexpr size_t limit = 65536;
  static constexpr auto& results_limit_bytes =
    shrinkable<"replica: kept result bytes of a session", 1u << 20, 2048, affects::results>();
  static constexpr size_t result_limit_bytes = 256u << 10;
  static constexpr size_t result_overhead_bytes = 512; ///< counted for each kept result in addition to its size
  static constexpr size_t all_results_limit_bytes = 256u << 20;

  enum class order { now, performed, too_early, unknown };

  explicit session_table(int64_t lifetime_ms, size_t all_results_limit = all_results_limit_bytes)
    : lifetime_ms_{lifetime_ms}, all_results_limit_{all_results_limit} {}

  /// Opens a session with the unused `id` for the client's random `number`, unless a session for that number exists. Returns the
  /// session's id, or `nullopt` if the table is full.
  std::optional<uint64_t> open(uint64_t number, uint64_t id, bool keep_results, int64_t now);
  /// Returns the session that was opened for `number`, or `nullopt` if there is none.
  std::optional<uint64_t> opened_by(uint64_t number) const;
  void close(uint64_t id);
  /// Keeps a session open, but marks it so that its further commands are skipped. Does nothing if it does not exist.
  void fence(uint64_t id);
  bool is_fenced(uint64_t id) const;
  /// Continues a session with this command after its earlier commands were lost in a restored log. If `opens`, the request that
  /// opened the session was lost, too, and the session is created.
  void resume_after_loss(uint64_t id, uint64_t cid, bool opens, int64_t now);

  /// Compares `cid` with the session's next cid, which is the only one that may be performed.
  order order_of(uint64_t id, uint64_t cid) const;
  /// Increments the session's next cid and marks the session as used. Returns false if it does not exist.
  bool advance(uint64_t id, int64_t now);

  bool keeps_results(uint64_t id) const;
  /// Stores a copy of a result for retries.
  void keep(uint64_t id, uint64_t cid, schema::Reply::Reader result);
  /// Returns the result of a command, or null if it is not kept.
  message<schema::Reply> result(uint64_t id, uint64_t cid) const;

  uint64_t next_cid(uint64_t id) const;
  bool known(uint64_t id) const { return sessions_.contains(id); }
  size_t size() const { return sessions_.size(); }

  /// Removes the sessions that were idle for longer than the lifetime, and returns their ids.
  std::vector<uint64_t> expire(int64_t now);
  /// Returns the log time of the last scan for expired sessions.
  int64_t expired_at() const { return expired_at_; }

  struct session {
    uint64_t number = 0; ///< of the client's open request
    uint64_t next_cid = 1;
    int64_t used = 0; ///< log time of the last use
    bool keep_results = false;
    bool is_fenced = false;
    std::deque<std::pair<uint64_t, kept_result>> results; ///< by cid, the oldest first
    size_t results_bytes = 0;
  };

  /// Iterates over the sessions as they were at construction, while the table keeps changing (copy on write; large results are
  /// shared). A table has at most one view at a time. The table must outlive the view and must not move.
  class snapshot_view {
  public:
    explicit snapshot_view(session_table& source);
    ~snapshot_view() { table_.view_ = nullptr; }
    snapshot_view(const snapshot_view&) = delete;
    snapshot_view& operator=(const snapshot_view&) = delete;

    /// Returns the next session with its id, or `nullopt` at the end.
    std::optional<std::pair<uint64_t, session>> next();

  private:
    friend session_table;
    void before_change(uint64_t id, const session& state);

    session_table& table_;
    uint64_t end_;                                      // sessions from this id on were opened after the view
    uint64_t cursor_ = 0;                               // the iteration has passed all ids up to this one
    std::vector<std::pair<uint64_t, session>> changed_; // copies from before the first change
    std::unordered_set<uint64_t> changed_ids_;
  };

  const std::map<uint64_t, session>& all() const { return sessions_; }

  /// Inserts a session from a snapshot. Returns false if its id or number is in use, or if the table is full.
  bool restore(uint64_t id, session state);
  /// Removes all sessions. Requires that the table has no view.
  void clear() { *this = session_table{lifetime_ms_, all_results_limit_}; }
  void restore_clock(int64_t expired_at) { expired_at_ = expired_at; }

private:
  static size_t held_bytes(const kept_result& result) { return result.size_bytes() + result_overhead_bytes; }
  void before_change(uint64_t id, const session& state) {
    if (view_)
      view_->before_change(id, state);
  }
  void forget_first_result(session& state);
  void forget(const session& state);

  int64_t lifetime_ms_;
  size_t all_results_limit_;
  size_t all_results_bytes_ = 0;
  std::map<uint64_t, session> sessions_;
  std::unordered_map<uint64_t, uint64_t> by_number_; // number of the open request -> session id
  int64_t expired_at_ = 0;
  snapshot_view* view_ = nullptr;
};

} // namespace synod
