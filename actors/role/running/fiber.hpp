// Runs a function that can be paused.
#pragma once

#include <exception>
#include <functional>
#include <memory>
#include <string>

namespace synod {

/// Runs one task at a time on a stack of its own, in the caller's thread. The task can therefore pause at any depth of calls,
/// also within a C library. A thread would add two wake-ups to each write, and the simulator could not control it.
///
/// The replicas of a cluster in one process share a thread, and with it the `thread_local` variables and the caught exceptions of
/// users' code. While one of them is in `pause_user_code`, the tasks of the others therefore get threads of their own, which take
/// turns with the caller.
///
/// Bound: `stack_bytes` of addresses, which all tasks reuse. An overflow stops the process.
class fiber {
public:
  static constexpr size_t stack_bytes = 8u << 20; ///< as for a thread

  /// Unwinds a task. It is no `std::exception`, so that a task does not take it for its own error.
  struct abandoned {};

  /// Only a fiber that `runs_commands` ever uses a thread. Throws `std::bad_alloc`.
  explicit fiber(bool runs_commands = false);
  ~fiber();

  /// Runs `task` until it returns or pauses, and passes its exceptions on. Requires that no task is paused.
  void start(std::function<void()> task);
  /// Continues the paused task, like `start`.
  void resume();
  bool is_paused() const { return is_paused_; }
  /// Returns the argument of the latest `pause`.
  const std::string& activity() const { return activity_; }
  /// Unwinds the paused task, if there is one: its `pause` throws `abandoned`.
  void abandon();

  /// Returns from the `start` or `resume` that runs the caller. Does nothing outside of a task.
  static void pause(std::string_view activity = {});
  /// Like `pause`, for code that relies on the state of its thread.
  static void pause_user_code(std::string_view activity);

private:
  class contexts;
  class own_thread;

  void run_task();

  std::function<void()> task_;
  std::exception_ptr failure_;
  std::string activity_;
  bool is_paused_ = false;
  bool is_abandoned_ = false;
  const bool runs_commands_;
  bool is_in_own_thread_ = false; // for the present task
  bool is_in_user_code_ = false;  // while paused
  std::unique_ptr<contexts> contexts_;
  std::unique_ptr<own_thread> thread_; // null until it is needed
};

} // namespace synod
