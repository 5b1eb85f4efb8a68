// Names the command that ends a process, and leaves the notes of its replicas.
#pragma once

#include "synod/actors/role/running/operation_tracker.hpp"

#include <vector>

namespace synod {

/// Makes a fatal signal call `report_interruption`, before the signal ends the process. Leaves signals alone that already have a
/// handler.
void report_crashing_commands();

/// Call it before the process ends because of a bug. Names the command or the `machine_call` of the calling thread on standard
/// error, and writes the notes of all replicas to their disks. `event` completes the sentence, as in "was running". If the thread
/// runs neither, the commands of other threads are named, but only suspected. Calls `limit_exit_time`. Safe in a signal handler.
void report_interruption(const char* event) noexcept;

/// Call it before any other exit of a process whose replicas still run. Writes their notes, but blames no command. Calls
/// `limit_exit_time`.
void write_frontier_notes() noexcept;

/// Lets an alarm end the process after five seconds, because a disk or a log may block its exit. Safe in a signal handler.
void limit_exit_time() noexcept;

/// Writes to standard error, unless that stays blocked for a fifth of a second. Safe in a signal handler.
void write_last_words(std::string_view text) noexcept;

/// While this object lives, a crash of its thread names a function of the state machine that performs no operation.
class machine_call {
public:
  /// `function` must be a literal. `slot` is the present one, or else the first one that the state lacks.
  machine_call(const char* function, slot_number slot) noexcept;
  ~machine_call();
  machine_call(const machine_call&) = delete;
  machine_call& operator=(const machine_call&) = delete;
};

/// Makes a tracker known to the functions above while this object lives.
class tracked_replica {
public:
  /// The replicas of a process beyond this number have only their pages after a crash.
  static constexpr size_t max_count = 1024;

  tracked_replica(operation_tracker& tracked, std::optional<unsigned> group);
  ~tracked_replica();
  tracked_replica(const tracked_replica&) = delete;
  tracked_replica& operator=(const tracked_replica&) = delete;

  operation_tracker& tracker;
  const std::string prefix; ///< "group 2: ", or empty
  const int process_id;     ///< a forked child must not use the tracker

private:
  std::atomic<tracked_replica*>* entry_ = nullptr;
};

/// Gives the present thread a stack for signal handlers, unless it has one. The report then also works after a stack overflow.
class signal_stack {
public:
  signal_stack();
  ~signal_stack();
  signal_stack(const signal_stack&) = delete;
  signal_stack& operator=(const signal_stack&) = delete;

private:
  std::vector<char> bytes_;
};

} // namespace synod
