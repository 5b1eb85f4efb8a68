// An acceptor's side of a lease.
#pragma once

#include "synod/messages/ballot.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace synod {

/// The lease that an acceptor has granted to the active leader. Until it expires, the acceptor promises no ballot to another
/// node's leader. With a quorum of such grants, only the holder can get slots decided (actors/leader/lease.hpp). The lease starts
/// when the request arrives, and is measured with the local clock.
///
/// Leases are not persisted. After a restart, the acceptor assumes that it has just granted a lease for its promised ballot. The
/// holder's own higher ballots are not blocked, because a leader never uses two ballots at once, even across restarts.
class granted_lease {
public:
  using time = std::chrono::nanoseconds; ///< of environment::boot_clock

  /// A `length` of 0 disables leases. `promised` is the ballot recovered from the log.
  granted_lease(std::chrono::milliseconds length, ballot promised, time now) : length_{length} {
    if (promised != ballot{})
      grant(promised, now);
  }

  bool enabled() const { return length_.count() > 0; }

  /// Grants or renews the lease. `to` must be the acceptor's current ballot, and durable.
  void grant(ballot to, time now) {
    to_ = to;
    until_ = now + length_;
  }

  /// Releases the lease if `by` belongs to the holder and is at least the lease's ballot.
  /// Returns whether this was the case.
  bool release(ballot by) {
    auto is_holder = by.leader == to_.leader && by >= to_;
    if (is_holder)
      until_ = time::min();
    return is_holder;
  }

  /// Returns true once for each lease that has expired without a release.
  bool take_expiry(time now) { return until_ != time::min() && now >= until_ && std::exchange(last_expiry_, until_) != until_; }

  /// Returns whether the lease forbids promising `requested` now.
  bool forbids(ballot requested, time now) const { return now < until_ && requested.leader != to_.leader; }
  time left(time now) const { return std::max(time{0}, std::max(until_, now) - now); }
  ballot holder() const { return to_; }

private:
  std::chrono::milliseconds length_;
  ballot to_;
  time until_ = time::min();
  time last_expiry_ = time::min(); // returned by `take_expiry`
};

} // namespace synod
