// Ends a process whose operation takes too much time.
#pragma once

#include "synod/actors/role/running/crash_report.hpp"

#include <condition_variable>
#include <memory>
#include <mutex>
#include <thread>

namespace synod {

/// Judges the samples of a running operation. Adds up the intervals instead of reading a clock, so that a paused process
/// or host counts no time.
class operation_limits {
public:
  using milliseconds = std::chrono::milliseconds;

  static constexpr milliseconds interval{200};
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

/// Samples a replica's operations from its own thread, because an operation may block the loop. The same thread writes the note.
class operation_watchdog {
public:
  /// All functions must be thread-safe.
  struct callbacks {
    std::function<void(const std::string& text)> warn;
    std::function<void(const std::string& why)> fatal; ///< may return, but the process exits if the operation does not
  };

  /// The report of a crash names `group`. Throws `std::system_error` if no thread is available.
  operation_watchdog(std::shared_ptr<operation_tracker> tracker, std::optional<unsigned> group, callbacks host)
    : tracker_{std::move(tracker)}, tracked_{*tracker_, group}, host_{std::move(host)}, thread_{[this] { run(); }} {}
  ~operation_watchdog();

  /// Writes the note, unless the replica has done so. Call it when the replica has stopped, whatever the reason. Blocks.
  void leave_note();

private:
  void run();
  bool await_stop(std::chrono::milliseconds limit);
  void interrupt(const operation_tracker::running_operation& running);

  std::shared_ptr<operation_tracker> tracker_;
  tracked_replica tracked_;
  callbacks host_;
  std::mutex mutex_;
  std::condition_variable stopped_;
  bool is_stopped_ = false;
  std::thread thread_;
};

} // namespace synod
