// The clock that provides the log time for new batches.
#pragma once

#include <caf/actor_clock.hpp>

#include <chrono>
#include <cstdint>
#include <optional>

namespace synod {

/// Advances log time with the steady clock, and slowly corrects (slews) it towards cluster time (leader/cluster_clock.hpp). A
/// step of one host's wall clock therefore cannot make keys expire early or late. Log time jumps only if cluster time is far
/// ahead, for example after an outage of all nodes. It never goes back.
///
/// Log time and cluster time are milliseconds since 1970.
class log_clock {
public:
  using time_point = caf::actor_clock::time_point;

  /// Log time jumps if it lags by more than `jump_threshold`. Otherwise the correction is limited to a share of the elapsed time.
  static constexpr std::chrono::milliseconds jump_threshold{500};
  static constexpr int64_t slew_per_thousand = 20;

  /// Raises the clock to the log time of a performed batch.
  void on_log_time(int64_t log_time, time_point now);
  /// Sets cluster time as the interval between the two middle wall clocks, one of which may be wrong. Log time inside this
  /// interval is not corrected.
  void on_cluster_time(int64_t at_least, int64_t at_most, time_point now);

  bool has_cluster_time() const { return cluster_.has_value(); }

  /// Returns the time for a new batch, or `nullopt` until a leader has reported cluster time. Before that, log time may be far in
  /// the past, and new keys and sessions would expire with the first jump.
  std::optional<int64_t> read(time_point now);
  /// Like `read`, but at most cluster time. Wrong wall clocks may have moved only this replica's clock ahead, so the proposing
  /// replica need not reach a later time soon.
  std::optional<int64_t> read_lower_bound(time_point now);

private:
  static int64_t us(time_point when) {
    return std::chrono::duration_cast<std::chrono::microseconds>(when.time_since_epoch()).count();
  }

  void advance(int64_t now_us);

  struct offsets {
    int64_t at_least_us;
    int64_t at_most_us;
  };

  int64_t log_us_ = 0;             // log time at at_us_
  int64_t at_us_ = 0;              // by the steady clock
  bool is_running_ = false;        // at_us_ is set
  int64_t slew_remainder_ = 0;     // thousandths of a microsecond
  std::optional<offsets> cluster_; // cluster time minus the steady clock
};

} // namespace synod
