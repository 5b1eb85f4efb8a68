// Notices that commands may have waited for longer than their clients.
#pragma once

#include "synod/actors/role/timing.hpp"

#include <chrono>
#include <optional>
#include <utility>

namespace synod {

/// A client that closes its connection after a timeout may write a newer value through another node, so its unsent commands must
/// be dropped. A client that sends and closes at once looks the same, and expects its commands to be performed. The gateway
/// therefore drops commands only just after an outage: a pause of its process, or a long wait for the cluster.
///
/// All times are those of the boot clock, because the actors' clock stands still while the host is suspended.
class outage_watch {
public:
  using duration = std::chrono::nanoseconds;

  /// The gateway reads the next input that has waited for the end of a pause within this time.
  static constexpr std::chrono::milliseconds time_to_read{100};
  /// The gateway learns of a fence, and opens its next session, within this time after an outage.
  static constexpr std::chrono::seconds time_to_recover{1};

  explicit outage_watch(duration now) : now_{now} {}

  /// Call it in each tick, and before the other functions.
  void note_running(duration now) {
    auto pause = now - std::exchange(now_, now);
    if (pause >= timing::fence_silence) // The wait for the next session adds to this pause.
      delayed_at_ = now;
    if (pause >= timing::max_command_wait)
      late_input_at_ = resumed_at_ = now;
  }
  /// Call it after late input of a client that has closed. Thousands of connections may wait in the kernel, and accepting them
  /// takes time.
  void note_late_input() {
    if (now_ - resumed_at_ < time_to_recover)
      late_input_at_ = now_;
  }
  /// `longest` is the age of the oldest command without a reply.
  void note_wait(duration longest) {
    if (longest >= timing::max_command_wait)
      delayed_at_ = now_;
  }

  /// Returns whether input that is read now may have waited in its socket for longer than its client.
  bool is_input_late() const { return late_input_at_ && now_ - *late_input_at_ < time_to_read; }
  /// Returns whether the same holds for commands that the gateway has read.
  bool are_commands_late() const { return delayed_at_ && now_ - *delayed_at_ < time_to_recover; }

private:
  duration now_;
  std::optional<duration> delayed_at_;
  std::optional<duration> late_input_at_;
  duration resumed_at_{0};
};

} // namespace synod
