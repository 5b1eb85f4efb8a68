// Counts recent elections with one cause.
#pragma once

#include "synod/messages/leadership.capnp.h"

#include <caf/actor_clock.hpp>

#include <algorithm>
#include <chrono>

namespace synod {

/// The state of a backoff that all leaders share. A new leader's pongs carry it, and the others copy it once for each ballot.
/// The count stops at `max_count`, and returns to 0 after `memory` without such an election.
class election_count {
public:
  using time_point = caf::actor_clock::time_point;
  using milliseconds = std::chrono::milliseconds;
  static constexpr unsigned max_count = 5;

  explicit election_count(milliseconds memory) : memory_{memory} {}

  unsigned get(time_point now) const { return age(now) < memory_ ? count_ : 0; }
  /// Returns the time since the latest election, which has a meaning only if `get` is not 0.
  milliseconds age(time_point now) const { return std::chrono::floor<milliseconds>(now - latest_); }

  void add(time_point now) {
    count_ = std::min(get(now) + 1, max_count);
    latest_ = now;
  }

  void write(schema::ElectionCount::Builder to, time_point now) const {
    to.setCount(static_cast<uint8_t>(get(now)));
    to.setAge(get(now) == 0 ? 0 : static_cast<uint32_t>(age(now).count()));
  }
  void read(schema::ElectionCount::Reader from, time_point now) {
    count_ = std::min<unsigned>(from.getCount(), max_count);
    latest_ = now - milliseconds{from.getAge()};
  }

private:
  milliseconds memory_;
  unsigned count_ = 0;
  time_point latest_{};
};

} // namespace synod
