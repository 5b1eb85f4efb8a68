// Finds the relays that pass values on more slowly than they get them.
#pragma once

#include "synod/actors/role/timing.hpp"
#include "synod/messages/ballot.hpp"

#include <caf/actor_clock.hpp>

#include <map>
#include <tuple>

namespace synod {

/// A relay with a slow uplink builds a queue, in which the values for all later nodes wait. The next node sees that queue as a
/// growing delay, and reports the relay to all interceptors. The relay itself would send such a report through its full uplink.
///
/// A long queue alone proves little, because equal uplinks under a full load have queues too. A relay is slow if its queue grows
/// steeply: it needs more than four times as long to pass values on as to get them. A slower growth counts from `max_delay` on.
/// Clocks differ between hosts, so that delay counts from the shortest one so far, as in LEDBAT (RFC 6817).
///
/// A single avoided relay costs no bandwidth, because the end of the ring serves it. With several, that end sends several copies.
///
/// Bound: two entries for each node.
class slow_relays {
public:
  using time_point = caf::actor_clock::time_point;
  using milliseconds = std::chrono::milliseconds;

  /// Both limits are in addition to `timing::allowance` for the largest recent value.
  static constexpr milliseconds max_steep_growth{500}, max_delay{3000};
  static constexpr std::chrono::minutes avoided_for{5};

  /// Notes an envelope that the relay has sent at `sent`, by its own clock. Returns true if the relay must be reported, at most
  /// once a second. `now` must exclude the pauses of this process, which would look like a queue.
  bool on_envelope(node_id relay, milliseconds sent, size_t bytes, time_point now) {
    constexpr int drift_divisor = 1000, steep_slope = 3;
    auto delay = now.time_since_epoch() - sent;
    auto& hop = hops_.try_emplace(relay, hop_state{delay, now, sent, delay}).first->second;
    auto passed = now - std::exchange(hop.latest, now);
    hop.min_delay = std::min(delay, hop.min_delay + passed / drift_divisor);
    hop.allowance = std::max<time_point::duration>(timing::allowance(bytes), hop.allowance - passed / 2);
    if (delay - hop.growth_from <= steep_slope * (sent - hop.growth_since))
      std::tie(hop.growth_since, hop.growth_from) = std::tie(sent, delay);
    auto is_slow =
      delay - hop.growth_from > max_steep_growth + hop.allowance || delay - hop.min_delay > max_delay + hop.allowance;
    if (!is_slow || now < hop.next_report)
      return false;
    hop.next_report = now + std::chrono::seconds{1};
    return true;
  }
  /// Call it when the node connects or disconnects, because its clock may start again.
  void forget_clock(node_id relay) { hops_.erase(relay); }

  /// Returns true if the relay was in use until now.
  bool avoid(node_id relay, time_point now) { return std::exchange(avoided_until_[relay], now + avoided_for) <= now; }
  bool is_avoided(node_id relay, time_point now) const {
    return avoided_until_.contains(relay) && now < avoided_until_.at(relay);
  }

private:
  struct hop_state {
    time_point::duration min_delay;
    time_point latest;
    milliseconds growth_since;        // by the relay's clock; the delay has grown steeply since then
    time_point::duration growth_from; // the delay at that time
    time_point::duration allowance{};
    time_point next_report{};
  };

  std::map<node_id, hop_state> hops_;
  std::map<node_id, time_point> avoided_until_;
};

} // namespace synod
