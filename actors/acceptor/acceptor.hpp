// The acceptor: the fault-tolerant memory of Paxos.
#pragma once

#include "synod/actors/acceptor/accepted_history.hpp"
#include "synod/actors/acceptor/accepted_pvalues.hpp"
#include "synod/actors/acceptor/disk_latency.hpp"
#include "synod/actors/acceptor/disk_space.hpp"
#include "synod/actors/acceptor/granted_lease.hpp"
#include "synod/actors/acceptor/leader_support.hpp"
#include "synod/actors/acceptor/log/write_ahead_log.hpp"
#include "synod/actors/acceptor/log_repair.hpp"
#include "synod/actors/acceptor/log_truncation.hpp"
#include "synod/actors/acceptor/pending_replies.hpp"
#include "synod/actors/role/environment.hpp"
#include "synod/actors/role/flow/backoff.hpp"
#include "synod/actors/role/hosting/intercepted.hpp"
#include "synod/messages/roles.hpp"
#include "synod/messages/status.hpp"

#include <limits>
#include <memory>

namespace synod {

/// Promises ballots and accepts pvalues (PMMC section 2.2, figure 4). Keeps only the pvalue with the highest ballot for each slot
/// (section 4.1), and reveals promises and votes only when they are durable (section 4.3). Truncates slots that f+1 replicas hold
/// durably (section 4.2). Replies include the first kept slot, so that a truncated slot is never mistaken for an empty one.
///
/// The actor never blocks on the disk. During a write, it answers requests that need no disk and queues records for the next
/// write. A failed write or read stops the process.
///
/// With a damaged log, the acceptor promises and votes as usual. Its p1b's and its replies to reads include its doubt (D1), until
/// `log_repair` has got the doubted slots truncated. If unreadable records return before that, the acceptor stops the process, so
/// that the next start replays them.
///
/// A full disk is not a failure. The acceptor reports it to the leader, which then sends it no new slots. Clients' reads may wait
/// for the slots in flight, so pvalues are still accepted while the existing segments have space. Once the last segment is half
/// full, pvalues get no vote. Promises and log truncation continue in reserved space, and requests of replicas are still
/// answered.
///
/// During a lease (`granted_lease`), a higher ballot of another leader gets neither promise nor vote. The acceptor remembers the
/// highest such ballot, notifies the lease holder, and stops renewing the lease. The waiting p1a is answered when the lease is
/// released or expires.
///
/// Bounds: see `accepted_pvalues`, `pending_replies` and `write_ahead_log`.
class acceptor : public intercepted<acceptor_actor::base> {
public:
  // -- setup

  struct options {
    node_id node;                       ///< identifies this acceptor in replies
    size_t chunk_bytes;                 ///< maximum size of a p1b, unless a single pvalue is larger
    size_t peer_limit_bytes;            ///< the same for a Learned, of which a replica requests one at a time
    configuration members;              ///< the latest configuration known at startup; its replicas control log truncation
    uint64_t spare_limit_bytes;         ///< maximum extra log kept for replicas that fetch a snapshot
    uint64_t reserve_bytes;             ///< with less free space, the disk counts as full
    std::chrono::milliseconds lease{0}; ///< duration of a lease; 0 disables leases
    timing times{};
  };

  /// The state recovered from the log.
  struct memory {
    ballot promised;
    accepted_pvalues accepted;
    std::unique_ptr<write_ahead_log> log;
  };

  acceptor(caf::actor_config& config, memory recovered, options opts, environment_ptr environment);

  behavior_type make_behavior() override;
  void on_exit() override;
  const char* name() const override { return "acceptor"; }

