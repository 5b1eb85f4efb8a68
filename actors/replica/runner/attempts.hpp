// Decides when a state machine on disk stops a write or a query.
#pragma once

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/actors/role/machine/machine_attempt.hpp"
#include "synod/actors/role/running/operation_tracker.hpp"

#include <caf/actor_clock.hpp>

namespace synod {

/// A write that has exceeded its time is *overdue*, and keeps running until all replicas report that. Stopping it earlier would
/// only waste its work, because it can fail only with the abstentions of all. A write that lacks space stops at once. Neither
/// limit applies to an operation that some replica may have finished.
///
/// The replica may call its functions while the state machine runs.
class write_attempt final : public machine_attempt {
public:
  /// Both arguments must outlive this object.
  write_attempt(const caf::actor_clock& clock, operation_tracker& tracker) : clock_{clock}, tracker_{tracker} {}

  void begin(bool has_limits);
  bool is_overdue() const { return is_overdue_; }
  void request_stop() { is_stop_requested_ = true; }
  /// Requires `is_stopped`.
  interruption_cause cause() const { return cause_; }

  std::chrono::steady_clock::time_point now() const override { return clock_.now(); }
  void allow_time(milliseconds time) override;
  milliseconds longest_time() const override;

private:
  bool decides_to_stop(limit exceeded) override;

  const caf::actor_clock& clock_;
  operation_tracker& tracker_;
  bool has_limits_ = true;
  interruption_cause cause_ = interruption_cause::WRITE_TIME;
  std::atomic<bool> is_overdue_{false};
  std::atomic<bool> is_stop_requested_{false};
};

/// Stops a query that would delay writes, and that can run in another thread.
class query_attempt final : public machine_attempt {
public:
  static constexpr auto& max_time_ms = shrinkable<"replica: time until a query moves to a reader, ms", 10, 0>();

  /// `clock` must outlive this object.
  explicit query_attempt(const caf::actor_clock& clock) : clock_{clock} {}

  std::chrono::steady_clock::time_point now() const override { return clock_.now(); }

private:
  bool decides_to_stop(limit) override { return now() - started_ >= milliseconds{max_time_ms}; }

  const caf::actor_clock& clock_;
  std::chrono::steady_clock::time_point started_ = clock_.now();
};

} // namespace synod
