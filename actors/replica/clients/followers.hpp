// Actors that subscribe to a replica's decisions.
#pragma once

#include "synod/actors/replica/clients/clients.hpp"

#include <algorithm>
#include <cstdint>
#include <vector>

namespace synod {

/// A follower is an actor that receives each decision when the replica performs it. It is not a Paxos role.
///
/// Each follower chooses a window of unacknowledged bytes, which also covers replies to its own requests (`clients` counts both).
/// Decisions that do not fit are skipped, and the follower sees a gap in the slots. Acks are cumulative, so a lost ack is
/// harmless.
///
/// Bounds: `max_followers`; further ones receive nothing. In flight to each follower: its window as capped by `clients`, plus one
/// probe per second.
class followers {
public:
  using follower = clients::client;
  using time_point = clients::time_point;

  static constexpr size_t max_followers = 64;

  explicit followers(clients& counted) : clients_{counted} {}

  /// Adds a follower or updates its window. Returns true if it was added; call `forget` when it terminates.
  bool follow(const follower& handle, uint64_t window_bytes) {
    auto known = std::find_if(all_.begin(), all_.end(), [&](auto& follower) { return follower.handle == handle; });
    auto fresh = known == all_.end();
    if (fresh && all_.size() == max_followers)
      return false;
    if (fresh)
      all_.push_back({handle, window_bytes});
    else
      known->window_bytes = window_bytes;
    return fresh;
  }

  bool has(const follower& handle) const {
    return std::any_of(all_.begin(), all_.end(), [&](auto& follower) { return follower.handle == handle; });
  }

  void forget(const caf::actor_addr& ended) {
    std::erase_if(all_, [&](auto& follower) { return follower.handle->address() == ended; });
  }

  /// Calls `send(follower, ack_offset)` for each follower whose window allows `bytes` more. Returns the number of skipped
  /// followers.
  template <class Send>
  size_t next(uint64_t bytes, time_point now, Send send) {
    size_t skipped = 0;
    for (auto& follower : all_)
      if (clients_.fits_window(follower.handle, bytes, follower.window_bytes, now))
        send(follower.handle, clients_.sent(follower.handle, bytes, now).ack_offset);
      else
        ++skipped;
    return skipped;
  }

  size_t size() const { return all_.size(); }
  void clear() { all_.clear(); }

private:
  struct entry {
    follower handle;
    uint64_t window_bytes;
  };

  clients& clients_;
  std::vector<entry> all_;
};

} // namespace synod