  // For the web UI and the simulator's invariant checks.
  ballot promised() const { return ballot_; }
  ballot promised_durably() const { return replies_.durable_ballot(); }
  const accepted_pvalues& accepted() const { return accepted_; }
  bool is_durable(const accepted_pvalues::entry& pvalue) const { return pvalue.record <= log_->durable(); }
  uint64_t accepts() const { return accepts_; }
  bool repaired_torn_write() const { return !log_->cut().empty(); }
  const options& limits() const { return options_; }
  bool full() const { return disk_space_.full(); }
  message<schema::RoleStatus> status() const;

private:
  static constexpr slot_number no_end = std::numeric_limits<slot_number>::max();
  static constexpr size_t chunk_header_bytes = 256;           // of a P1b or Learned, excluding its items
  static constexpr size_t small_record_bytes = 256;           // upper bound for a Promise or Truncation
  static constexpr std::chrono::milliseconds mark_delay{100}; // All writes within this time share one `log_mark`.
  static constexpr std::chrono::seconds disk_check_interval{1};
  static constexpr std::chrono::seconds max_segment_pause{10};
  static constexpr std::chrono::seconds silent_disk_time{1}; // A write that takes longer is a problem.

  // -- the paper's handlers (figure 4; acceptor.cpp)

  /// The parts of a p2a that its reply needs.
  struct vote_request {
    ballot requested;
    slot_number slot;
    uint64_t ack_offset;
  };

  /// Why a ballot that is high enough gets no promise or vote.
  enum class withhold_reason {
    lease,        ///< another leader holds a lease
    full_disk,    ///< the log has no space for the record
    invalid_slot, ///< slot 0; slots start at 1
  };

  void on_p1a(const message<schema::P1a>& request, const caf::strong_actor_ptr& from);
  void on_p2a(const message<schema::Pvalue>& pvalue, uint64_t ack_offset);
  static pending_replies::request_key key_of(schema::P1a::Reader request);
  void promise(ballot to);
  void queue_p1b(ballot requested, const pending_replies::request_key& key, const caf::strong_actor_ptr& to);
  void accept(const vote_request& p2a, const message<schema::Pvalue>& pvalue);
  record_number store(const message<schema::Pvalue>& pvalue, ballot requested);
  void refuse(const vote_request& p2a, const char* reason);

  // -- retransmissions and withheld votes (acceptor_withholding.cpp)

  /// Returns the log record of an earlier vote for this ballot and slot, or `nullopt` if the vote is new.
  std::optional<record_number> earlier_vote(const vote_request& p2a) const;
  void repeat_vote(const vote_request& p2a, record_number record);
  std::optional<withhold_reason> cannot_promise_now(ballot requested) const;
  std::optional<withhold_reason> cannot_vote_now(const vote_request& p2a, size_t pvalue_bytes) const;
  void withhold_promise(const message<schema::P1a>& request, const caf::strong_actor_ptr& from, withhold_reason reason);
  void withhold_vote(const vote_request& p2a, withhold_reason reason);

  // -- reminders, heartbeats and the pre-vote (acceptor_leaders.cpp)

  void on_reminder(const message<schema::Reminder>& reminder);
  void on_p2a_reminder(schema::Reminder::Reader reminder);
  void on_p1a_reminder(schema::Reminder::Reader reminder);
  void on_ask_received(const message<schema::AskReceived>& question);
  void on_heartbeat(const message<schema::Heartbeat>& heartbeat);
  void on_ask_pre_vote(const message<schema::AskPreVote>& question);
  void on_peer(const peer& change);
  void release_pre_vote();
  void send_pre_vote(const leader_support::question& question);

  // -- leases (acceptor_withholding.cpp)

  /// A ballot that waits for another leader's lease to end.
  struct blocked_ballot {
    ballot requested;
    message<schema::P1a> request; // null if the ballot came in a p2a, which the leader retransmits
    caf::strong_actor_ptr from;
  };

  void on_ask_lease(const message<schema::AskLease>& request);
  void release_lease(ballot by);
  void report_lease_expiry();
  void send_lease(const caf::strong_actor_ptr& to, int64_t requested_at, ballot waiting_ballot);
  bool lease_forbids(ballot requested) const;
  /// Returns false if a higher ballot is already waiting.
  bool wait_for_lease(blocked_ballot candidate);
  void on_lease_timer();
  void retry_blocked_ballot();

