// What a replica proposes, and when.
#pragma once

#include "synod/actors/replica/execution.hpp"
#include "synod/actors/replica/request_table.hpp"
#include "synod/actors/role/backoff.hpp"

#include <chrono>
#include <map>
#include <optional>
#include <vector>

namespace synod {

/// `slot_in` and `proposals` of the paper's figure 1, and the pace: requests that arrive while a slot is in flight form the batch
/// of the next one. That slot is proposed as soon as none is in flight, `max_wait` after the last one, or when the
/// batch is large.
///
/// Measured against a pace that followed the clients and the network's round trip (three nodes, 50 and 256 clients, 0, 1 and 10
/// ms one way): the same throughput (-8 % to +10 %) for 8 % less processor time.
///
/// Bounds: WINDOW proposals (R5), of `batch_limit_requests` requests and `batch_limit_bytes` each, but for a single larger
/// request.
class proposer {
public:
  using request = request_table::request;
  using time_point = backoff::time_point;

  struct limits {
    uint64_t window; ///< WINDOW of the paper
    size_t batch_limit_bytes;
    size_t batch_limit_requests;
  };

  static constexpr std::chrono::microseconds max_wait{1000}; ///< of a request for a slot, while the window has room

  /// What there is to know when something is proposed.
  struct situation {
    ballot active;             ///< the active leader's, for which the proposal is written
    slot_number decided_below; ///< every slot below is decided
    const pvalue_map& decisions;
    const execution& performed;
    int64_t time; ///< for the batch to carry
    time_point now;
    node_id self = 0;                       ///< the proposing replica's
    uint16_t rules = rules_versions.oldest; ///< for the batch to carry
  };

  /// `requests`: what is proposed; it outlives the proposer.
  proposer(limits most, request_table& requests) : limits_{most}, requests_{requests} {}

  /// propose(): a batch of what is queued for the next free slot, if the window and the pace allow; null otherwise. It is to be
  /// sent to the leader. `even_empty`: log time has to move on, whether or not something waits. Up to where the latest
  /// configuration rules slots are filled in any case, as fast as the window allows (section 2.1).
  message<schema::Pvalue> propose(const situation& present, bool even_empty);
  /// Returns when waiting requests get a slot although others are in flight, or `nullopt` if none wait for that.
  std::optional<time_point> next_proposes() const;
  /// It was sent on its way.
  void sent(slot_number slot, time_point now);
  /// Those that were not, in slot order; `due` also those without a decision for so long that they may be lost.
  std::vector<message<schema::Pvalue>> unsent() const;
  std::vector<message<schema::Pvalue>> due(time_point now) const;

  /// A slot is decided. If something else was proposed for it here, the requests of that are queued again, before all others.
  void on_decided(const message<schema::Pvalue>& decided, time_point now);

  /// Slots below are decided or taken.
  void skip_to(slot_number slot) { slot_in_ = std::max(slot_in_, slot); }
  /// Everything below was performed, because a snapshot was installed. What was proposed for such slots has to be queued again.
  void jump_to(slot_number slot_out);
  /// Another leader is active, and slots from this one on are free. It has adopted what may be decided. All proposals are
  /// dropped; their requests have to be queued again.
  void restart(slot_number free_slot);

  slot_number slot_in() const { return slot_in_; }
  size_t in_flight() const { return proposals_.size(); }
  /// 0: nothing is in flight.
  slot_number last_proposed() const { return proposals_.empty() ? 0 : proposals_.rbegin()->first; }
  std::chrono::microseconds decision_time() const { return decision_time_; }
  uint64_t collisions() const { return collisions_; }

private:
  struct proposal {
    message<schema::Pvalue> pvalue;
    time_point since;
    backoff again;
    bool sent = false;
  };

  bool may_propose(time_point now) const;
  std::vector<request> take_batch(time_point now);
  message<schema::Pvalue> form_batch(const std::vector<request>& batch, const situation& present) const;
  template <class Which>
  std::vector<message<schema::Pvalue>> those(Which which) const;

  limits limits_;
  request_table& requests_;
  slot_number slot_in_ = 1;
  std::map<slot_number, proposal> proposals_;  // own ones, undecided
  std::chrono::microseconds decision_time_{0}; // smoothed, from propose to decision
  time_point proposed_{};                      // the last one
  uint64_t collisions_ = 0;
};

} // namespace synod
