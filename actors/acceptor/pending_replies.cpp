#include "synod/actors/acceptor/pending_replies.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"

#include <algorithm>

namespace synod {

// -- promises -----------------------------------------------------------------

void pending_replies::raise(ballot to, record_number record) {
  check_invariant(to > ballot_, "A1", "the ballot must increase, but changes from {} to {}", to_string(ballot_), to_string(to));
  ballot_ = to;
  raised_.push_back({record, to});
}

// -- votes --------------------------------------------------------------------

void pending_replies::accept(const requester& leader, ballot under, slot_number slot, uint64_t ack_offset, record_number record) {
  auto& queued = vote_for(leader, under, record);
  queued.slots.push_back(slot);
  queued.ack_offset = std::max(queued.ack_offset, ack_offset);
}

void pending_replies::accept_again(const requester& leader, ballot under, slot_number slot, uint64_t ack_offset,
                                   record_number record) {
  if (record <= durable_)
    return accept(leader, under, slot, ack_offset, 0);
  for (auto& vote : votes_)
    if (vote.record >= record && vote.outgoing.leader == leader && vote.outgoing.under == under) {
      // The pending vote includes the slot, unless the first p2a came from another handle. In that case the leader retries.
      vote.outgoing.ack_offset = std::max(vote.outgoing.ack_offset, ack_offset);
      return;
    }
  accept(leader, under, slot, ack_offset, record);
}

void pending_replies::refuse(const requester& leader, ballot requested, uint64_t ack_offset) {
  auto known = requested < durable_ballot_;
  auto& queued = vote_for(leader, known ? durable_ballot_ : ballot_, known ? 0 : ballot_waits_for());
  queued.ack_offset = std::max(queued.ack_offset, ack_offset);
}

void pending_replies::decline(const requester& leader, uint64_t ack_offset) {
  auto& queued = vote_for(leader, durable_ballot_, 0);
  queued.ack_offset = std::max(queued.ack_offset, ack_offset);
}

/// Finds or creates the vote to extend: an immediate one if `record` is 0, otherwise one that waits for the next write.
pending_replies::vote& pending_replies::vote_for(const requester& leader, ballot under, record_number record) {
  for (auto i = record == 0 ? 0 : next_write_index_; i < votes_.size(); ++i)
    if (auto& queued = votes_[i];
        queued.outgoing.leader == leader && queued.outgoing.under == under && (queued.record == 0) == (record == 0)) {
      queued.record = std::max(queued.record, record);
      return queued.outgoing;
    }
  if (record == 0)
    ++votes_due_;
  return votes_.emplace_back(pending_vote{record, {leader, under, {}, 0}}).outgoing;
}

// -- chunks --------------------------------------------------------------------

bool pending_replies::is_pending(const requester& from, const request_key& key) const {
  return std::any_of(chunks_.begin(), chunks_.end(),
                     [&](auto& chunk) { return chunk.outgoing.to == from && chunk.outgoing.key == key; });
}

bool pending_replies::has_chunk_for(const requester& to) const {
  return std::ranges::any_of(chunks_, [&](auto& chunk) { return chunk.outgoing.to == to; });
}

std::optional<std::string_view> pending_replies::hold(chunk_reply pending, record_number record,
                                                      std::optional<read>& needed_read) {
  auto earlier = std::find_if(chunks_.begin(), chunks_.end(), [&](auto& chunk) { return chunk.outgoing.to == pending.to; });
  if (earlier == chunks_.end() && chunks_.size() >= max_chunks)
    return "too many replies are pending";
  if (earlier != chunks_.end() && earlier->read > 0)
    return "a disk read for the same sender is in flight";
  std::vector<record_position> missing;
  for (auto& item : pending.content.items)
    if (pending.key.with_values && !item.pvalue)
      missing.push_back(item.where);
  if (!missing.empty() && reads_.size() >= max_reads)
    return "too many disk reads are in flight";
  if (earlier != chunks_.end())
    chunks_.erase(earlier);
  auto& held = chunks_.emplace_back(pending_chunk{record, 0, std::move(pending)});
  if (!missing.empty()) {
    mark_rare<"acceptor: reads pvalues from its log">();
    held.read = next_read_++;
    reads_.push_back({held.read, std::make_shared<std::vector<block_ptr>>()});
    needed_read = read{held.read, std::move(missing), reads_.back().values};
  }
  return std::nullopt;
}

void pending_replies::values_read(uint64_t number) {
  auto done = std::find_if(reads_.begin(), reads_.end(), [&](auto& read) { return read.number == number; });
  if (done == reads_.end())
    return;
  auto values = std::move(done->values);
  reads_.erase(done);
  for (auto& chunk : chunks_)
    if (chunk.read == number) {
      fill(chunk.outgoing, *values);
      chunk.read = 0;
    }
}

void pending_replies::fill(chunk_reply& pending, const std::vector<block_ptr>& values) {
  auto next = values.begin();
  for (auto& item : pending.content.items)
    if (!item.pvalue) {
      check_invariant(next != values.end(), "log", "the disk read returned no value for slot {}", item.slot);
      item.pvalue = message<schema::Pvalue>{*next++};
    }
}

// -- releasing replies --------------------------------------------------------

pending_replies::due pending_replies::release(record_number durable) {
  durable_ = durable;
  for (; !raised_.empty() && raised_.front().record <= durable; raised_.pop_front())
    durable_ballot_ = raised_.front().to;
  due found;
  size_t kept = 0, kept_in_flight = 0;
  for (size_t i = 0; i < votes_.size(); ++i) {
    if (votes_[i].record <= durable) {
      found.votes.push_back(std::move(votes_[i].outgoing));
      continue;
    }
    if (i < next_write_index_)
      ++kept_in_flight;
    if (kept != i)
      votes_[kept] = std::move(votes_[i]);
    ++kept;
  }
  votes_.resize(kept);
  next_write_index_ = kept_in_flight;
  votes_due_ = 0;
  std::erase_if(chunks_, [&](auto& chunk) {
    auto is_due = chunk.read == 0 && chunk.record <= durable;
    if (is_due)
      found.chunks.push_back(std::move(chunk.outgoing));
    return is_due;
  });
  return found;
}

void pending_replies::clear() {
  votes_.clear();
  chunks_.clear();
  votes_due_ = next_write_index_ = 0;
}

} // namespace synod
