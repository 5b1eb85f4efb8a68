// Retransmitted p2a's, and ballots that are high enough but get no promise or vote now.
#include "synod/actors/acceptor/acceptor.hpp"
#include "synod/actors/role/simulator_hooks.hpp"

namespace synod {

std::optional<record_number> acceptor::earlier_vote(const vote_request& p2a) const {
  if (is_truncated(p2a.slot)) // Truncated slots count as accepted with the current ballot.
    return p2a.requested == ballot_ ? std::optional{truncated_vote_record()} : std::nullopt;
  auto* known = accepted_.find(p2a.slot);
  return known && known->under == p2a.requested ? std::optional{known->record} : std::nullopt;
}

/// Writes no log record, so retransmissions do not add load to a slow disk, and work on a full one.
void acceptor::repeat_vote(const vote_request& p2a, record_number record) {
  leader_ = current_sender();
  mark_rare<"acceptor: votes for a truncated slot">(is_truncated(p2a.slot));
  if (is_truncated(p2a.slot))
    replies_.accept(leader_, p2a.requested, p2a.slot, p2a.ack_offset, record);
  else
    replies_.accept_again(leader_, p2a.requested, p2a.slot, p2a.ack_offset, record);
}

std::optional<acceptor::obstacle> acceptor::cannot_promise_now(ballot requested) const {
  if (requested == ballot_)
    return std::nullopt; // Already promised.
  if (!has_space_for_promise())
    return obstacle::full_disk;
  if (lease_forbids(requested))
    return obstacle::lease;
  return std::nullopt;
}

std::optional<acceptor::obstacle> acceptor::cannot_vote_now(const vote_request& p2a, size_t pvalue_bytes) const {
  if (p2a.requested > ballot_ && lease_forbids(p2a.requested)) // A vote implies a promise.
    return obstacle::lease;
  if (p2a.slot == 0)
    return obstacle::invalid_slot;
  auto fits =
    is_truncated(p2a.slot) ? has_space_for_promise() : log_->has_space(record_kind::pvalue, pvalue_bytes, disk_space_.full());
  return fits ? std::nullopt : std::optional{obstacle::full_disk};
}

void acceptor::withhold_promise(const message<schema::P1a>& request, const caf::strong_actor_ptr& from, obstacle reason) {
  auto requested = ballot_of(request->getBallot());
  mark_rare<"acceptor: delays a promise for a lease">(reason == obstacle::lease);
  if (reason == obstacle::full_disk)
    events_.ignored("p1a", "the disk is full", {{"ballot", requested}});
  else if (wait_for_lease({requested, request, from}))
    events_.delayed("p1a", "another leader holds a lease", {{"ballot", requested}, {"lease", lease_.holder()}});
  else
    events_.ignored("p1a", "a higher ballot is waiting for the lease to end",
                    {{"ballot", requested}, {"waiting", blocked_->requested}});
}

/// Acknowledges the bytes of the p2a without voting. The leader retransmits it.
void acceptor::withhold_vote(const vote_request& p2a, obstacle reason) {
  switch (reason) {
    case obstacle::lease:
      events_.refused("p2a", "another leader holds a lease",
                      {{"slot", p2a.slot}, {"ballot", p2a.requested}, {"lease", lease_.holder()}});
      replies_.decline(current_sender(), p2a.ack_offset);
      wait_for_lease({p2a.requested, {}, {}});
      break;
    case obstacle::full_disk:
      mark_rare<"acceptor: has no space for a pvalue">();
      events_.refused("p2a", "the disk is full", {{"slot", p2a.slot}, {"ballot", p2a.requested}});
      leader_ = current_sender();
      replies_.decline(leader_, p2a.ack_offset);
      break;
    case obstacle::invalid_slot:
      leader_ = current_sender();
      refuse(p2a, "slots start at 1");
      break;
  }
}

} // namespace synod
