// Flow control from a replica to its clients.
#pragma once

#include "synod/actors/role/flow_control.hpp"

#include <caf/all.hpp>

#include <algorithm>
#include <cstdint>
#include <unordered_map>
#include <utility>
#include <vector>

namespace synod {

/// Counts each client's unacknowledged reply bytes, so that a slow client cannot exhaust the replica's memory.
///
/// Bounds, by the unacknowledged bytes of a client:
/// - From `limit_bytes`, answers to its reads wait. One message per second is still sent, in case acks were lost. While the
///   client keeps acknowledging, the replica also stops performing slots, for at most `max_pause`.
/// - From 8 times the limit, new requests are refused. Results are replaced by an error that says that the command was performed.
/// - From 10 times the limit, even refusals are not sent.
///
/// At most `max_clients` are tracked. Requests from further clients are not accepted.
class clients {
public:
  using client = caf::strong_actor_ptr; ///< used as a key; this class sends nothing
  using time_point = caf::actor_clock::time_point;

  static constexpr size_t most = 4096;

  explicit clients(uint64_t limit_bytes) : limit_bytes_{limit_bytes} {}

  bool has_room_for_answers(const client& whom, time_point now) const {
    if (is_owed_below(whom, limit_bytes_))
      return true;
    auto known = all_.find(whom);
    return known != all_.end() && now - known->second.last >= probe_interval;
  }
  /// Returns whether `bytes` fit into a follower's window, or a probe is due. The window is capped at half of `limit_bytes`, so
  /// that following does not delay replies or slots.
  bool has_room_for(const client& whom, uint64_t bytes, uint64_t window_bytes, time_point now) const {
    auto known = all_.find(whom);
    if (known == all_.end())
      return all_.size() < most;
    auto owed = known->second.owed();
    return owed == 0 || owed + bytes <= std::min(window_bytes, limit_bytes_ / 2) || now - known->second.last >= probe_interval;
  }
  bool has_room_for_responses(const client& whom) const { return is_owed_below(whom, 8 * limit_bytes_); }
  bool has_room_for_refusals(const client& whom) const { return is_owed_below(whom, 10 * limit_bytes_); }

  /// Returns true if the replica should pause for a client that is over the limit but is acknowledging.
  bool catches_up(time_point now) const {
    return std::any_of(all_.begin(), all_.end(), [&](auto& x) {
      return x.second.owed() >= limit_bytes_ && now - x.second.taking < taking_interval && now - x.second.much_since < max_pause;
    });
  }
  static constexpr std::chrono::seconds max_pause{2};

  struct sending {
    uint64_t ack_offset;
    bool fresh; ///< the client is new: call `forget` when it terminates
  };
  /// Counts a message of `bytes`. Returns the ack offset to put into it.
  sending sent(const client& whom, uint64_t bytes, time_point now) {
    auto known = all_.find(whom);
    auto fresh = known == all_.end() && all_.size() < most;
    if (fresh)
      known = all_.emplace(whom, entry{}).first;
    if (known == all_.end())
      return {0, false}; // The table is full, so this message is not counted.
    known->second.used = true;
    known->second.last = now;
    if (known->second.owed() == 0)
      known->second.taking = now;
    if (known->second.owed() < limit_bytes_)
      known->second.much_since = now;
    return {known->second.sent += bytes, fresh};
  }

  /// Records that the client has received everything up to `ack_offset`. Ignores old and impossible offsets.
  void received(const client& whom, uint64_t ack_offset, time_point now) {
    auto known = all_.find(whom);
    if (known == all_.end() || ack_offset > known->second.sent || ack_offset <= known->second.received)
      return;
    known->second.received = ack_offset;
    known->second.taking = now;
  }

  void forget(const caf::actor_addr& ended) {
    std::erase_if(all_, [&](auto& each) { return each.first->address() == ended; });
  }

  /// Removes and returns the clients that have acknowledged everything and were sent nothing since the last call.
  std::vector<client> forget_idle() {
    std::vector<client> idle;
    for (auto each = all_.begin(); each != all_.end();) {
      auto keep = std::exchange(each->second.used, false) || each->second.owed() > 0;
      if (!keep)
        idle.push_back(each->first);
      each = keep ? std::next(each) : all_.erase(each);
    }
    return idle;
  }

  bool knows(const client& whom) const { return all_.contains(whom); }
  size_t size() const { return all_.size(); }
  uint64_t max_unacknowledged_bytes() const {
    uint64_t found = 0;
    for (auto& [whom, x] : all_)
      found = std::max(found, x.owed());
    return found;
  }
  void clear() { all_.clear(); }

private:
  static constexpr std::chrono::seconds probe_interval{1};
  static constexpr std::chrono::milliseconds taking_interval{250}; // a few ticks; a healthy client acknowledges on each tick

  bool is_owed_below(const client& whom, uint64_t bytes) const {
    auto known = all_.find(whom);
    return known == all_.end() ? all_.size() < most : known->second.owed() < bytes;
  }

  struct entry {
    uint64_t sent = 0;
    uint64_t received = 0;
    time_point last{};
    time_point taking{};     // the last ack, or the first send after everything was acknowledged
    time_point much_since{}; // the last send that started below the limit
    bool used = false;       // since the last `forget_idle`
    uint64_t owed() const { return sent - received; }
  };
  uint64_t limit_bytes_;
  std::unordered_map<client, entry> all_;
};

} // namespace synod
