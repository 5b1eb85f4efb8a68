// Measures how long a client has waited for its replica.
#pragma once

#include <algorithm>
#include <chrono>

namespace synod {

/// Runs while operations wait, and restarts with each reply. The wait of withdrawn operations carries over to the next ones,
/// because a caller with short timeouts would otherwise never leave a silent replica.
class reply_stopwatch {
public:
  using time_point = std::chrono::steady_clock::time_point;

  void restart(time_point now) { started_ = now; }
  /// Saves the elapsed time for `resume`. The time keeps running for operations that still wait.
  void pause(time_point now) { paused_ = now; }
  /// Call when an operation starts and no other one waits. Continues from the saved time, or from zero after a `restart`.
  void resume(time_point now) {
    auto saved = paused_ > started_ ? paused_ - started_ : time_point::duration::zero();
    started_ = now - saved;
    paused_ = {};
  }
  /// Raises the elapsed time to at least `elapsed`.
  void advance_to(time_point::duration elapsed, time_point now) { started_ = std::min(started_, now - elapsed); }

  /// Returns when a wait of the same length would have started without pauses.
  time_point started() const { return started_; }

private:
  time_point started_{};
  time_point paused_{};
};

} // namespace synod
