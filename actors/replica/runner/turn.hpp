// Decides which kind of task of a replica may run next.
#pragma once

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/actors/role/machine/machine_traits.hpp"
#include "synod/messages/ballot.hpp"

#include <chrono>
#include <optional>
#include <utility>

namespace synod {

/// Shares the loop's thread among batches, reads, background tasks and other actors. A *turn* allows `max_work` for batches, and
/// the same for reads. The replica then *yields*: it sets a timer, and starts the next turn after the other actors have run.
///
///     after                                 this waits for the next turn    otherwise
///     `max_work` of batches, or a pause     batches                         other actors would starve
///     `max_work` of reads                   reads                           likewise
///     the end of a batch of several turns   batches                         reads would never run between two batches
///     a background task of several turns    background tasks                a snapshot would stop batches and reads
///     a query of several turns              reads                           one client's queries would stop all batches
///     such a query, then a background task  reads                           the two could alternate, and stop all batches
///     such a query, with waiting decisions  reads, in each turn until       the replica would fall behind, and its clients
///                                           those decisions are performed   would carry their queries to the other replicas
///
/// After a very long command, the other actors first get a sixteenth of its work as time. Each message of their exchanges would
/// otherwise wait for a further long command, and the node would conclude that no majority answers.
class turn {
public:
  static constexpr auto& max_work = shrinkable<"replica: work per turn", machine_work::work_per_turn, 500>();

  bool allows_batches() const { return batch_work_ < max_work; }
  bool allows_reads() const { return read_work_ < max_work; }
  bool allows_background_tasks() const { return !had_long_background_task_; }

  /// `next_batch` is the slot of a batch that could run now, or `nullopt`.
  void begin(std::optional<slot_number> next_batch = std::nullopt);
  /// Returns whether the slot has waited for the latest query of several turns.
  bool is_backlog(slot_number slot) const { return slot < backlog_end_; }

  /// Returns true if the caller must set the timer for the next turn, or false if that timer is already set.
  bool yield() { return !std::exchange(has_yielded_, true); }
  bool has_yielded() const { return has_yielded_; }
  /// Call it when that timer expires. Returns for how long the replica should yield again, or `nullopt`. `is_timed` means that
  /// work is measured in nanoseconds, and not estimated by the state machine.
  std::optional<std::chrono::nanoseconds> on_timer(bool is_timed);

  void count_batch_work(uint64_t work) { batch_work_ += work; }
  void count_read_work(uint64_t work) { read_work_ += work; }
  void on_batch_paused() { end_batches(); }
  void on_batch_finished(bool took_several_turns);
  void on_query_resumed();
  void on_background_task_resumed();
  /// Call it in each turn in which no query is paused. `received_below` is the end of the waiting decisions, or 0 if none waits.
  void on_queries_finished(slot_number received_below);

private:
  void end_batches() { batch_work_ = std::max(batch_work_, max_work); }
  void end_reads() { read_work_ = std::max(read_work_, max_work); }

  uint64_t batch_work_ = 0;
  uint64_t read_work_ = 0;
  bool had_long_background_task_ = false; // in this turn
  bool had_long_query_ = false;           // since the latest batch
  bool is_in_long_query_ = false;
  bool has_yielded_ = false;
  slot_number backlog_end_ = 0;
};

} // namespace synod
