// Moves the leadership to a better connected node in a partial partition.
#pragma once

#include "synod/actors/leader/election_count.hpp"
#include "synod/actors/role/timing.hpp"
#include "synod/messages/ballot.hpp"

#include <map>
#include <optional>
#include <string_view>
#include <vector>

namespace synod {

/// Suppose that only the link between the active leader a and node c is cut. The acceptors support a, but c's replica cannot
/// forward writes. Leader c therefore asks a *relay* to take over: a leader b that has contact with both.
///
/// The fault may also be c's own, and then no other leader would help. The relay accepts only if c has answered its pings
/// throughout the silence, and only after a pause since the previous takeover.
///
/// Bound: one entry for each connected leader.
class takeovers {
public:
  using time_point = caf::actor_clock::time_point;

  explicit takeovers(timing times) : times_{times} {}

  /// `is_relay` means that the sender has contact with the leader that this leader watches.
  void on_pong(node_id from, bool is_relay, time_point now) {
    auto known = contacts_.find(from);
    auto since = known != contacts_.end() && is_recent(known->second, now) ? known->second.since : now;
    contacts_[from] = {since, now, is_relay};
  }
  void forget(node_id other) { contacts_.erase(other); }

  /// Returns the relay to ask, or `nullopt` if there is none or one was asked within `min-timeout`. The relays take turns.
  std::optional<node_id> take_relay(time_point now) {
    std::vector<node_id> relays;
    for (auto& [node, other] : contacts_)
      if (other.is_relay && is_recent(other, now) && now - other.since >= timing::relay_contact)
        relays.push_back(node);
    if (relays.empty() || now < next_request_)
      return std::nullopt;
    next_request_ = now + times_.min_timeout;
    return relays[requests_++ % relays.size()];
  }

  /// Returns why this relay does not take over for a leader that has had no contact for `silence`, or `nullopt` if it does.
  std::optional<std::string_view> objection(node_id from, timing::milliseconds silence, const election_count& earlier,
                                            time_point now) const {
    auto known = contacts_.find(from);
    if (known == contacts_.end() || !is_recent(known->second, now)
        || now - known->second.since < std::min(silence, times_.steady_contact()))
      return "the sender has been silent here too";
    if (auto count = earlier.get(now); count > 0 && earlier.age(now) < timing::takeover_pause(count))
      return "the previous takeover is too recent";
    return std::nullopt;
  }

private:
  struct contact {
    time_point since; // the first pong after the latest gap
    time_point latest;
    bool is_relay;
  };

  bool is_recent(const contact& other, time_point now) const { return now - other.latest < times_.max_pong_gap(); }

  timing times_;
  std::map<node_id, contact> contacts_;
  time_point next_request_{};
  size_t requests_ = 0;
};

} // namespace synod
