// Runs a function that may block, without blocking the loop.
#pragma once

#include <chrono>
#include <functional>
#include <memory>

namespace synod {

/// Runs one task at a time for an actor, the *owner*. Owner and task take turns, so they share data without locks. Only the code
/// between `leave` and `enter` may block, and may run at the same time as the owner.
///
/// The owner waits for its task. After `max_wait`, it continues as soon as the task is between `leave` and `enter`: a *forced
/// pause*. `enter` then notifies the owner, and waits for `resume`. A short task therefore costs two wake-ups, however many calls
/// it makes. A task that ran in parallel with the owner would need locks in all parts of a replica.
class worker {
public:
  static constexpr std::chrono::milliseconds max_wait{1};

  /// Returns a worker with a thread of its own. See `environment::make_worker`.
  static std::unique_ptr<worker> make_thread(std::function<void()> on_entered);
  /// Requires that no task is paused.
  virtual ~worker() = default;

  // -- for the owner

  /// Runs `task` until it returns or is paused, and passes its exceptions on. Requires that no task is paused.
  virtual void start(std::function<void()> task) = 0;
  /// Continues the paused task like `start`. Call it after the notification.
  virtual void resume() = 0;
  /// Waits until the paused task has returned, however long it blocks. Drops its exceptions.
  virtual void finish() = 0;
  virtual bool is_paused() const = 0;

  // -- for the task

  virtual void leave() = 0;
  virtual void enter() = 0;
  /// Returns whether the calling thread is a worker whose owner waits in `finish`. A long query should then give up.
  static bool is_awaited();
};

} // namespace synod
