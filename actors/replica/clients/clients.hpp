// Flow control from a replica to its clients.
#pragma once

#include "synod/actors/role/flow/flow_control.hpp"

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

  static constexpr size_t max_clients = 4096;

  explicit clients(uint64_t limit_bytes) : limit_bytes_{limit_bytes} {}

  bool can_send_query_replies(const client& handle, time_point now) const {
    if (is_below(handle, limit_bytes_))
      return true;
    auto known = all_.find(handle);
    return known != all_.end() && now - known->second.last_send >= probe_interval;
  }
  /// Returns whether `bytes` fit into a learner's window, or a probe is due. The window is capped at half of `limit_bytes`, so
  /// that a learner's unacknowledged decisions neither delay its replies nor pause the replica.
  bool fits_window(const client& handle, uint64_t bytes, uint64_t window_bytes, time_point now) const {
    auto known = all_.find(handle);
    if (known == all_.end())
      return all_.size() < max_clients;
    auto unacknowledged = known->second.unacknowledged();
    return unacknowledged == 0 || unacknowledged + bytes <= std::min(window_bytes, limit_bytes_ / 2)
           || now - known->second.last_send >= probe_interval;
  }
  bool can_send_command_replies(const client& handle) const { return is_below(handle, 8 * limit_bytes_); }
  bool can_send_refusals(const client& handle) const { return is_below(handle, 10 * limit_bytes_); }

  /// Returns true if the replica should pause for a client that is over the limit but is acknowledging.
  bool should_pause(time_point now) const {
    return now < latest_pause_end_
           && std::any_of(
             all_.begin(), all_.end(),
             [&](auto& entry) {
               return entry.second.unacknowledged() >= limit_bytes_ && now - entry.second.last_ack < ack_timeout
                      && now - entry.second.last_below_limit < max_pause;
             });
  }
  static constexpr std::chrono::seconds max_pause{2};

  struct send_result {
    uint64_t ack_offset;
    bool fresh; ///< the client is new: call `forget` when it terminates
  };
  /// Counts a message of `bytes`. Returns the ack offset to put into it.
  send_result sent(const client& handle, uint64_t bytes, time_point now) {
    auto known = all_.find(handle);
    auto fresh = known == all_.end() && all_.size() < max_clients;
    if (fresh)
      known = all_.emplace(handle, entry{}).first;
    if (known == all_.end())
      return {0, false}; // The table is full, so this message is not counted.
    known->second.used = true;
    known->second.last_send = now;
    if (known->second.unacknowledged() == 0)
      known->second.last_ack = now;
    if (known->second.unacknowledged() < limit_bytes_)
      known->second.last_below_limit = now;
    known->second.sent += bytes;
    if (known->second.unacknowledged() >= limit_bytes_)
      latest_pause_end_ = std::max(latest_pause_end_, known->second.last_below_limit + max_pause);
    return {known->second.sent, fresh};
  }

  /// Records that the client has received everything up to `ack_offset`. Returns false for an old or impossible offset.
  bool received(const client& handle, uint64_t ack_offset, time_point now) {
    auto known = all_.find(handle);
    if (known == all_.end() || ack_offset > known->second.sent || ack_offset <= known->second.received)
      return false;
    known->second.received = ack_offset;
    known->second.last_ack = now;
    return true;
  }

  void forget(const caf::actor_addr& ended) {
    std::erase_if(all_, [&](auto& entry) { return entry.first->address() == ended; });
  }

  /// Removes and returns the clients that have acknowledged everything and were sent nothing since the last call.
  std::vector<client> forget_idle() {
    std::vector<client> idle;
    for (auto position = all_.begin(); position != all_.end();) {
      auto keep = std::exchange(position->second.used, false) || position->second.unacknowledged() > 0;
      if (!keep)
        idle.push_back(position->first);
      position = keep ? std::next(position) : all_.erase(position);
    }
    return idle;
  }

  bool knows(const client& handle) const { return all_.contains(handle); }
  size_t size() const { return all_.size(); }
  uint64_t max_unacknowledged_bytes() const {
    uint64_t largest = 0;
    for (auto& [handle, client] : all_)
      largest = std::max(largest, client.unacknowledged());
    return largest;
  }
  void clear() { all_.clear(); }

private:
  static constexpr std::chrono::seconds probe_interval{1};
  static constexpr std::chrono::milliseconds ack_timeout{250}; // a few ticks; a healthy client acknowledges on each tick

  bool is_below(const client& handle, uint64_t bytes) const {
    auto known = all_.find(handle);
    return known == all_.end() ? all_.size() < max_clients : known->second.unacknowledged() < bytes;
  }

  struct entry {
    uint64_t sent = 0;
    uint64_t received = 0;
    time_point last_send{};
    time_point last_ack{};         // the last ack, or the first send after everything was acknowledged
    time_point last_below_limit{}; // the last send that started below the limit
    bool used = false;             // since the last `forget_idle`
    uint64_t unacknowledged() const { return sent - received; }
  };
  uint64_t limit_bytes_;
  std::unordered_map<client, entry> all_;
  time_point latest_pause_end_{}; // saves a search, because the replica asks after each message
};

} // namespace synod
