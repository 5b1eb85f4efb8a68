// Retransmitted p2a's, and ballots that are high enough but get no promise or vote now, because of a lease or a full disk.
#include "synod/actors/acceptor/acceptor.hpp"
#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/actors/role/diagnostics/simulator_hooks.hpp"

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

std::optional<acceptor::withhold_reason> acceptor::cannot_promise_now(ballot requested) const {
  if (requested == ballot_)
    return std::nullopt; // Already promised.
  if (!has_space_for_promise())
    return withhold_reason::full_disk;
  if (lease_forbids(requested))
    return withhold_reason::lease;
  return std::nullopt;
}

std::optional<acceptor::withhold_reason> acceptor::cannot_vote_now(const vote_request& p2a, size_t pvalue_bytes) const {
  if (p2a.requested > ballot_ && lease_forbids(p2a.requested)) // A vote implies a promise.
    return withhold_reason::lease;
  if (p2a.slot == 0)
    return withhold_reason::invalid_slot;
  auto fits =
    is_truncated(p2a.slot) ? has_space_for_promise() : log_->has_space(record_kind::pvalue, pvalue_bytes, disk_space_.full());
  return fits ? std::nullopt : std::optional{withhold_reason::full_disk};
}

void acceptor::withhold_promise(const message<schema::P1a>& request, const caf::strong_actor_ptr& from, withhold_reason reason) {
  auto requested = ballot_of(request->getBallot());
  mark_rare<"acceptor: delays a promise for a lease">(reason == withhold_reason::lease);
  if (reason == withhold_reason::full_disk)
    events_.ignored("p1a", "the disk is full", {{"ballot", requested}});
  else if (wait_for_lease({requested, request, from}))
    events_.delayed("p1a", "another leader holds a lease", {{"ballot", requested}, {"lease", lease_.holder()}});
  else
    events_.ignored("p1a", "a higher ballot is waiting for the lease to end",
                    {{"ballot", requested}, {"waiting", blocked_->requested}});
}

/// Acknowledges the bytes of the p2a without voting. The leader sends reminders until the acceptor can vote.
void acceptor::withhold_vote(const vote_request& p2a, withhold_reason reason) {
  switch (reason) {
    case withhold_reason::lease:
      events_.refused("p2a", "another leader holds a lease",
                      {{"slot", p2a.slot}, {"ballot", p2a.requested}, {"lease", lease_.holder()}});
      replies_.decline(current_sender(), p2a.ack_offset);
      wait_for_lease({p2a.requested, {}, {}});
      break;
    case withhold_reason::full_disk:
      mark_rare<"acceptor: has no space for a pvalue">();
      events_.refused("p2a", "the disk is full", {{"slot", p2a.slot}, {"ballot", p2a.requested}});
      leader_ = current_sender();
      replies_.decline(leader_, p2a.ack_offset);
      break;
    case withhold_reason::invalid_slot:
      leader_ = current_sender();
      refuse(p2a, "slots start at 1");
      break;
  }
}

// -- leases -------------------------------------------------------------------

namespace {

// The timer's clock may run faster than the lease's clock. A minimum delay prevents a busy loop.
constexpr granted_lease::time min_lease_timer_delay = std::chrono::milliseconds{1};

} // namespace

void acceptor::on_ask_lease(const message<schema::AskLease>& request) {
  report_lease_expiry();
  auto by = ballot_of(request->getBallot());
  if (request->getReleases())
    return release_lease(by);
  retry_blocked_ballot();
  if (!lease_.enabled())
    return events_.ignored("lease request", "leases are disabled", {{"ballot", by}});
  // This acceptor missed the leader's p1a. Without writes, no p2a would raise its ballot, and it would never grant a lease.
  if (by > ballot_ && by.round <= max_round && !cannot_promise_now(by)) {
    promise(by);
    sync_soon();
  }
  if (by != ballot_)
    return events_.ignored("lease request", by < ballot_ ? "a higher ballot was promised" : "the ballot cannot be promised now",
                           {{"ballot", by}, {"promised", ballot_}});
  if (by != replies_.durable_ballot()) // After a restart, only the durable ballot identifies the lease holder.
    return events_.ignored("lease request", "the promise is not durable", {{"ballot", by}});
  leader_ = current_sender();
  if (blocked_) { // Renewals would block the other leader forever.
    events_.refused("lease request", "a higher ballot is waiting for the lease to end",
                    {{"ballot", by}, {"waiting", blocked_->requested}});
    return send_lease(leader_, request->getRequestedAt(), blocked_->requested);
  }
  auto now = environment_->boot_clock();
  check_invariant(!lease_.forbids(by, now), "lease", "ballot {} is granted a lease while ballot {} holds one", to_string(by),
                  to_string(lease_.holder()));
  if (lease_.holder() != by || lease_.left(now).count() == 0)
    events_.changed("bound by a lease", "the leader requested one", {{"leader", node_ref{by.leader}}, {"ballot", by}});
  lease_.grant(by, now);
  send_lease(leader_, request->getRequestedAt(), {});
}

void acceptor::release_lease(ballot by) {
  if (lease_.release(by))
    events_.changed("free of the lease", "the holder released it", {{"ballot", by}});
  else
    events_.ignored("lease release", "this ballot does not hold the lease", {{"ballot", by}, {"lease", lease_.holder()}});
  retry_blocked_ballot();
}

void acceptor::report_lease_expiry() {
  if (events_.enabled() && lease_.enabled() && lease_.take_expiry(environment_->boot_clock()))
    events_.changed("free of the lease", "the lease expired", {{"ballot", lease_.holder()}});
}

void acceptor::send_lease(const caf::strong_actor_ptr& to, int64_t requested_at, ballot waiting_ballot) {
  builder<schema::Lease> reply;
  reply->setAcceptor(options_.node);
  write(ballot_, reply->initBallot());
  reply->setRequestedAt(requested_at);
  write(waiting_ballot, reply->initWaitingBallot());
  send(caf::actor_cast<leader_actor>(to), reply.finish());
}

bool acceptor::lease_forbids(ballot requested) const {
  return lease_.enabled() && lease_.forbids(requested, environment_->boot_clock());
}

/// Keeps the highest waiting ballot, and notifies the lease holder so that it can release the lease early.
bool acceptor::wait_for_lease(blocked_ballot candidate) {
  if (blocked_ && blocked_->requested > candidate.requested)
    return false;
  if (leader_)
    send_lease(leader_, 0, candidate.requested);
  if (blocked_ && blocked_->request && blocked_->requested < candidate.requested)
    events_.ignored("p1a", "a higher ballot replaced it while it waited for the lease to end",
                    {{"ballot", blocked_->requested}, {"waiting", candidate.requested}});
  if (!blocked_ || blocked_->requested < candidate.requested || candidate.request)
    blocked_ = std::move(candidate);
  retry_blocked_ballot();
  return true;
}

void acceptor::on_lease_timer() {
  is_lease_timer_pending_ = false;
  retry_blocked_ballot();
}

/// Handles the waiting p1a if the lease has ended or the acceptor's ballot has overtaken it. Otherwise sets a timer.
void acceptor::retry_blocked_ballot() {
  if (!blocked_)
    return;
  if (blocked_->requested > ballot_ && lease_forbids(blocked_->requested)) {
    if (!std::exchange(is_lease_timer_pending_, true))
      delayed_send(this, std::max(lease_.left(environment_->boot_clock()), min_lease_timer_delay), lease_atom_v);
    return;
  }
  auto next = *std::exchange(blocked_, std::nullopt);
  if (next.request)
    on_p1a(next.request, next.from);
}

} // namespace synod
