#include "synod/actors/leader/lease_service.hpp"

#include <spdlog/spdlog.h>

namespace synod {

// A leader without promises from the latest configuration does not renew, because it is about to lose its ballot.
message<schema::AskLease> lease_service::renew(const configurations& members) {
  auto now = host_.boot_clock();
  if (!grants_.due(now) || configuration_ != members.latest().number())
    return {};
  grants_.on_requested(now);
  builder<schema::AskLease> request;
  write(ballot_, request->initBallot());
  request->setRequestedAt(now.count());
  return request.finish();
}

message<schema::AskLease> lease_service::release() const {
  if (!grants_.enabled())
    return {};
  builder<schema::AskLease> request;
  write(ballot_, request->initBallot());
  request->setReleases(true);
  return request.finish();
}

void lease_service::on_grant(schema::Lease::Reader grant, undecided_slots slots) {
  report_end(slots); // The grant would hide an expiry since the last tick.
  if (!grants_.granted(grant.getAcceptor(), lease::time{grant.getRequestedAt()}, host_.boot_clock()))
    events_.ignored("Lease", "its request time is in the future", {{"acceptor", node_ref{grant.getAcceptor()}}});
  if (!was_logged_ && is_held(slots)) {
    was_logged_ = true;
    host_.log().info("leader holds the lease");
  }
}

void lease_service::report_end(undecided_slots slots) {
  auto held = events_.enabled() && is_held(slots);
  if (!std::exchange(was_held_, held) || held)
    return;
  auto reconfigured = configuration_ != slots.members.latest().number();
  events_.changed("without a lease", reconfigured ? "the configuration changed" : "the lease expired", {{"ballot", ballot_}});
}

// Before the expiry, no other leader's ballot is adopted for an undecided slot. The exception is a later configuration that this
// leader does not know. That is safe: the slot that decided it is below the published slot limit, and a replica that performs
// this slot repeats its reads.
lease::time lease_service::held_until(undecided_slots slots) const {
  if (!grants_.enabled() || configuration_ != slots.members.latest().number())
    return lease::time{0};
  return grants_.held_until([&](const node_set& granting) { return slots.members.promises_need_one_of(granting, slots.first); });
}

message<schema::Leased> lease_service::publish(undecided_slots slots, slot_number free_slot) {
  auto until = held_until(slots);
  return until > host_.boot_clock() ? change_to(until, free_slot) : withdraw();
}

message<schema::Leased> lease_service::raise_limit(slot_number free_slot) {
  if (published_until_.count() == 0 || free_slot <= published_free_slot_ || host_.boot_clock() >= published_until_)
    return {};
  return change_to(published_until_, free_slot);
}

message<schema::Leased> lease_service::change_to(lease::time until, slot_number free_slot) {
  if (until == published_until_ && (until.count() == 0 || free_slot == published_free_slot_))
    return {};
  if (published_until_.count() == 0)
    events_.changed("allowing leased reads", "the lease is held", {{"ballot", ballot_}});
  else if (until.count() == 0)
    events_.changed("forbidding leased reads", "the lease has ended, or the leader cannot decide slots", {{"ballot", ballot_}});
  published_until_ = until;
  published_free_slot_ = free_slot;
  builder<schema::Leased> leased;
  leased->setUntil(until.count());
  leased->setFreeSlot(free_slot);
  leased->setConfiguration(configuration_);
  return leased.finish();
}

} // namespace synod
