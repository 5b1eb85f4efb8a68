// Measures for how long slow commands have occupied a replica.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

namespace synod {

/// A command is *long* if the replica finds it paused on two ticks in a row. The time between such ticks adds to the *busy
/// time*, and all other time reduces it. Many short scripts therefore never make a replica busy, even if they use all its time.
class long_commands {
public:
  using time_point = std::chrono::steady_clock::time_point;

  /// Above the time of one script at the default limit.
  static constexpr std::chrono::seconds max_busy_time{3};
  /// The busy time restarts after this time without a long command.
  static constexpr std::chrono::seconds calm_time{1};

  /// `paused` identifies the command that is paused now, if there is one.
  void on_tick(std::optional<uint64_t> paused, time_point now) {
    auto passed = now - std::exchange(ticked_at_, now);
    auto is_long = std::exchange(paused_, paused) == paused && paused;
    current_ = is_long ? current_ + passed : duration{0};
    longest_ = std::max(longest_, current_);
    busy_time_ += is_long ? passed : -passed;
    if (is_long)
      long_at_ = now;
    if (busy_time_ <= duration{0} || now - long_at_ >= calm_time)
      busy_time_ = longest_ = {};
  }

  std::chrono::seconds busy_time() const { return std::chrono::floor<std::chrono::seconds>(busy_time_); }
  bool is_busy() const { return busy_time_ >= max_busy_time; }
  /// Returns whether the replica is busy even without its longest command. Clients should wait for one such command, but not for
  /// an endless queue of them.
  bool is_backlogged() const { return busy_time_ - longest_ >= max_busy_time; }

private:
  using duration = time_point::duration;

  std::optional<uint64_t> paused_;
  time_point ticked_at_{};
  time_point long_at_{};
  duration current_{0}; // of the paused command
  duration longest_{0};
  duration busy_time_{0};
};

/// Measures one blocking call of a state machine. Replace the object when the call returns.
class stall_watch {
public:
  /// After this time, the node is unready, and its clients use other replicas.
  static constexpr std::chrono::seconds max_time{10};

  /// Returns `is_stalled`.
  bool on_tick(bool is_blocked, long_commands::time_point now) {
    since_ = is_blocked ? std::optional{since_.value_or(now)} : std::nullopt;
    return is_stalled_ = since_ && now - *since_ >= max_time;
  }
  bool is_stalled() const { return is_stalled_; }

private:
  std::optional<long_commands::time_point> since_;
  bool is_stalled_ = false;
};

} // namespace synod
