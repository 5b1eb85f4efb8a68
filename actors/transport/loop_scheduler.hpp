// The event loop that runs all actors and sockets of a process in one thread.
#pragma once

#include "synod/actors/transport/blocked_loop_check.hpp"
#include "synod/actors/transport/disk_ring.hpp"
#include "synod/actors/transport/loop_clock.hpp"
#include "synod/messages/status.hpp"

#include <caf/all.hpp>
#include <caf/scheduler/abstract_coordinator.hpp>

#include <uv.h>

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace synod {

/// An owner of sockets in the loop. The loop keeps a handler alive until it is removed, and calls it in the loop's thread.
class loop_handler {
public:
  virtual ~loop_handler() = default;
  /// Called after the socket callbacks, before the actors run.
  virtual void on_polled() {}
  /// Called after each turn, in which every ready actor ran once.
  virtual void on_turn_end() {}
  /// Must close all libuv handles of the handler, so that the loop can stop. May be called more than once.
  virtual void on_loop_end() = 0;
};

/// CAF's scheduler, replaced by one thread that alternates between polling sockets (libuv) and running actors. A message passes
/// from a socket through the roles to the next socket without a thread switch. Thread wake-ups would otherwise dominate the
/// cost of a single command.
///
/// In one turn, each ready actor runs once, in the order in which the actors became ready. Output is sent and sockets are polled
/// between turns, so a busy role does not delay other hosts. While at most `short_turn_actors` actors are ready, as for a single
/// command, up to `max_turns` turns run without polling.
///
/// An actor that blocks or computes for long must be spawned detached. An exception that escapes from an actor or a handler
/// terminates the process. The constructor throws std::runtime_error if the process has too few descriptors.
class loop_scheduler : public caf::scheduler::abstract_coordinator {
public:
  explicit loop_scheduler(caf::actor_system& system);
  ~loop_scheduler() override;

  static caf::actor_system::module* make(caf::actor_system& system, caf::detail::type_list<>) {
    return new loop_scheduler(system);
  }
  /// Returns the scheduler of `system`, which must be a `loop_scheduler`.
  static loop_scheduler& of(caf::actor_system& system) { return dynamic_cast<loop_scheduler&>(system.scheduler()); }

  // From any thread:
  void enqueue(caf::resumable* actor) override;
  loop_clock& clock() noexcept override { return clock_; }
  /// Returns whether the caller is in the loop's thread.
  bool in_loop() const;
  /// Runs `task` in the loop soon. The task is dropped if the loop has stopped.
  void post(loop_task task);
  /// Sets the receiver of warnings, which must be thread-safe. Earlier warnings are dropped.
  void on_warning(std::function<void(const std::string& warning)> sink);
  void warn(const std::string& warning);
  /// Makes the loop warn after each freeze that is longer than `limit`.
  void warn_of_freezes(std::chrono::milliseconds limit) { max_quiet_freeze_ = limit; }

  // In the loop:
  uv_loop_t& loop() { return loop_; }
  loop_activity& activity() { return activity_; }
  /// Requires a started scheduler.
  const std::shared_ptr<watchdog>& shared_watchdog() const { return watchdog_; }
  disk_ring& ring() { return *ring_; }
  caf::execution_unit& unit();
  /// Returns whether any actor is ready to run.
  bool is_busy() const { return !ready_.empty(); }
  /// Returns whether an actor had more messages than it could handle in the last turn.
  bool is_overloaded() const { return is_overloaded_; }
  /// Returns how long the loop has worked between two polls. New input waits for that time.
  const latency_histogram& pauses() const { return pauses_; }
  /// Handlers must not be added or removed during `on_polled` or `on_turn_end`.
  void add_handler(std::shared_ptr<loop_handler> handler) { handlers_.push_back(std::move(handler)); }
  /// Call this from the close callback of the handler's last libuv handle.
  void remove_handler(const loop_handler& handler);

private:
  static constexpr size_t short_turn_actors = 2;
  static constexpr int max_turns = 4; // between two polls

  class loop_unit;

  void start() override;
  void stop() override;
  void make_ring();
  void run();
  void end();
  void resume_actors();
  /// Returns whether the next turn probably costs less than a poll.
  bool is_next_turn_short() const { return !ready_.empty() && ready_.size() <= short_turn_actors && !is_overloaded_; }
  void take_arrived();
  void run_timers();
  void wake_at(caf::actor_clock::time_point when);
  void poll_readable(uv_poll_t& handle, int descriptor, uv_poll_cb then);
  template <class Add>
  void queue_and_wake(Add add);

  loop_clock clock_;
  std::unique_ptr<loop_unit> unit_;
  uv_loop_t loop_;
  uv_poll_t arrival_;
  int arrival_fd_; // an eventfd that other threads signal
  uv_poll_t alarm_;
  int alarm_fd_;        // a timerfd for the clock
  uv_poll_t ring_poll_; // used only if io_uring is available
  loop_activity activity_;
  std::shared_ptr<watchdog> watchdog_;
  std::optional<blocked_loop_check> blocked_loop_check_;
  std::thread thread_;

  // used only by the loop's thread
  std::unique_ptr<disk_ring> ring_;
  std::vector<caf::resumable*> ready_;
  std::vector<caf::resumable*> running_;
  std::vector<std::shared_ptr<loop_handler>> handlers_;
  latency_histogram pauses_;
  bool is_overloaded_ = false;
  bool ended_ = false;

  // from other threads
  std::atomic<std::chrono::milliseconds> max_quiet_freeze_{std::chrono::milliseconds::max()};
  std::mutex mutex_;
  std::function<void(const std::string& warning)> warning_sink_;
  std::vector<caf::resumable*> arrived_;
  std::vector<loop_task> posted_;
  bool is_wake_pending_ = false; // the eventfd was signalled
};

} // namespace synod
