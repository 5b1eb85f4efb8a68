// Names the role that runs in the loop's thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>

namespace synod {

/// Describes what a thread that runs roles is doing. All roles of a process share that thread, so none of them may wait. A
/// watchdog reads this object to name a role that blocks.
struct loop_activity {
  /// The activity of this thread, or null if the thread runs no roles.
  static constinit inline thread_local loop_activity* current = nullptr;

  std::atomic<const char*> role{nullptr};    ///< the name of the running role, or null; the text is never freed
  std::atomic<uint64_t> turns{0};            ///< counts the times that a role has started to run
  std::atomic<const char*> blocker{nullptr}; ///< set by the watchdog: the last role that has run for long

  std::function<void(const std::string& warning)> warn; ///< writes to the log; may be empty
  std::function<void(const std::string& why)> fail;     ///< if set, a violated invariant calls this instead of exiting

  /// Returns the name of the role that runs in this thread, or null.
  static const char* running_role() { return current ? current->role.load(std::memory_order_relaxed) : nullptr; }

  /// Marks a role as running while this object lives.
  class turn {
  public:
    explicit turn(const char* name) {
      if (!activity_)
        return;
      activity_->turns.store(activity_->turns.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
      activity_->role.store(name, std::memory_order_release);
    }
    ~turn() {
      if (activity_)
        activity_->role.store(nullptr, std::memory_order_relaxed);
    }
    turn(const turn&) = delete;
    turn& operator=(const turn&) = delete;

  private:
    loop_activity* activity_ = current;
  };
};

} // namespace synod
