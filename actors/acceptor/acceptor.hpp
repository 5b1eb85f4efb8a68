// The acceptor: the fault-tolerant memory of Paxos.
#pragma once

#include "synod/actors/acceptor/accepted.hpp"
#include "synod/actors/acceptor/accepted_history.hpp"
#include "synod/actors/acceptor/disk_space.hpp"
#include "synod/actors/acceptor/granted_lease.hpp"
#include "synod/actors/acceptor/learners.hpp"
#include "synod/actors/acceptor/log/log.hpp"
#include "synod/actors/acceptor/log_truncation.hpp"
#include "synod/actors/acceptor/pending_replies.hpp"
#include "synod/actors/role/backoff.hpp"
#include "synod/actors/role/environment.hpp"
#include "synod/messages/roles.hpp"

#include <map>
#include <memory>
#include <vector>

namespace synod {

/// Accepts pvalues (PMMC section 2.2, figure 2). Keeps, per slot, only the pvalue with the highest ballot (section 4.1), and
/// tells only what is durable (section 4.3). What f+1 replicas hold durably it forgets (section 4.2): of slots below the first
/// kept one it knows that they are decided, and says so wherever somebody might take "not there" for "never accepted".
///
/// It never waits for the disk: records are handed over, and while they are written it goes on, with questions that need no
/// disk, and collects what the next write takes. A write or read that fails ends the process; nothing is answered any more.
///
/// A full disk is no such failure. It tells leaders that its disk is full, and these keep new slots from it. What they send all
/// the same completes what other acceptors may have accepted already, and reads wait for that: it is accepted as long as there
/// are segments, and then declined. Promises, what is collected and all questions go on.
///
/// Where there are leases (`granted_lease`), another leader's p1a waits until the present one's is over, the one with the highest
/// ballot; the present leader is told, and gives it up.
class acceptor : public acceptor_actor::base {
public:
  struct options {
    node_id node;               ///< this acceptor's name in its answers
    size_t piece_bytes;         ///< largest p1b or Learned, but for a single larger pvalue
    size_t peer_limit_bytes;    ///< what may be on the way to one replica that learns
    configuration members;      ///< whose replicas have to hold durably what is collected, as far as is known when it starts
    uint64_t spare_limit_bytes; ///< so much of the log is kept for replicas that fetch a snapshot
    uint64_t reserve_bytes;     ///< with less room on its disk it is full
    std::chrono::milliseconds lease{0}; ///< that a leader is granted; 0: there are none
  };

  /// What it knew before it was started, out of its log.
  struct memory {
    ballot promised;
    accepted_pvalues accepted;
    std::unique_ptr<write_ahead_log> log;
  };

  acceptor(caf::actor_config& config, memory before, options opts, environment_ptr environment);

  behavior_type make_behavior() override;
  void on_exit() override;
  const char* name() const override { return "acceptor"; }

  // For invariant checks.
  ballot promised() const { return ballot_; }
  ballot promised_durably() const { return answers_.durable_ballot(); }
  const accepted_pvalues& accepted() const { return accepted_; }
  bool is_durable(const accepted_pvalues::entry& x) const { return x.record <= log_->durable(); }
  uint64_t accepts() const { return accepts_; }
  uint64_t max_unacknowledged_bytes() const { return learners_.max_unacknowledged_bytes(); }
  bool was_cut() const { return !log_->cut().empty(); }
  const options& limits() const { return options_; }
  bool full() const { return disk_space_.full(); }

private:
  struct held_back {
    ballot asked;
    message<schema::P1a> request; // to be answered; null: it came with a p2a, which comes again
    caf::strong_actor_ptr from;
  };

  void on_p1a(const message<schema::P1a>& request, const caf::strong_actor_ptr& from);
  void on_p2a(const message<schema::Pvalue>& pvalue, uint64_t ack_offset);
  void on_ask_lease(const message<schema::AskLease>& request);
  void on_ask_highest(const message<schema::AskHighest>& request);
  void on_learn(const message<schema::Learn>& request);
  void on_durable(const message<schema::Durable>& told);
  void on_sync();
  void on_tick();

  void answer(pending_replies::answer x, record_number record);
  void send_p1b(pending_replies::answer& x);
  void send_learned(pending_replies::answer& x);
  void send_p2b(const pending_replies::vote& x);
  bool may_promise() const;
  bool waits_for_lease(ballot asked) const;
  void hold_back(held_back x);
  void look_at_lease();
  void send_lease(const caf::strong_actor_ptr& to, int64_t asked, ballot waits);
  void promise(ballot to);
  void reconfigure(schema::Configurations::Reader told);
  slot_number first_to_keep() const;
  void release_segments();
  void sync_soon();
  void tell_what_is_due();
  void hand_over();
  void look_at_room();
  void note_room();
  void tell_leader();
  disk::completion when_done(std::function<void()> then, std::function<void()> when_full = {});
  void submit(disk_work x, std::function<void()> then, std::function<void()> when_full = {});
  void on_disk_progress();
  void fail(const caf::error& why);
  message<schema::RoleStatus> status() const;

  using explanation = caf::typed_response_promise<message<schema::RoleStatus>>;
  explanation on_explain(slot_number slot);

  // state of figure 2
  ballot ballot_;
  accepted_pvalues accepted_;

  std::unique_ptr<write_ahead_log> log_;
  pending_replies answers_;
  granted_lease lease_;
  std::optional<held_back> held_back_; // until the lease is over
  bool looks_at_lease_ = false;        // a lease_atom is on its way
  learners learners_;
  log_truncation truncation_;
  record_number collected_in_ = 0; // the record that says which slots were collected last, until it is durable; 0: it is
  options options_;
  environment_ptr environment_;
  disk_space disk_space_;
  bool measures_room_ = false;   // the disk is being asked for its free space
  backoff segment_again_;        // when one could not be made
  caf::strong_actor_ptr leader_; // the last one that asked under a ballot that was not too low
  accepted_history history_;
  static constexpr size_t max_explaining = 4;
  size_t explaining_ = 0;     // explanations whose value is being read from the log
  bool sync_pending_ = false; // a sync_atom is on its way
  uint64_t syncs_ = 0;
  std::optional<caf::actor_clock::time_point> writes_since_; // when the pending write was submitted
  uint64_t accepts_ = 0;
};

} // namespace synod
