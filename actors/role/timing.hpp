// The times that decide about liveness.
#pragma once

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace synod {

/// Derives every time after which a node, a leader or a session counts as gone from the options of `[leader]`. Raising
/// `min-timeout` therefore keeps their order, on which the promises of explanations/liveness.md rest.
///
/// The pauses between repeated questions are local to their roles, because nothing else depends on them.
struct timing {
  using milliseconds = std::chrono::milliseconds;

  milliseconds ping_interval{100}; ///< between two heartbeats of a leader, and between two pings
  milliseconds min_timeout{500};   ///< silence of the active leader after which another leader asks for an election
  milliseconds max_timeout{5000};  ///< of that timeout, which grows while leaders preempt each other

  // -- leaders

  /// Returns the interval of a leader's timer: at most 50 ms, and a whole fraction of the ping interval, so no heartbeat is late.
  constexpr milliseconds leader_tick() const {
    auto ticks = (ping_interval.count() + 49) / 50;
    return milliseconds{(ping_interval.count() + ticks - 1) / ticks};
  }
  /// Returns for how long a heartbeat proves that its sender is alive. An acceptor agrees to no election in that time.
  constexpr milliseconds support() const { return 3 * min_timeout / 5; }
  /// Returns the pause between two pongs that interrupts the contact between two leaders.
  constexpr milliseconds max_pong_gap() const { return std::max(support(), 3 * ping_interval); }
  /// Returns for how long a leader must have answered pings before it counts as well connected, whatever happened earlier.
  constexpr milliseconds steady_contact() const { return 20 * min_timeout; }

  static constexpr auto& allowance_bytes_per_second = shrinkable<"leader: bytes of a second's allowance", 1'000'000, 1000>();
  /// Returns the time that links and disks may need for `bytes`, in addition to a timeout.
  static milliseconds allowance(uint64_t bytes) {
    constexpr uint64_t max_bytes = uint64_t{1} << 36; // A peer may report any size.
    return milliseconds{std::min(bytes, max_bytes) * 1000 / allowance_bytes_per_second};
  }
  /// Each replacement of a stalled leader doubles the time for progress, until this time passes without one.
  static constexpr std::chrono::minutes stall_memory{10};

  /// Returns the least time between takeover number `count`, from 1, and the next one.
  static constexpr std::chrono::minutes takeover_pause(unsigned count) {
    return std::chrono::minutes{count <= 4 ? 1 << (count - 1) : 10};
  }
  /// The count of takeovers restarts after this time without a takeover.
  static constexpr std::chrono::minutes takeover_memory{20};
  /// The preferred leader waits that long after its own attempt, and after it has lost the leadership. This time is the longest
  /// `takeover_pause`.
  static constexpr std::chrono::minutes preference_pause{10};

  // -- nodes and sessions

  /// The length of a round, in which a node probes its peers, and a gateway reports that its session is in use.
  static constexpr milliseconds probe_interval{200};
  /// Returns the silence after which a node is lost. The replicas then close its gateway's session. TCP resends after 0.2,
  /// 0.6, 1.4 and 3 s, so the default covers an outage of 1.2 s.
  constexpr milliseconds node_silence() const { return std::max(2 * min_timeout, 10 * probe_interval); }
  /// The silence after which the replicas fence a gateway's session. A mistake costs only two slots, so this time is fixed.
  static constexpr milliseconds fence_silence = 2 * probe_interval;
  /// A client with a timeout of 1 s may have given up a command that has waited this long. The rest covers timers and the link.
  static constexpr milliseconds max_command_wait{800};
  /// Returns the time after which not even TCP's retransmissions can bring a command to effect. A session survives an
  /// outage of up to `node_silence`, plus 0.5 s for the rounds and the closing. TCP doubles its pauses, so it resends a command
  /// at most twice that time plus its first pause after the first attempt. That pause is below 1 s on a working network.
  constexpr milliseconds client_timeout() const { return 2 * (node_silence() + milliseconds{500}) + milliseconds{1000}; }
  /// Returns the silence after which a library's client tries another replica. Such a switch loses nothing, so it can be early.
  constexpr milliseconds client_patience() const { return std::max(2 * min_timeout, 5 * probe_interval); }
  constexpr unsigned silent_rounds() const { return static_cast<unsigned>(node_silence() / probe_interval); }
  /// Returns the silence after which a replica has no leader. This time covers an election.
  /// Leaders wait that long for a pong or for the answer to a heartbeat, but only while other bytes arrive.
  constexpr milliseconds role_silence() const { return node_silence() + 3 * probe_interval; }
  /// Returns for how long the answer to a probe keeps a node ready, from the moment when the probe was sent.
  constexpr milliseconds probe_lifetime() const { return role_silence() + 2 * probe_interval; }
  /// Returns the lag from which a replica is behind. Its clients would then wait longer than those of any ready node.
  constexpr milliseconds max_lag() const { return probe_lifetime(); }
  /// A replica with less lag has caught up, and can replace another one.
  static constexpr milliseconds small_lag{1000};

  /// A replica answers each Subscribe within this time, even without news.
  static constexpr std::chrono::seconds subscription_interval{1};
  /// A node waits that long for the status of its roles.
  static constexpr std::chrono::seconds status_timeout{2};

  // -- links

  /// The longest pause between two attempts to connect. Up to half of it is added at random.
  static constexpr milliseconds reconnect_pause{1000};
  /// A leader asks for a takeover only after this time of contact with the relay, because links return one by one.
  static constexpr milliseconds relay_contact = 3 * reconnect_pause / 2 + probe_interval;

  // A link is closed after these times. They are fixed, because the transport also serves programs without a cluster file.
  static constexpr milliseconds link_heartbeat{500};            ///< an idle link sends a byte after this time
  static constexpr std::chrono::seconds link_unacknowledged{3}; ///< the peer's host has acknowledged no byte
  static constexpr std::chrono::seconds link_silence{20};       ///< the peer's process has sent no byte

  /// Returns whether the times have the order that the protocol needs. The check of the cluster file ensures that.
  constexpr bool is_ordered() const {
    return ping_interval < support()  // Support lasts from one heartbeat to the next.
           && support() < min_timeout // Acceptors have lost a dead leader when the first question arrives.
           && min_timeout <= max_timeout
           && min_timeout < silent_rounds() * probe_interval // A new leader can close the session of the old one's node in time.
           && min_timeout < client_patience() && client_patience() <= node_silence()
           && node_silence() < role_silence()                    // A node notices that it is cut off before it blames a role.
           && role_silence() + probe_interval < probe_lifetime() // A node stays ready during an election.
           && small_lag < max_lag()                              // A steady lag does not switch a node between ready and unready.
           && link_heartbeat < link_unacknowledged && link_unacknowledged < link_silence;
  }
};

static_assert(timing{}.is_ordered());
// The extremes that the cluster file allows.
static_assert(timing{timing::milliseconds{10}, timing::milliseconds{20}}.is_ordered());
static_assert(timing{std::chrono::seconds{10}, std::chrono::seconds{60}, std::chrono::seconds{60}}.is_ordered());

} // namespace synod
