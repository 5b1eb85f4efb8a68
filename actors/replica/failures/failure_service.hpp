// A replica's conversation about operations that interrupt replicas.
#pragma once

#include "synod/actors/replica/failures/failure_agreement.hpp"
#include "synod/actors/replica/failures/frontier_jobs.hpp"
#include "synod/actors/replica/state/execution.hpp"
#include "synod/actors/role/environment.hpp"
#include "synod/actors/role/flow/peers.hpp"

namespace synod {

/// Decides before each batch whether the replica may start it. `failure_agreement` has the rules. This class sends their reports
/// in the replica's name, once `frontier_jobs` has made them durable. The usual batch needs neither. Under rules 1, every batch
/// may start.
///
/// Bounds: one waiting peer for each connected replica, and those of `failure_agreement`.
class failure_service {
public:
  using time_point = caf::actor_clock::time_point;

  /// The parts of the replica that this class uses. They must outlive it.
  struct other_parts {
    execution& performed;
    runner& running;
    const peers<replica_actor>& replicas;
    std::function<bool()> is_quarantined;
    std::function<slot_number()> restart_slot; ///< returns slot_out of the latest snapshot or commit
    std::function<void()> want_snapshot;       ///< of the present state
  };

  struct options {
    node_id self;
    std::chrono::milliseconds time_limit; ///< the option `command-time-limit`
    uint64_t reserve_bytes;               ///< a disk with less free space is full
  };

  failure_service(replica_actor::base& actor, environment& host, options given, frontier_files::contents stored,
                  other_parts parts);

  /// A clean stop leaves a note, and removes the page. No operation can finish afterwards.
  void stop(bool is_clean);

  /// Returns whether the batch for slot_out may start now. If so, tells `execution` which of its operations fail.
  bool admit(const message<schema::Pvalue>& decided, time_point now) {
    return is_ordinary(decided->getSlot()) ? start(decided, {}) : admit_slowly(decided, now);
  }
  /// Returns whether the present batch may continue. It waits at an operation that the state machine has undone.
  bool may_continue(time_point now);
  /// Call it periodically during a long batch. `waits_for_snapshot`: the time is that of a snapshot, and not of the batch.
  void update_limits(bool waits_for_snapshot);
  /// Call it when slot_out has advanced.
  void on_performed();
  /// Repeats the report, because it may be lost.
  void on_tick();

  void on_peer(const peer& change);
  /// The caller has checked that a connected replica has sent the report.
  void on_report(schema::OperationReport::Reader report);
  /// Call it after each round of probes. `front` is a slot_out that other replicas have reached, or 0.
  void on_round(slot_number front);

  /// Returns whether `admit` has refused the present batch.
  bool is_waiting() const { return waiting_ && waiting_->getSlot() == slot_out() && parts_.performed.has_state(); }
  /// Returns `nullopt` unless the replica waits because of an interruption, and not only for a peer or its disk.
  /// Within a batch, the usual time for an agreement does not count.
  std::optional<failure_agreement::standstill> standstill() const;
  const synod::abstentions& abstentions() const { return agreement_.abstentions(); }
  bool is_writing() const { return jobs_.is_writing(); }
  bool needs_snapshot() const { return is_waiting() && action_ == failure_agreement::action::fetch_snapshot; }
  void describe(status_entries& to, schema::ReplicaFacts::Builder facts) const;

private:
  slot_number slot_out() const { return parts_.performed.slot_out(); }
  failure_agreement::batch_facts next_batch() const;
  bool is_ordinary(slot_number slot) const;
  bool admit_slowly(const message<schema::Pvalue>& decided, time_point now);
  bool passes_gate(slot_number slot, time_point now);
  bool start(const message<schema::Pvalue>& decided, slot_failures failing);
  void watch_overdue();
  void measure_disk();
  std::string name_of(const operation_id& id) const;
  bool is_stored() const { return jobs_.has_stored(agreement_.abstentions()); }
  void send_report();
  void answer_waiting_peers();
  void broadcast(const message<schema::OperationReport>& report);
  void log_standstill();
  std::string text_of_following() const;

  replica_actor::base& actor_;
  environment& host_;
  event_reporter events_{host_, "replica"};
  other_parts parts_;
  frontier_jobs jobs_;
  std::shared_ptr<operation_tracker> tracker_;
  failure_agreement agreement_;
  std::optional<frontier_note::interruption> retry_; // an earlier process has crashed in it
  retry_gate& gate_ = host_.retries();
  retry_gate::turn retry_turn_;     // while that batch runs
  message<schema::Pvalue> waiting_; // the batch that `admit` has refused last, or null
  failure_agreement::action action_ = failure_agreement::action::wait;
  message<schema::OperationReport> reported_;    // for `waiting_`
  std::map<node_id, slot_number> waiting_peers_; // each with the slot that it waits for
  std::optional<operation_id> overdue_;
  time_point waiting_since_{};      // or since `overdue_` has been set
  slot_number peers_slot_out_ = 0;  // the highest `front` of any round
  slot_number unfinished_slot_ = 0; // within which the latest round has ended, or 0
  operation_tracker::batch_facts facts_;
  operation_id logged_; // the latest standstill in the log
};

} // namespace synod
