// The acceptor's replies that wait for the disk.
#pragma once

#include "synod/actors/acceptor/accepted_pvalues.hpp"
#include "synod/actors/role/diagnostics/simulator_hooks.hpp"

#include <caf/actor_control_block.hpp>

#include <deque>
#include <memory>
#include <optional>
#include <vector>

namespace synod {

/// Holds each reply until the state that it reveals is durable (PMMC section 4.3). A reply waits for at most one log record:
/// - A vote waits for the record of its pvalue. Votes for the same leader, ballot and write are merged into one p2b.
/// - A preemption waits until the higher ballot is durable, which it often is already.
/// - A chunk (p1b or Learned) waits for its newest record, and for values that must be read from disk.
///
/// A reply describes the state when its request arrived, so later requests cannot delay it.
///
/// Bounds: one chunk per requester, `max_chunks` in total, and `max_reads` disk reads. Further requests are dropped, and their
/// senders retry. The leaders' flow control bounds the votes.
class pending_replies {
public:
  static constexpr size_t max_chunks = 64;
  static constexpr auto& max_reads = shrinkable<"acceptor: disk reads in flight", 4, 1>();

  using requester = caf::strong_actor_ptr;

  /// A P2b to be sent.
  struct vote {
    requester leader;
    ballot under; ///< preempts the leader if it is higher than the leader's ballot
    std::vector<slot_number> slots;
    uint64_t ack_offset = 0; ///< the highest ack offset of the answered p2a messages
  };

  /// The parameters of a p1a or Learn message. Equal parameters identify a retransmission.
  struct request_key {
    bool is_learn = false; ///< true for Learn, false for p1a
    uint64_t scout = 0;
    slot_number first = 1;
    slot_number end = 0;
    bool with_values = true;

    bool operator==(const request_key&) const = default;
  };

  /// A P1b or Learned to be sent.
  struct chunk_reply {
    requester to;
    request_key key;
    ballot promised;
    slot_number decided_below = 1;
    uint64_t learn_number = 0;
    accepted_pvalues::chunk content;
    doubt lost{};
  };

  explicit pending_replies(ballot promised) : durable_ballot_{promised}, ballot_{promised} {}

  // -- promises

  /// Notes that `record` raises the acceptor's ballot to `to` (A1).
  void raise(ballot to, record_number record);
  /// Returns the highest ballot that replies may reveal.
  ballot durable_ballot() const { return durable_ballot_; }
  /// Returns the record that makes the current ballot durable, or 0 if it is durable.
  record_number ballot_waits_for() const { return raised_.empty() ? 0 : raised_.back().record; }

  // -- votes

  /// Queues a vote that waits for `record`. If `record` is 0, the vote is due immediately.
  void accept(const requester& leader, ballot under, slot_number slot, uint64_t ack_offset, record_number record);
  /// Like `accept`, for a retransmitted pvalue that is already in `record`. Does not duplicate a pending vote.
  void accept_again(const requester& leader, ballot under, slot_number slot, uint64_t ack_offset, record_number record);
  /// Queues a preemption of `requested`: a p2b with a higher ballot and without the slot.
  void refuse(const requester& leader, ballot requested, uint64_t ack_offset);
  /// Queues a p2b that only acknowledges the bytes of a p2a. It neither votes nor preempts, so the leader retries.
  void decline(const requester& leader, uint64_t ack_offset);
  /// Call when a log write starts. Later votes get their own p2b, so that they do not delay the votes of this write.
  void on_write_started() { next_write_index_ = votes_.size(); }

  // -- chunks

  /// Returns whether the reply to an identical request is pending.
  bool is_pending(const requester& from, const request_key& key) const;
  bool has_chunk_for(const requester& to) const;
  /// A disk read that a reply needs.
  struct read {
    uint64_t number;
    std::vector<record_position> where;
    std::shared_ptr<std::vector<block_ptr>> into;
  };

  /// Queues a reply until `record` is durable and its values are in memory. Replaces an earlier reply to the same requester.
  /// Returns `nullopt`, or the reason why the reply was dropped. If `needed_read` is set, run that read and then call
  /// `values_read`.
  std::optional<std::string_view> hold(chunk_reply pending, record_number record, std::optional<read>& needed_read);
  /// Completes the read with this number.
  void values_read(uint64_t number);

  // -- releasing replies

  struct due {
    std::vector<vote> votes;
    std::vector<chunk_reply> chunks;
  };

  /// Removes and returns the replies that can be sent now that all records up to `durable` are durable.
  due release(record_number durable);
  /// Returns whether a vote is due without waiting for a write.
  bool has_due_votes() const { return votes_due_ > 0; }

  size_t chunks() const { return chunks_.size(); }
  size_t reads() const { return reads_.size(); }
  void clear();

private:
  struct raised {
    record_number record;
    ballot to;
  };
  struct pending_vote {
    record_number record;
    vote outgoing;
  };
  struct pending_chunk {
    record_number record;
    uint64_t read = 0; // number of the pending read; 0 if all values are in memory
    chunk_reply outgoing;
  };

  struct running_read {
    uint64_t number;
    std::shared_ptr<std::vector<block_ptr>> values;
  };

  vote& vote_for(const requester& leader, ballot under, record_number record);
  static void fill(chunk_reply& pending, const std::vector<block_ptr>& values);

  ballot durable_ballot_;
  ballot ballot_;
  record_number durable_ = 0;
  std::deque<raised> raised_; // ballot increases that are not durable
  std::vector<pending_vote> votes_;
  size_t next_write_index_ = 0; // index of the first vote queued after the last write started
  size_t votes_due_ = 0;
  std::vector<pending_chunk> chunks_;
  std::vector<running_read> reads_;
  uint64_t next_read_ = 1;
};

} // namespace synod