  // -- reads and catch-up (acceptor_replicas.cpp)

  void on_ask_highest(const message<schema::AskHighest>& request);
  void on_learn(const message<schema::Learn>& request);
  void on_learn_reminder(uint64_t number);
  void on_keep(const message<schema::Pvalue>& pvalue);
  const char* cannot_keep(const vote_request& p2a, size_t pvalue_bytes) const;

  // -- log truncation (acceptor_replicas.cpp)

  void on_durable(const message<schema::Durable>& report);
  void reconfigure(schema::Configurations::Reader report);
  slot_number first_to_keep() const;
  bool is_truncated(slot_number slot) const;
  /// Returns the record that must be durable before a vote for a truncated slot is sent. Such a vote stores no pvalue. This is
  /// safe because the slot is decided, and every p1b reports it as truncated.
  record_number truncated_vote_record() const;
  void release_segments();

  // -- stable storage (acceptor_disk.cpp)

  void sync_soon();
  void on_sync();
  disk::completion when_done(std::function<void()> then, std::function<void()> when_full = {});
  void submit(disk_work work, std::function<void()> then, std::function<void()> when_full = {});
  void on_disk_progress();
  void submit_log_work();
  void submit_write(disk::records write);
  void fail(const caf::error& why);
  void store_mark();
  void retry_unreadable_records();

  // -- disk space (acceptor_disk.cpp)

  bool has_space_for_promise() const;
  /// Returns how long the write in flight has taken so far, or 0 if there is none.
  std::chrono::milliseconds pending_write_time() const;
  void measure_disk_space();
  void update_disk_state();
  void report_disk_state();
  void on_tick();

  // -- replies (acceptor_disk.cpp)

  void reply_when_durable(pending_replies::chunk_reply outgoing, record_number record);
  void send_due_replies();
  void send_p2b(const pending_replies::vote& outgoing);
  void send_p1b(pending_replies::chunk_reply& outgoing);
  void send_learned(pending_replies::chunk_reply& outgoing);

  // -- status (acceptor_status.cpp)

  using explanation = caf::typed_response_promise<message<schema::RoleStatus>>;
  explanation on_explain(slot_number slot);

  // state of figure 4
  ballot ballot_;
  accepted_pvalues accepted_;

  std::unique_ptr<write_ahead_log> log_;
  pending_replies replies_;
  granted_lease lease_;
  std::optional<blocked_ballot> blocked_;
  bool is_lease_timer_pending_ = false; // a lease_atom is scheduled
  log_truncation truncation_;
  log_repair repair_;
  record_number marked_ = log_->durable(); // by the stored `log_mark`
  bool is_marking_ = false;                // a mark is scheduled or in flight
  /// The repair is usually faster, and needs no restart. `nullopt` while a retry is in flight.
  std::optional<caf::actor_clock::time_point> retry_read_at_ = clock().now() + std::chrono::seconds{3};
  record_number truncation_record_ = 0; // of the latest truncation; 0 once it is durable
  options options_;
  environment_ptr environment_;
  event_reporter events_;
  leader_support support_{options_.times};
  size_t p1b_bytes_ = 0; // of the latest p1b with a promise
  disk_space disk_space_;
  bool is_measuring_disk_space_ = false;
  backoff segment_backoff_;      // for creating a segment on a full disk
  caf::strong_actor_ptr leader_; // the latest sender of an acceptable ballot; receives disk and lease notifications
  accepted_history history_;
  static constexpr size_t max_pending_explanations = 4;
  size_t pending_explanations_ = 0; // explanations whose value is being read from the log
  bool is_sync_pending_ = false;    // a sync_atom is in the mailbox
  uint64_t syncs_ = 0;
  latency_histogram sync_times_;
  disk_latency disk_latency_{clock().now()};
  std::optional<caf::actor_clock::time_point> writes_since_; // when the pending write was submitted
  uint64_t accepts_ = 0;
};

} // namespace synod
