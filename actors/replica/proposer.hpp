// Forms batches of requests and assigns them to slots.
#pragma once

#include "synod/actors/replica/catch_up/catch_up.hpp"
#include "synod/actors/replica/gathering.hpp"
#include "synod/actors/replica/request_table.hpp"
#include "synod/actors/replica/state/execution.hpp"
#include "synod/actors/role/flow/backoff.hpp"

#include <chrono>
#include <map>
#include <optional>
#include <vector>

namespace synod {

/// `slot_in` and `proposals` of the paper's figure 1, plus batching. Requests that arrive while a slot is in flight form the next
/// batch. That batch is proposed when it is large, `max_wait` after the last proposal, or when no slot is in flight and the
/// `gathering` has ended.
///
/// Bounds: WINDOW proposals (R5), each with at most `batch_limit_requests` requests and `batch_limit_bytes`. A single larger
/// request forms its own batch.
class proposer {
public:
  using request = request_table::request;
  using time_point = backoff::time_point;

  struct limits {
    uint64_t window; ///< WINDOW of the paper
    size_t batch_limit_bytes;
    size_t batch_limit_requests;
  };

  static constexpr std::chrono::microseconds max_wait{1000}; ///< the longest batching delay while the window is not full

  /// The replica's state that `propose` needs.
  struct replica_view {
    ballot active;             ///< the active leader's ballot
    slot_number decided_below; ///< every slot below is decided
    const pvalue_map& decisions;
    const execution& performed;
    int64_t time; ///< log time of the batch
    time_point now;
    node_id self = 0;                 ///< the node of this replica
    cluster_version version = {1, 1}; ///< of the batch
    engine_choice engine{};
    hash_key key_for_hashes{};
    uint64_t memory_bytes = 0;
    uint64_t era = 0;
    schema::Batch::Comparison comparison = schema::Batch::Comparison::NONE;
    bool should_fill_window = false; ///< with no-ops, if requests are lacking
  };

  /// `requests` must outlive the proposer.
  proposer(limits bounds, request_table& requests) : limits_{bounds}, requests_{requests} {}

  /// One iteration of the paper's propose(). Returns a proposal for the next free slot, or null if there is nothing to propose
  /// now. The caller sends it to the leader. `even_empty` allows an empty batch, to advance log time. The slots before a new
  /// configuration applies are filled as fast as the window allows (section 2.1).
  message<schema::Pvalue> propose(const replica_view& current, bool even_empty);
  /// Returns when the batching delay ends, or `nullopt` if no request waits for it.
  std::optional<time_point> next_proposal_time() const;
  /// Records that the proposal for `slot` was sent, and starts the timer for its reminders.
  void sent(slot_number slot, time_point now);
  /// Returns the proposals that must be sent, in slot order.
  std::vector<message<schema::Pvalue>> unsent() const;
  /// Returns the reminders that are due, in slot order, and schedules the next ones.
  std::vector<message<schema::Reminder>> take_reminders(time_point now);
  /// Marks the proposal as unsent. Returns false if it is decided, or was sent again after that reminder.
  bool on_resend(schema::Reminder::Reader reminder);

  /// Removes the proposal for the decided slot. If another value won, its requests return to the front of the queue.
  void on_decided(const message<schema::Pvalue>& decided, time_point now);

  /// Raises slot_in to `slot`, because lower slots are decided or in use.
  void skip_to(slot_number slot) { slot_in_ = std::max(slot_in_, slot); }
  /// Drops the proposals below `slot_out` after a snapshot was installed. The caller must queue their requests again.
  void jump_to(slot_number slot_out);
  /// Drops all proposals and continues at a new leader's first free slot. That leader has adopted all values that may be decided.
  /// The caller must queue the requests again.
  void restart(slot_number free_slot);

  /// Returns false while slots are missing here or other replicas have proposals in flight. Those slots may contain a session's
  /// next commands.
  bool next_cids_known(slot_gap gap) const { return gap.slot_out >= gap.target && slot_in_ <= gap.slot_out + in_flight(); }

  slot_number slot_in() const { return slot_in_; }
  size_t in_flight() const { return proposals_.size(); }
  /// Returns the highest slot in flight, or 0 if there is none.
  slot_number last_proposed() const { return proposals_.empty() ? 0 : proposals_.rbegin()->first; }
  std::chrono::microseconds decision_time() const { return decision_time_; }
  const latency_histogram& decision_times() const { return decision_times_; }
  const latency_histogram& batching_times() const { return batching_times_; }
  uint64_t collisions() const { return collisions_; }

private:
  struct proposal {
    message<schema::Pvalue> pvalue;
    time_point since;
    backoff retry;
    uint64_t commands = 0;
    bool sent = false;
    uint32_t copy = 0; // for `Reminder.copy`
  };

  bool may_propose(time_point now);
  std::vector<request> take_batch(time_point now);
  message<schema::Pvalue> form_batch(const std::vector<request>& batch, const replica_view& current) const;

  limits limits_;
  request_table& requests_;
  slot_number slot_in_ = 1;
  std::map<slot_number, proposal> proposals_;  // in flight
  std::chrono::microseconds decision_time_{0}; // smoothed, from propose to decision
  time_point proposed_{};                      // time of the last proposal
  gathering gathering_{max_wait};
  uint32_t copies_ = 0;
  uint64_t collisions_ = 0;
  std::optional<time_point> waiting_since_; // when `propose` first saw the requests of the next batch
  latency_histogram decision_times_;
  latency_histogram batching_times_;
};

} // namespace synod
