// Exponential backoff.
#pragma once

#include <caf/actor_clock.hpp>

#include <algorithm>
#include <chrono>

namespace synod {

/// Schedules the retries of one request. The pause starts at `first` and doubles with each attempt, up to `last`. Use a separate
/// object for each request, so that a reply to one request does not postpone the retry of another.
class backoff {
public:
  using time_point = caf::actor_clock::time_point;

  backoff(std::chrono::milliseconds first, std::chrono::milliseconds last) : first_{first}, last_{last}, pause_{first} {}

  /// Records an attempt: schedules the next one after the current pause, then doubles the pause.
  void tried(time_point now) {
    due_ = now + pause_;
    pause_ = std::min(2 * pause_, last_);
  }

  /// Returns to the first pause, for example after a reply. The attempt that is already scheduled keeps its time.
  void reset() { pause_ = first_; }

  bool due(time_point now) const { return now >= due_; }
  /// Returns when the next attempt is due, or the clock's epoch before the first attempt.
  time_point next() const { return due_; }
  /// Returns the pause that will follow the next attempt.
  std::chrono::milliseconds pause() const { return pause_; }

private:
  std::chrono::milliseconds first_;
  std::chrono::milliseconds last_;
  std::chrono::milliseconds pause_;
  time_point due_{};
};

} // namespace synod
