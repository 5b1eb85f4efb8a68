// The slot for which a leader's scouts wait because of damaged logs.
#pragma once

#include "synod/actors/role/backoff.hpp"
#include "synod/messages/ballot.hpp"

namespace synod {

/// Decides when `slot_in_doubt` is a problem for the operator. A short wait is normal, because an undamaged acceptor may answer
/// last. A report expires, because a replica that gets a snapshot does not cancel its DecideAgain.
class blocked_slot {
public:
  using time_point = backoff::time_point;

  static constexpr std::chrono::seconds min_wait{1}, lifetime{5};

  void note(slot_number slot, time_point now) {
    if (now - noted_ >= lifetime) // Another slot continues the wait, because each p1b of a repeated recovery may change it.
      since_ = now;
    slot_ = slot;
    noted_ = now;
  }

  /// Returns the slot, or 0 if there is no problem.
  slot_number get(time_point now) const { return noted_ - since_ >= min_wait && now - noted_ < lifetime ? slot_ : 0; }

private:
  slot_number slot_ = 0;
  time_point since_{};
  time_point noted_{};
};

} // namespace synod
