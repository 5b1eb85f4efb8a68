// The subscribers that wait at a replica for the next notification.
#pragma once

#include "synod/actors/replica/notifications/notification_log.hpp"
#include "synod/actors/role/timing.hpp"

#include <caf/all.hpp>

#include <chrono>
#include <vector>

namespace synod {

/// Answers each Subscribe once. A subscriber asks again when it wants more, so it needs neither flow control nor a monitor, and a
/// lost message causes no gap. A request without news gets an empty reply after `timing::subscription_interval`.
///
/// Bounds: `max_waiting` requests; further ones are refused. Each reply has one page of the log.
class subscribers {
public:
  using time_point = caf::actor_clock::time_point;

  static constexpr size_t max_waiting = 256;

  /// The state of the replica.
  struct source {
    const notification_log& log;
    uint64_t slot_out;
    bool has_leader; ///< without a leader, the replica sends no heartbeats, so that clients try another one
    time_point now;
    bool is_in_batch = false; ///< the log has a part of a batch, which subscribers must not see
  };

  /// Returns the reply, or null if the request waits.
  message<schema::Notifications> add(const caf::strong_actor_ptr& client, schema::Subscribe::Reader request, const source& from);
  /// Returns the replies that are due, each with its client.
  std::vector<std::pair<caf::strong_actor_ptr, message<schema::Notifications>>> take_replies(const source& from);

  size_t size() const { return waiting_.size(); }
  void clear() { waiting_.clear(); }

private:
  struct waiting_request {
    caf::strong_actor_ptr client;
    uint64_t number;
    position after;
    time_point deadline;
    bool continues; // otherwise it waits only for the end of a batch
  };

  std::vector<waiting_request> waiting_;
  uint64_t checked_below_ = 0; // slot_out at the latest `take_replies`
};

} // namespace synod
