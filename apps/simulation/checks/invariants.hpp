// The invariants of the paper, checked while the roles run.
#pragma once

#include "synod/actors/acceptor/acceptor.hpp"
#include "synod/actors/leader/leader.hpp"
#include "synod/actors/replica/replica.hpp"
#include "synod/apps/simulation/checks/reference.hpp"
#include "synod/apps/simulation/checks/snapshot_check.hpp"
#include "synod/apps/simulation/world/timeline.hpp"
#include "synod/apps/simulation/world/trace.hpp"
#include "synod/apps/store/gateway/gateway.hpp"

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace synod::simulation {

/// A broken invariant and the evidence for it.
struct violation {
  std::string invariant; ///< A1 to R5, or a name
  std::string text;
};

/// Checks every message between roles when it is sent, and the state of a process's roles after each step. Keeps only the first
/// violation. Nodes are identified by their index in the cluster file.
///
/// A1-A5, C1, C2 and R1-R5 are the invariants of "Paxos Made Moderately Complex", section 2. The additional ones are:
/// - "D1": an acceptor is in doubt only after damage. A3 then allows the loss of the votes that the doubt covers.
/// - "stable storage": an acceptor reports only durable state, and its answers to reads cover all its votes.
/// - "adopted": a leader sends p2a only after a complete p1b from a majority.
/// - "truncated": acceptors truncate only slots that enough replicas hold durably.
/// - "lease": a leader that holds a lease knows every chosen slot.
/// - "members": each slot uses the configuration that applies to it, and a removed node stays while it is needed.
/// - "identities": a wiped or copied data directory never takes part, and a node with its latest directory is never stopped.
/// - "log time": log time follows the true time.
/// - "one state": all replicas reach the same state.
/// - "one outcome": a command that some replica has finished never fails in place, and a failed one never runs again.
/// - "atomic batches": no read and no snapshot sees a part of a batch.
/// - "snapshot": each snapshot file restores the state that its replica had when the snapshot started.
/// - S1 to S4: the rules for a state on disk (state_directory.hpp).
/// - "notifications": a replica sends exactly the notifications between two positions, and keeps as many as it should.
/// - "local reads": a local read has a state of the real history, meets its age, and never goes back (local_readers.hpp).
/// - "singleton": at most one node holds a singleton (user_roles.hpp).
/// - "lag": a replica that has performed all chosen slots is not behind.
/// - "timeout": no write waits at a running gateway for more than four times `request-timeout`.
/// - "events": what a user's role observes has happened.
/// - "bounds": queues stay within their limits.
class invariants {
public:
  /// `true_time_ms` is the correct wall-clock time at the start of the run.
  invariants(timeline& time, trace& tracer, int64_t true_time_ms, const cluster& all, reference expected);

  // Start and stop checking the roles of a process. Roles that the node does not have are null.
  void on_start(uint32_t node, const acceptor* a, const leader* l, const replica* r, const gateway* g);
  void on_stop(uint32_t node);
  /// Forgets the promises and votes of the node's acceptor.
  void lost_disk(uint32_t node);
  /// Call it before the roles start. With another id, the node has neither promises nor votes nor snapshots.
  void on_id(uint32_t node, node_id id);
  /// Allows the node's acceptor to be in doubt.
  void damaged_log(uint32_t node) { acceptors_[node].is_damaged = true; }
  /// Replaces "liveness" and "recovery" if a leader names a blocked slot whose running acceptors have no undamaged majority.
  /// Likewise if replicas wait for the abstention of one that is lost. The run ends, but has not failed.
  static constexpr const char* stated_limit = "needs a restore";
  /// Records that the node's database durably has the slots below `slot_out`.
  void on_committed(uint32_t node, slot_number slot_out);
  /// Returns the highest such slot_out since the node has got its id or lost its disk, or 0.
  slot_number committed_slot(uint32_t node) const { return committed_[node]; }
  /// Checks that a removed node may leave the cluster now.
  void leaves(uint32_t node);

  void on_send(uint32_t from, const caf::message& content);
  void on_arrival(uint32_t to, const caf::message& content);
  void on_event(uint32_t node, const paxos_event& event);
  /// Checks the roles of a process after one of its steps.
  void check_roles(uint32_t node);
  /// Checks the snapshot that the node's replica has completed in this step, if any.
  void check_snapshot(uint32_t node, disk& files, const snapshot_check::machine_factory& make_machine);

  /// Wraps a replica's new state machine, so that everything it performs is compared with the reference.
  std::unique_ptr<state_machine> observe(uint32_t node, std::unique_ptr<state_machine> machine);
  /// Makes some commands of every third state machine cost a whole turn, so that replicas yield often.
  bool has_expensive_machines = true;
  /// A command that occupies its replica's process for `length`, and counts `work`. Messages to other nodes do not wait for it.
  struct slow_command {
    std::string name;
    duration length;
    uint64_t work;
  };
  std::optional<slow_command> slow;
  /// By node: the time that a unit of its state machine's own work takes. The default is none.
  std::map<uint32_t, duration> time_per_work;

  /// Returns whether this attempt of a risky command ends the node's process. May be empty.
  std::function<bool(uint32_t node, const std::string& key)> interrupts;
  /// Returns whether a disk may interrupt a write of this slot. Until some replica has performed the slot, it does so only once.
  /// Otherwise an ordinary command could fail in place, which the reference cannot foresee.
  bool allows_storage_error(slot_number slot) {
    return slot < latest_started_slot_ || std::exchange(storage_error_slot_, slot) != slot;
  }
  void on_risky_reply(const std::string& key, bool has_failed);

  /// Checks at the end of a run that all replicas have the state of the reference.
  void check_end();

  void fail(std::string invariant, std::string text);
  /// Set when an interceptor has forged a message. A violation of C2 then ends the run only when the second value is chosen too,
  /// or after a second, so that a recording shows the harm.
  bool has_forgeries = false;
  /// Reports such a violation now, if one waits.
  void conclude();

  /// Ignores all further violations except false claims of a scenario. For stories in which an operator's mistake loses data.
  void suspend() { is_suspended_ = true; }

  const std::optional<violation>& broken() const { return broken_; }

  const reference& expected() const { return reference_; }
  reference& expected() { return reference_; }
  /// Returns the latest time in any batch that a leader has proposed.
  int64_t latest_time() const { return latest_time_; }
  /// Returns whether this pvalue has the value that was chosen for its slot.
  bool is_chosen(schema::Pvalue::Reader pvalue);
  /// Returns the last slot in which the node's acceptor has another value than the chosen one, although the acceptor has later
  /// slots and the node has no snapshot of it. Returns 0 if there is none.
  slot_number last_hidden_slot(uint32_t node);
  uint64_t chosen() const { return reference_.slot_out() - 1; }

private:
  class machine_observer;

  struct accepted_entry {
    ballot under;
    record_position where;
    bool exists = false;
    bool reported = false;
    ballot reported_under;
  };

  struct acceptor_view {
    const acceptor* role = nullptr;
    ballot promised;                       // at the previous check
    std::optional<ballot> reported_ballot; // the highest ballot sent in a p1b or p2b
    slot_number highest_voted = 0;         // in any p2b
    std::vector<accepted_entry> accepted;
    uint64_t accepts = 0;
    bool is_damaged = false;
    slot_number first_kept = 1;
    std::deque<slot_number> pending_slots; // slots of the p2a messages that may still be in the mailbox, oldest first
  };

  /// The progress of phase 1 for one ballot.
  struct candidacy {
    uint64_t scout = 0;
    slot_number first_slot = 0;
    std::map<node_id, slot_number> next_p1b_slot; // by acceptor: first slot of the next p1b chunk; 0: complete
    uint64_t checked = UINT64_MAX;                // number of the configuration whose majority was verified
  };

  struct leader_view {
    const leader* role = nullptr;
    bool active = false;
    ballot own;
  };

  struct replica_view {
    const replica* role = nullptr;
    uint64_t machine_id = 0; // distinguishes the state machine from the node's earlier ones
    slot_number slot_out = 1;
    slot_number equal_before = 0; // the last slot before which the state was compared; 0: none since the start
    const observed_machine* machine = nullptr;
    std::optional<performed_slot> current_slot;
    slot_number next_slot = 1; // 0: unknown, because a snapshot was just restored
    // A second state machine, into which a fetched snapshot is restored. Replaces `machine` when the replica first uses it.
    uint64_t restored_id = 0;
    const observed_machine* restored = nullptr;
    snapshot_check snapshot;
  };

  struct overdue_write {
    caf::actor_clock::time_point deadline{};
    caf::actor_clock::time_point seen_at{};
    unsigned rounds = 0;
  };

  /// The value proposed for a slot under one ballot.
  struct proposed {
    ballot under;
    uint64_t fingerprint = 0;
    uint64_t voters = 0; // one bit for each acceptor that has reported accepting the value
    message<schema::Pvalue> pvalue;
  };
  struct slot_view {
    std::vector<proposed> values;
    size_t chosen = SIZE_MAX; // index into `values`; SIZE_MAX: none
    int64_t proposed_ms = 0;  // true time of the first proposal by a replica
  };

  slot_view& view_of(slot_number slot);
  void on_propose(const message<schema::Pvalue>& pvalue);
  void on_p2a(uint32_t from, const message<schema::Pvalue>& pvalue);
  void on_vote(uint32_t acceptor, slot_number slot, ballot under);
  void on_p1a(uint32_t from, const message<schema::P1a>& request);
  void on_p1b(uint32_t to, const message<schema::P1b>& p1b);
  void on_promised(uint32_t acceptor, ballot promised);
  void on_highest(uint32_t acceptor, slot_number highest);
  void on_leased(uint32_t from, const message<schema::Leased>& leased);
  void check_durable(uint32_t acceptor, slot_number slot, ballot under);
  void on_decision(uint32_t from, const message<schema::Pvalue>& pvalue);
  void check_time(uint32_t from, const schema::Pvalue::Reader& pvalue, const slot_view& view);
  int64_t true_time_now() const;
  void check_against_chosen(slot_number slot, const slot_view& view, const proposed& later);
  void check_acceptor(uint32_t node);
  bool check_entry(uint32_t node, slot_number slot, bool restarted);
  bool is_blocked_by_damage() const;
  bool is_blocked_by_lost_replica() const;
  bool attempt_risky_command(uint32_t node, const std::string& key);
  void check_leader(uint32_t node);
  void check_replica(uint32_t node);
  void check_slots(uint32_t node);
  void compare_state(uint32_t node, slot_number slot_out, uint64_t expected);
  void on_notifications(uint32_t from, schema::Notifications::Reader sent);
  void check_gateway(uint32_t node);
  void check_timeouts(uint32_t node);
  void on_performed(uint32_t from, schema::Performed::Reader report);
  void switch_to_restored(uint32_t node, slot_number slot);
  void check_truncation(uint32_t node, slot_number first_kept);
  void check_performed_slot(uint32_t node);
  void check_between_batches(uint32_t node, uint64_t machine_id, const char* action, const char* invariant = "atomic batches");
  bool is_majority(const configuration& members, uint64_t voters) const;
  size_t durable_needed(const configuration& members) const;
  size_t holders(const configuration& members, slot_number below) const;
  void check_promises(uint32_t from, const message<schema::Pvalue>& pvalue);
  void check_bound(uint32_t node, const char* what, uint64_t value, uint64_t limit);
  const std::string& name(uint32_t node) const { return names_[node]; }

  timeline& timeline_;
  trace& trace_;
  std::vector<std::string> names_;
  std::vector<node_id> ids_; // by node
  struct former_id {
    uint32_t node;
    node_id id;
    slot_number durable;
  };
  std::vector<former_id> former_ids_; // their votes and reports may still be in flight
  reference reference_;
  interruption_check interruptions_;
  slot_number latest_started_slot_ = 0; // by any replica
  slot_number storage_error_slot_ = 0;
  std::vector<acceptor_view> acceptors_;
  std::set<ballot> active_under_; // all ballots under which a leader has been active
  std::map<ballot, candidacy> candidates_;
  std::vector<leader_view> leaders_;
  std::vector<const gateway*> gateways_;
  std::map<uint32_t, overdue_write> overdue_; // by node
  std::vector<replica_view> replicas_;
  slot_number truncated_below_ = 1;    // truncation below this slot has been verified as safe
  std::vector<slot_number> durable_;   // by node: slot_out of the replica's latest durable snapshot
  std::vector<slot_number> committed_; // by node
  std::vector<slot_view> slots_;       // index: slot - 1
  int64_t true_time_ms_;
  int64_t latest_time_ = 0;
  int64_t last_proposed_ms_ = 0;   // the latest `proposed_ms` of a slot for which a leader sent a batch
  uint64_t max_message_bytes_ = 0; // bytes of the largest proposal, p2a or forwarded request
  uint64_t machine_count_ = 0;     // number of state machines observed so far
  bool is_suspended_ = false;
  std::optional<violation> found_; // until `conclude`
  std::optional<violation> broken_;
};

} // namespace synod::simulation
