// Acquires the lease of one ballot, and publishes it to the local replica.
#pragma once

#include "synod/actors/leader/lease.hpp"
#include "synod/actors/role/environment.hpp"
#include "synod/messages/roles.hpp"

namespace synod {

/// Builds AskLease for the acceptors, and Leased for the local replica, which then reads without asking acceptors. `lease` counts
/// the grants. Functions return a null message if there is nothing to send.
///
/// Bound: one grant for each acceptor.
class lease_service {
public:
  /// The slots for which the lease must exclude other leaders.
  struct undecided_slots {
    const configurations& members;
    slot_number first;
  };

  /// `configuration` is the latest one that has promised the ballot. `host` must outlive this object.
  lease_service(environment& host, lease::terms terms, ballot adopted, uint64_t configuration)
    : host_{host}, ballot_{adopted}, configuration_{configuration}, grants_{terms} {}

  /// Returns the next request if one is due.
  message<schema::AskLease> renew(const configurations& members);
  /// Saves other leaders the wait for the expiry. Send the result of `withdraw` first.
  message<schema::AskLease> release() const;
  void on_grant(schema::Lease::Reader grant, undecided_slots slots);
  bool is_held(undecided_slots slots) const { return grants_.enabled() && host_.boot_clock() < held_until(slots); }
  /// Reports an event if the lease has ended since the last call.
  void report_end(undecided_slots slots);

  /// Returns the expiry time if it has changed. Leased reads wait for all slots below `free_slot`.
  message<schema::Leased> publish(undecided_slots slots, slot_number free_slot);
  /// Raises the published free slot. Send the result before the p2a, so that leased reads see every slot that may be decided.
  message<schema::Leased> raise_limit(slot_number free_slot);
  /// Forbids leased reads until the next `publish`.
  message<schema::Leased> withdraw() { return change_to(lease::time{0}, 0); }
  /// Call when the local replica connects or disconnects.
  void forget_published() { published_until_ = {}; }

private:
  lease::time held_until(undecided_slots slots) const;
  message<schema::Leased> change_to(lease::time until, slot_number free_slot);

  environment& host_;
  event_reporter events_{host_, "leader"};
  ballot ballot_;
  uint64_t configuration_;
  lease grants_;
  lease::time published_until_{0}; // 0: leased reads are forbidden
  slot_number published_free_slot_ = 0;
  bool was_logged_ = false;
  bool was_held_ = false; // at the last `report_end`
};

} // namespace synod
