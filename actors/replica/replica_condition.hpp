// The one measure of a replica's lag, and the condition that follows from it.
#pragma once

#include "synod/actors/role/replica_lag.hpp"
#include "synod/messages/ballot.hpp"

#include <deque>
#include <optional>

namespace synod {

/// The *front* is the highest slot_out that more than half of the other serving replicas have reached. On a node without an
/// acceptor, one of them suffices. The *lag* is the time since the front has passed this replica's present slot_out. Lag
/// therefore means that other replicas are better: an idle cluster, or a long command on all replicas, causes none. With the age
/// of the oldest unperformed decision as the lag, one long command would make all nodes unready.
///
/// Time is counted in the node's rounds of probes, so no clocks are compared, and a paused process counts none.
///
/// Bound: remembers `max_rounds`. A longer lag is unknown.
class replica_condition {
public:
  using milliseconds = timing::milliseconds;

  static constexpr size_t max_rounds = 300;
  /// A replica is stalled after one blocking call of this length.
  static constexpr std::chrono::seconds max_blocked_time{10};
  static constexpr std::chrono::seconds slow_query_time{1};

  /// The replica at one moment.
  struct facts {
    slot_number slot_out = 1;
    slot_number received_below = 0; ///< the end of the decisions that wait for commands or queries; 0 if none waits
    std::optional<uint64_t> task{}; ///< identifies the command or query that is paused
    bool is_suspended = false;      ///< see `wait_rule::suspends_commands`
    bool is_in_query = false;       ///< the paused task answers queries
    bool has_backlog = false;       ///< it performs the decisions that have waited for a long query
    bool is_working = false;
    bool is_in_blocking_call = false;
    bool needs_snapshot = false;
    bool is_loading = false;
    bool is_quarantined = false;
    bool is_stuck = false; ///< at an operation that has interrupted it
  };

  explicit replica_condition(milliseconds max_lag);

  /// Call it after each round. `front` is 0 if no other replica serves.
  void end_round(slot_number front, const facts& now);
  void on_call_returned() { blocked_time_ = {}; }

  schema::ReplicaCondition judge(const facts& now) const;
  /// Returns the lag, or `unknown_lag_ms` if the front has been ahead in all remembered rounds, or a snapshot is needed.
  uint32_t lag_ms(const facts& now) const;
  /// Returns the lag, or a lower bound if it is unknown.
  milliseconds observed_lag(slot_number slot_out) const { return time_ahead(fronts_, slot_out); }
  /// Returns for how long one task has run or a received decision has waited, or `nullopt` if that is less than `max_lag`.
  /// While further long commands follow without a break, returns at least `max_lag`.
  std::optional<milliseconds> busy_time(slot_number slot_out) const;
  /// Returns whether one query has recently run for `slow_query_time`.
  bool has_slow_queries() const { return since_slow_query_ < max_blocked_time; }
  bool is_machine_stalled() const { return blocked_time_ >= max_blocked_time; }
  /// Returns whether one task has run for `max_blocked_time`. A backlog of shorter tasks does not count.
  bool may_be_endless() const { return is_machine_stalled() || task_time_ >= max_blocked_time; }

private:
  using slot_history = std::deque<slot_number>; // one slot for each round, the latest first

  static void remember(slot_history& history, slot_number slot);
  static milliseconds time_ahead(const slot_history& history, slot_number slot_out);
  bool is_still_behind(const facts& now) const { return was_behind_ && milliseconds{lag_ms(now)} >= timing::small_lag; }

  milliseconds max_lag_;
  slot_history fronts_;
  slot_history received_;
  bool was_behind_ = false; // after the latest round
  bool stays_busy_ = false; // until a round ends outside a long task
  std::optional<uint64_t> task_;
  milliseconds task_time_{0};
  milliseconds blocked_time_{0};
  milliseconds since_slow_query_ = max_blocked_time;
};

} // namespace synod
