// A replica's side of the comparison of states.
#pragma once

#include "synod/actors/replica/comparison/comparison_schedule.hpp"
#include "synod/actors/replica/comparison/failure_counts.hpp"
#include "synod/actors/replica/state/execution.hpp"
#include "synod/actors/role/environment.hpp"

namespace synod {

/// Runs a comparison: a marked batch starts a snapshot, the snapshot yields a digest, and the replicas exchange and judge their
/// digests. The StateDigest is repeated every second, because messages may be lost. A failed write of it is repeated too.
/// The same message carries the `failure_counts`, which can quarantine the replica between two comparisons.
///
/// Bounds: those of `state_comparison` and `failure_counts`.
class comparison_service {
public:
  using time_point = backoff::time_point;

  struct due_report {
    message<schema::StateDigest> content; ///< for all other replicas
    std::optional<disk_work> store{};     ///< if this job fails, call `on_store_failed`
  };

  /// `host`, `state` and `schedule` must outlive this object. `directory` holds the replica's snapshots.
  comparison_service(environment& host, const execution& state, node_id own_node, const std::filesystem::path& directory,
                     comparison_schedule& schedule, state_comparison stored)
    : host_{host},
      execution_{state},
      own_node_{own_node},
      path_{digest_path(directory)},
      schedule_{schedule},
      digests_{std::move(stored)} {}

  const state_comparison& digests() const { return digests_; }
  bool has_digest() const { return digests_.own().slot_out != 0; }
  bool is_quarantined() const { return digests_.is_quarantined(); }
  state_comparison::verdict verdict() const;

  /// Call directly after performing a marked batch. Returns true if a snapshot must start now. `snapshot` is the slot_out of the
  /// snapshot in progress, if there is one.
  bool start(comparison_schedule::mark mark, std::optional<slot_number> snapshot, time_point now);
  /// Replaces this replica's digest. An empty digest means that the state has been replaced.
  void set_digest(state_digest digest);
  /// Forgets the digest and ends the quarantine, because the replica has no snapshot of the state that they describe.
  void forget_state();
  /// Call after loading a state.
  void on_loaded() { failures_.restart(execution_.slot_out(), execution_.state().log_time); }
  /// Call after each batch, with the number of its writes that have thrown.
  void on_performed(uint64_t failed_writes) { failures_.add(execution_.slot_out(), execution_.state().log_time, failed_writes); }
  void on_report(schema::StateDigest::Reader report);
  /// Call when a replica connects or disconnects. Forgets its digest, because it may have been repaired.
  void on_peer(node_id replica);
  /// Call after each new digest or report. Returns true if the replica enters the quarantine.
  bool judge();

  /// Returns the report, or `nullopt` if none is due. Call periodically, and after each change. The report also
  /// carries the stage of `conversion_turns`, for which it may be needed without a digest.
  std::optional<due_report> take_report(time_point now, schema::StateDigest::Conversion conversion = {}, bool is_needed = false);
  void on_store_failed() { is_stored_ = false; }

  void describe(status_entries& to, schema::ReplicaFacts::Comparison::Builder facts, std::optional<slot_number> snapshot) const;

private:
  static constexpr std::chrono::seconds report_interval{1};

  state_comparison::verdict verdict_of_failures() const;
  slot_number judged_slot() const;
  std::string differing_replicas() const;

  environment& host_;
  event_reporter events_{host_, "replica"};
  const execution& execution_;
  node_id own_node_;
  std::filesystem::path path_;
  comparison_schedule& schedule_;
  state_comparison digests_;
  failure_counts failures_;
  time_point next_report_{};
  bool is_stored_ = true;
  std::optional<slot_number> logged_dispute_; // the slot_out of the digest at that time
};

} // namespace synod
