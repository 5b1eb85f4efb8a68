// Decides whether an operation that has interrupted replicas is performed or fails.
#pragma once

#include "synod/actors/replica/failures/abstentions.hpp"
#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/actors/role/running/frontier_note.hpp"
#include "synod/messages/configuration.hpp"

#include <chrono>
#include <functional>
#include <map>

namespace synod {

/// Any replica may answer a client alone, and crashes differ between hosts. An operation may therefore fail only if no replica
/// has ever finished it, and none ever will. That needs the abstentions of *all* replicas of its slot. A decided record of the
/// failure would not do: the window may be full, and a replay meets the operation before that record.
/// explanations/crashing-command.md has the rules, whose numbers the code names, and tests/model/failing.pml checks them.
///
/// After a restart, a replica waits before the batch, so that it can still take and serve snapshots. It waits within the batch
/// for an operation that it has undone, and then serves its latest commit.
///
/// Bounds: one report for each replica, and those of `abstentions`.
class failure_agreement {
public:
  using time_point = std::chrono::steady_clock::time_point;
  using stage = schema::OperationReport::Stage;

  /// A stuck replica tries again after this time, which doubles with each attempt.
  static constexpr auto& first_pause_ms = shrinkable<"replica: first pause after an interruption, ms", 60'000, 1000>();
  /// The first pause after a repeated storage error, and the longest one in an operation that cannot fail.
  static constexpr std::chrono::seconds storage_pause{5};

  enum class action {
    perform, ///< start the batch, and fail the operations that `abstentions()` lists
    wait,
    fetch_snapshot, ///< the replica cannot get past the batch by itself
  };

  /// The replica before a batch.
  struct batch_facts {
    slot_number slot;
    const node_set& replicas; ///< of that slot's configuration, and not of the latest one
    slot_number restart_slot; ///< slot_out of the latest snapshot or commit
  };

  /// `note` is that of the previous process. `time_limit` applies to the first attempt of an operation.
  failure_agreement(node_id self, synod::abstentions stored, const frontier_note& note, std::chrono::milliseconds time_limit)
    : self_{self}, abstentions_{std::move(stored)}, frontier_{note.frontier}, time_limit_{time_limit} {
    if (note.interrupted && note.interrupted->at == frontier_note::interruption::stage::stuck)
      stuck_ = note.interrupted;
  }

  /// Returns true in the usual case, in which the batch needs no call of `judge`.
  bool is_ordinary(slot_number slot, const node_set& replicas) const {
    return !stuck_ && !abstentions_.reaches(slot) && replicas.contains(self_);
  }
  /// Returns what the replica does with the batch. If `abstentions()` has changed, the caller must make it durable, and call
  /// this function again before it acts or reports.
  action judge(const batch_facts& batch, time_point now);
  /// Call it when the batch starts. The replica then no longer abstains, because it may finish the operation.
  void on_started(slot_number slot);
  /// Call it within a batch, for an operation that is overdue or undone. An overdue one may still finish, so `judge` must not
  /// follow. `frontier` is the present one.
  void on_stuck(const failed_operation& subject, std::optional<operation_id> frontier, time_point now);
  /// Call it periodically while the replica is stuck because of a storage error.
  void on_disk_measured(bool has_space);
  /// Returns whether `judge` would abstain from the operation at which the replica is stuck.
  bool would_abstain(const batch_facts& batch) const;
  bool is_performed_elsewhere(const operation_id& id) const;
  /// Returns the operation at which the replica is stuck, or `nullopt`.
  std::optional<failed_operation> stuck_at() const {
    return stuck_ ? std::optional{failed_operation{stuck_->operation, stuck_->cause}} : std::nullopt;
  }
  const synod::abstentions& abstentions() const { return abstentions_; }

  /// Returns the report of a replica that waits before the batch. `earlier` are the latest failures in its state.
  message<schema::OperationReport> report_waiting(const batch_facts& batch, const slot_failures& earlier) const;
  /// Returns the report of a replica that has performed the slots below `slot_out`.
  message<schema::OperationReport> report_past(slot_number slot_out, const slot_failures& earlier) const;
  /// Stores a peer's report. It stays valid when the peer disconnects, because stuck replicas restart at different times.
  void on_report(schema::OperationReport::Reader report);
  /// Drops the reports of all other nodes.
  void keep_reports(const std::function<bool(node_id)>& is_needed);
  /// Returns a replica that is known to be past the operation, or `nullopt`.
  std::optional<node_id> peer_past(const operation_id& id) const;

  /// Why the replica waits at an operation.
  struct standstill {
    failed_operation subject;
    std::optional<node_id> performed_by{};
    node_set missing{};                  ///< replicas that have not reported being stuck there
    node_set unable{};                   ///< replicas that cannot abstain, which may include this one
    node_set past{};                     ///< those of them that know that the operation precedes their frontier
    std::optional<time_point> ends_at{}; ///< when the replica tries again or fetches a snapshot; `nullopt` after an abstention
    bool ends_with_snapshot = false;
  };
  /// Returns `nullopt` unless the replica is stuck in the batch, or has abstained from one of its operations.
  std::optional<standstill> standstill_in(const batch_facts& batch) const;

private:
  struct peer_report {
    operation_id position;
    slot_failures failures;
    stage at;
    interruption_cause cause;
    bool has_performed;
  };

  enum class disk_space { unknown, lacking, present, regained };

  /// The outlook of a stuck replica's operation.
  enum class prospect {
    needs_snapshot,  ///< see `is_hopeless`
    has_space_again, ///< after a storage error
    works_elsewhere, ///< a peer has performed it
    needs_more_time,
    cannot_fail, ///< this replica may have performed it, so waiting for the others is useless
    may_fail,    ///< once all replicas are stuck at it
  };

  action follow(const operation_id& last, const std::function<void(const slot_failures&)>& adopt) const;
  action resolve(const failed_operation& abstention, const node_set& replicas);
  action judge_stuck(const batch_facts& batch, time_point now);
  bool can_abstain(const batch_facts& batch) const;
  bool is_hopeless() const;
  prospect judge_prospect() const;
  std::chrono::milliseconds pause() const;
  stage stage_of(node_id node, const operation_id& id) const;
  message<schema::OperationReport> report(const operation_id& position, const slot_failures& failures, stage at,
                                          interruption_cause cause = {}) const;

  node_id self_;
  synod::abstentions abstentions_;
  std::optional<operation_id> frontier_;             // valid while `stuck_` is set
  std::optional<frontier_note::interruption> stuck_; // until the replica tries again, or has skipped or failed the operation
  std::optional<time_point> stuck_since_;
  disk_space space_ = disk_space::unknown;
  std::chrono::milliseconds time_limit_;
  std::map<node_id, peer_report> reports_;
};

} // namespace synod
