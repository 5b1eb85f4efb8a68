// How long an acceptor's disk takes for a write at present.
#pragma once

#include <caf/actor_clock.hpp>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

namespace synod {

/// Averages the durations of recent writes, for `synod-ctl ok-to-stop` and for alerts. Each write is weighted by the time since
/// the previous one, so that many fast writes cannot hide frequent stalls.
///
/// The disk of an idle acceptor can become slow or recover too. That acceptor therefore rewrites its mark as a *probe*.
class disk_latency {
public:
  using time_point = caf::actor_clock::time_point;

  /// A disk with a lower latency never counts as slow. The alert SynodSlowDisk has the same limit.
  static constexpr std::chrono::milliseconds min_slow{100};

  explicit disk_latency(time_point now) : measured_at_{now} {}

  /// Counts a write with one sync that has just finished.
  void add(std::chrono::nanoseconds took, time_point now) {
    auto weight = std::min(1.0, fractional{now - std::exchange(measured_at_, now)} / window);
    mean_ = mean_ ? *mean_ + weight * (took - *mean_) : took;
    if (*mean_ < min_slow)
      slow_writes_ = 0;
    else if (took >= min_slow)
      slow_writes_ = std::min(slow_writes_ + 1, min_slow_writes);
  }

  /// Returns true if a probe must start now. The caller then reports its end with `on_mark_finished`.
  bool start_probe(time_point now) {
    if (probe_since_ || now - measured_at_ < (mean_ && *mean_ < min_slow ? probe_interval : short_probe_interval))
      return false;
    probe_since_ = now;
    return true;
  }
  /// Ignores a mark that is no probe, because it may have waited for other work of a busy log.
  void on_mark_finished(time_point now) {
    if (auto since = std::exchange(probe_since_, std::nullopt))
      add((now - *since) / syncs_per_probe, now);
  }

  /// Returns the latency, or 0 before the first measurement. The value grows while a probe hangs.
  std::chrono::microseconds value(time_point now) const {
    fractional pending = (now - probe_since_.value_or(now)) / syncs_per_probe;
    if (!mean_ && pending < min_slow)
      return {};
    return std::chrono::ceil<std::chrono::microseconds>(std::max({mean_.value_or(pending), pending, fractional{1}}));
  }
  /// Returns whether the latency has stayed high for several slow writes. A single stall does not count.
  bool is_slow() const { return slow_writes_ == min_slow_writes; }

private:
  using fractional = std::chrono::duration<double, std::nano>;

  static constexpr std::chrono::seconds window{2};
  static constexpr std::chrono::seconds probe_interval{10};
  static constexpr std::chrono::seconds short_probe_interval{1}; // while the latency is unknown or slow
  static constexpr int syncs_per_probe = 2;                      // The mark has two copies.
  static constexpr int min_slow_writes = 4;

  std::optional<fractional> mean_;
  int slow_writes_ = 0; // since the mean was last low
  time_point measured_at_;
  std::optional<time_point> probe_since_;
};

} // namespace synod
