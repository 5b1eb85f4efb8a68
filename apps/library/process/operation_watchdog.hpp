// Ends a process whose operation takes too much time.
#pragma once

#include "synod/actors/role/running/crash_report.hpp"
#include "synod/actors/transport/watchdog.hpp"

namespace synod {

/// Judges the samples of a running operation. Adds up the intervals instead of reading a clock, so that a paused process
/// or host counts no time.
class operation_limits {
public:
  using milliseconds = std::chrono::milliseconds;

  static constexpr milliseconds interval = watchdog::interval;
  static constexpr std::chrono::seconds warning_time{10};

  enum class verdict {
    continues,
    warns, ///< once for each operation, after `warning_time`
    interrupts,
  };

  /// Call it after each interval.
  verdict on_sample(const std::optional<operation_tracker::running_operation>& running);

private:
  operation_id operation_;  // of the latest sample
  milliseconds age_{0};     // since its first sample
  milliseconds counted_{0}; // the part of that time in which the limit applied
};

/// Samples a replica's operations from the watchdog's thread, because an operation may block the loop. The same thread writes the
/// note.
class operation_watchdog {
public:
  /// All functions must be thread-safe.
  struct callbacks {
    std::function<void(const std::string& text)> warn;
    std::function<void(const std::string& why)> fatal; ///< may return, but the process exits if the operation does not
  };

  /// The report of a crash names `group`.
  operation_watchdog(std::shared_ptr<watchdog> owner, std::shared_ptr<operation_tracker> tracker, std::optional<unsigned> group,
                     callbacks host)
    : tracker_{std::move(tracker)},
      tracked_{*tracker_, group},
      host_{std::move(host)},
      check_{std::move(owner), [this] { sample(); }} {}

  /// Writes the note, unless the replica has done so. Call it when the replica has stopped, whatever the reason. Blocks.
  void leave_note();

private:
  void sample();
  void interrupt(const operation_tracker::running_operation& running);
  void exit_unless_returned();

  std::shared_ptr<operation_tracker> tracker_;
  tracked_replica tracked_;
  callbacks host_;
  operation_limits limits_;
  std::string interruption_; // why this object has stopped the node, or empty
  std::chrono::milliseconds since_interruption_{0};
  watchdog::check check_;
};

} // namespace synod
