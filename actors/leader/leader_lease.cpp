// Part of class leader: acquiring the lease, and publishing it to the local replica.
#include "synod/actors/leader/leader.hpp"

#include <spdlog/spdlog.h>

namespace synod {

// A leader without promises from the latest configuration does not renew, because it is about to lose its ballot.
void leader::ask_for_lease(active& leading) {
  if (!leading.lease.enabled())
    return;
  auto now = environment_->boot_clock();
  if (!leading.lease.due(now) || leading.configuration != peers_->members.latest().number())
    return;
  leading.lease.on_requested(now);
  send_ask_lease(now.count(), false);
}

// Saves other leaders the wait for the expiry. The local replica must be notified before the acceptors release the lease.
void leader::give_up_lease(active& leading) {
  if (!leading.lease.enabled())
    return;
  send_leased(leading, lease::time{0}, 0);
  send_ask_lease(0, true);
}

void leader::report_lease_end(active& leading) {
  auto held = events_.enabled() && leading.lease.enabled() && holds_lease(leading);
  if (!std::exchange(leading.lease_was_held, held) || held)
    return;
  auto reconfigured = leading.configuration != peers_->members.latest().number();
  events_.changed("without a lease", reconfigured ? "the configuration changed" : "the lease expired", {{"ballot", ballot_}});
}

void leader::send_ask_lease(int64_t number, bool releases) {
  builder<schema::AskLease> request;
  write(ballot_, request->initBallot());
  request->setRequestedAt(number);
  request->setReleases(releases);
  auto built = request.finish();
  for (auto& to : peers_->acceptors)
    send(to.handle, built);
}

// Lease: an acceptor grants the lease, or reports that a higher ballot waits for its expiry.
void leader::on_lease(const message<schema::Lease>& grant) {
  auto* leading = std::get_if<active>(&state_);
  if (!leading || ballot_of(grant->getBallot()) != ballot_)
    return events_.ignored("Lease", "its ballot is not active", {{"acceptor", node_ref{grant->getAcceptor()}}});
  if (auto waits = ballot_of(grant->getWaitingBallot()); waits != ballot{})
    return on_preempted(waits);
  report_lease_end(*leading); // The grant would hide an expiry since the last tick.
  if (!leading->lease.granted(grant->getAcceptor(), lease::time{grant->getRequestedAt()}, environment_->boot_clock()))
    events_.ignored("Lease", "its request time is in the future", {{"acceptor", node_ref{grant->getAcceptor()}}});
  publish_lease(*leading);
  if (!leading->lease_logged && holds_lease(*leading)) {
    leading->lease_logged = true;
    environment_->log().info("leader holds the lease under ballot {}", to_string(ballot_));
  }
}

// Before the expiry, no other leader's ballot is adopted for an undecided slot. The exception is a later configuration that this
// leader does not know. That is safe: the slot that decided it is below the published slot limit, and a replica that performs
// this slot repeats its reads.
lease::time leader::holds_lease_until(const active& leading) const {
  auto& members = peers_->members;
  if (!leading.lease.enabled() || leading.configuration != members.latest().number())
    return lease::time{0};
  return leading.lease.held_until(
    [&](const node_set& granting) { return members.promises_need_one_of(granting, leading.decided.below()); });
}

// Every slot that may be decided is below the free slot. While the leader cannot decide its proposals, reads would wait for them
// indefinitely. The lease is then withheld, so that the replica asks the acceptors.
void leader::publish_lease(active& leading) {
  report_lease_end(leading);
  auto until = leading.blocking.empty() && !stalled(leading) ? holds_lease_until(leading) : lease::time{0};
  send_leased(leading, until > environment_->boot_clock() ? until : lease::time{0}, leading.free_slot());
}

// Must run before the p2a is sent, so that local reads see every slot that may be decided.
void leader::publish_lease_limit(active& leading, slot_number slot) {
  if (!leading.published_lease || slot <= leading.published_lease->getFreeSlot())
    return;
  lease::time until{leading.published_lease->getUntil()};
  if (until.count() > 0 && environment_->boot_clock() < until)
    send_leased(leading, until, slot);
}

// Sends only changes. If `until` is 0, the lease is not held and `free_slot` is irrelevant.
void leader::send_leased(active& leading, lease::time until, slot_number free_slot) {
  auto* to = peers_->replicas.find(options_.node);
  auto published_until = leading.published_lease ? leading.published_lease->getUntil() : 0;
  if (!to || (until.count() == published_until && (published_until == 0 || free_slot == leading.published_lease->getFreeSlot())))
    return;
  if (published_until == 0)
    events_.changed("allowing local reads", "the lease is held", {{"ballot", ballot_}});
  else if (until.count() == 0)
    events_.changed("forbidding local reads", "the lease has ended, or the leader cannot decide slots", {{"ballot", ballot_}});
  builder<schema::Leased> leased;
  leased->setUntil(until.count());
  leased->setFreeSlot(free_slot);
  leased->setConfiguration(leading.configuration);
  leading.published_lease = leased.finish();
  send(to->handle, leading.published_lease);
}

} // namespace synod
