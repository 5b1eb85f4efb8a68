// The slot for which a leader's scouts wait because of damaged logs.
#pragma once

#include "synod/actors/role/flow/backoff.hpp"
#include "synod/messages/ballot.hpp"

namespace synod {

/// Decides when `slot_in_doubt` is a problem for the operator. A short wait is normal, because an undamaged acceptor may answer
/// last. A report expires, because a replica that gets a snapshot does not cancel its DecideAgain.
class blocked_slot {
public:
  using time_point = backoff::time_point;

  static constexpr std::chrono::seconds min_wait{1}, lifetime{5};

  enum class task { election, recovery };

  void note(slot_number slot, task waiting, time_point now) {
    if (now - noted_ >= lifetime) // Another slot continues the wait, because each p1b of a repeated recovery may change it.
      since_ = now;
    slot_ = slot;
    waiting_ = waiting;
    noted_ = now;
  }

  /// An election skips decided slots, so it says nothing about a recovery. A blocked recovery even causes repeated elections.
  void on_adopted(task finished) {
    if (finished == task::recovery || waiting_ == task::election)
      *this = {};
  }

  /// Returns the slot, or 0 if there is no problem.
  slot_number get(time_point now) const { return noted_ - since_ >= min_wait && now - noted_ < lifetime ? slot_ : 0; }

private:
  slot_number slot_ = 0;
  task waiting_ = task::election;
  time_point since_{};
  time_point noted_{};
};

} // namespace synod
