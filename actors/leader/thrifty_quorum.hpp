// The thrifty quorum: the acceptors that get each p2a without delay.
#pragma once

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/messages/configuration.hpp"

#include <caf/actor_clock.hpp>

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace synod {

/// Chooses the fastest acceptors that form a quorum. They get each p2a immediately. The other acceptors are deferred: they get
/// many p2a's together, at most `max_delay` later, and sync once for all of them. This saves CPU time and disk operations.
///
/// Measured on one machine: SETs take 19 % less CPU time with one client, 10 % less with 50, and 3 % less with 256.
///
/// During a measurement, no acceptor is deferred, and the class counts the votes that arrive before the decision. The resulting
/// choice lasts for `choice_lifetime`. It is dropped early if a slot waits longer than `max_wait`, if latency stays well above
/// the measured baseline, or if an acceptor disconnects. The next measurement then takes twice as long, up to `max_measurement`.
///
/// Under overload, the deferred acceptors are slow too, and sending to them at once would only add work. Twice their latency
/// therefore replaces a lower baseline, provided that all chosen acceptors still take part in decisions. The factor allows for
/// a decision's wait for the slowest of several votes.
class thrifty_quorum {
public:
  using time_point = caf::actor_clock::time_point;
  using duration = std::chrono::microseconds;

  static constexpr std::chrono::milliseconds max_delay{20};
  /// The leader sends early at this size.
  static constexpr auto& max_deferred_bytes = shrinkable<"leader: deferred bytes", 256u << 10, 256>();
  static constexpr std::chrono::milliseconds max_wait{100};
  static constexpr std::chrono::milliseconds min_measurement{1000};
  static constexpr std::chrono::milliseconds max_measurement{60'000};
  static constexpr std::chrono::seconds choice_lifetime{30};
  static constexpr uint64_t min_votes = 64; // for a valid measurement
  // The tolerated increase of the mean latency equals the baseline, clamped to this range. The range is below `max_delay` in
  // order to detect slots that wait for a deferred acceptor's vote.
  static constexpr duration min_slowdown{5'000};
  static constexpr duration max_slowdown = max_delay / 2;
  static constexpr int max_slow_updates = 5; // consecutive; tolerates a short disk stall

  /// Starts with a measurement.
  explicit thrifty_quorum(time_point now) : since_{now} {}

  /// Counts a vote that arrived before its slot was decided.
  void voted(node_id acceptor) {
    ++early_votes_[acceptor];
    ++votes_;
    if (!deferred_.contains(acceptor))
      recent_voters_.insert(acceptor);
  }

  /// Notes that the deferred acceptors were sent the p2a's up to `slot`.
  void sent_deferred(uint64_t slot, time_point now) {
    if (!probe_ && !deferred_.empty())
      probe_ = probe{slot, now};
  }

  /// Notes any vote, also for a decided slot. Calls `now` only for the first answer to `sent_deferred`.
  void answered(node_id acceptor, uint64_t slot, auto now) {
    if (!probe_ || slot < probe_->slot || !deferred_.contains(acceptor))
      return;
    deferred_latency_ = std::chrono::duration_cast<duration>(now() - probe_->sent);
    probe_.reset();
  }

  /// Records the time from a proposal to its decision.
  void decided(duration latency) {
    recent_.add(latency);
    if (deferred_.empty())
      baseline_.add(latency);
  }

  /// Returns the acceptors to defer. Call about 20 times a second. `oldest_wait` is the age of the oldest proposal in flight.
  const node_set& update(const node_set& acceptors, const node_set& connected, const quorum& accept,
                         time_point::duration oldest_wait, time_point now) {
    auto all_connected =
      std::all_of(acceptors.begin(), acceptors.end(), [&](auto acceptor) { return connected.contains(acceptor); });
    compare(std::exchange(recent_, {}), accept.satisfied_by(std::exchange(recent_voters_, {})));
    if (oldest_wait > max_wait || slow_updates_ >= max_slow_updates || !all_connected) {
      if (!deferred_.empty())
        measure_for_ = std::min(2 * measure_for_, max_measurement);
      reset(now);
    } else if (deferred_.empty()) {
      if (now - since_ >= measure_for_ && votes_ >= min_votes)
        choose(acceptors, accept, now);
    } else if (now - since_ >= choice_lifetime) {
      measure_for_ = min_measurement;
      reset(now);
    }
    return deferred_;
  }

  /// Drops the choice and starts a new measurement.
  void reset(time_point now) {
    deferred_.clear();
    early_votes_.clear();
    votes_ = 0;
    baseline_ = {};
    probe_.reset();
    deferred_latency_ = {};
    slow_updates_ = 0;
    since_ = now;
  }

private:
  struct probe {
    uint64_t slot;
    time_point sent;
  };

  struct mean {
    duration sum{0};
    int64_t slots = 0;

    void add(duration latency) {
      sum += latency;
      ++slots;
    }
    duration value() const { return slots == 0 ? duration{0} : sum / slots; }
  };

  /// Counts consecutive updates whose latency is well above the baseline.
  void compare(const mean& recent, bool have_chosen_voted) {
    if (deferred_.empty() || recent.slots == 0)
      return;
    auto usual = baseline_.value();
    auto limit =
      (have_chosen_voted ? std::max(usual, 2 * deferred_latency_) : usual) + std::clamp(usual, min_slowdown, max_slowdown);
    slow_updates_ = recent.value() > limit ? slow_updates_ + 1 : 0;
  }

  void choose(const node_set& acceptors, const quorum& accept, time_point now) {
    std::vector<node_id> order{acceptors.begin(), acceptors.end()};
    std::stable_sort(order.begin(), order.end(), [this](auto a, auto b) { return early_votes_[a] > early_votes_[b]; });
    node_set fastest;
    for (auto node : order)
      (accept.satisfied_by(fastest) ? deferred_ : fastest).insert(node);
    since_ = now;
  }

  node_set deferred_;
  std::map<node_id, uint64_t> early_votes_;
  node_set recent_voters_; // chosen acceptors with an early vote since the last update
  uint64_t votes_ = 0;
  time_point since_;             // start of the current measurement or choice
  mean baseline_;                // latency during the measurement
  mean recent_;                  // latency since the last update
  std::optional<probe> probe_;   // the deferred p2a whose latency is being measured
  duration deferred_latency_{0}; // of the latest probe
  int slow_updates_ = 0;
  std::chrono::milliseconds measure_for_ = min_measurement;
};

} // namespace synod
