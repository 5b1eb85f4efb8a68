// A role's access to the outside world.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/actors/role/disk.hpp"
#include "synod/actors/role/events.hpp"
#include "synod/actors/role/machine/state_machine.hpp"
#include "synod/actors/role/paxos_hooks.hpp"
#include "synod/actors/role/progress.hpp"
#include "synod/actors/role/running/retry_gate.hpp"
#include "synod/actors/role/sockets.hpp"

#include <caf/actor_clock.hpp>
#include <caf/all.hpp>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>

namespace spdlog {
class logger;
}

namespace synod {

class operation_tracker;
class shared_pages;
class user_table;
class worker;

/// The resources that the operating system process has used. All fields are 0 in the simulator.
struct process_usage {
  int64_t id = 0;
  uint64_t resident_bytes = 0;
  uint64_t peak_resident_bytes = 0;
  std::chrono::microseconds user_time{0};
  std::chrono::microseconds system_time{0};
};

/// Provides clocks, randomness, files and sockets to the roles of one incarnation of a node. A real process and the simulator
/// each implement this interface, so that both run the same roles. The roles share ownership through `environment_ptr`.
///
/// For timeouts, use the actor's own `clock()`.
class environment {
public:
  virtual ~environment() = default;

  virtual caf::actor_system& system() = 0;

  /// Returns microseconds since 1970. This clock may jump and drift, so correctness must not depend on it.
  virtual int64_t wall_clock_us() const = 0;
  int64_t wall_clock_ms() const { return wall_clock_us() / 1000; }

  /// Returns the time since an arbitrary point before the node started. This clock never jumps. Unlike the actor system's clock,
  /// it is guaranteed to advance while the host is suspended. Leases use only this clock and rely on its rate
  /// (`lease-clock-drift`).
  virtual std::chrono::nanoseconds boot_clock() const = 0;

  /// Returns the total time for which this process was paused or its loop was blocked. A role subtracts it from its clock when it
  /// measures the silence of others, because it could not receive their messages in that time. `now` is the actor's time.
  virtual std::chrono::nanoseconds frozen_time(caf::actor_clock::time_point /*now*/) const { return {}; }

  /// Returns the time of an actor's clock without `frozen_time`. This time never goes back.
  caf::actor_clock::time_point running_time(const caf::actor_clock& clock) const {
    auto now = clock.now();
    return now - frozen_time(now);
  }

  /// Returns 64 bits of the host's entropy, for a seed or a key. In the simulator, the numbers are reproducible.
  virtual uint64_t random() = 0;

  /// Returns the node's disk, which lives as long as this environment.
  virtual disk& files() = 0;
  /// Returns the node's data directory. A role that stores data creates its own subdirectory.
  virtual const std::filesystem::path& data_directory() const = 0;

  /// Returns a listening socket for clients, or an error if the address cannot be used. Roles call `role_context::listen`.
  virtual caf::expected<std::shared_ptr<sockets>> listen(const client_port& port) = 0;

  /// Returns the users that may log in, or null if clients need no password. Returns another table after each change.
  virtual std::shared_ptr<const user_table> users() const { return nullptr; }

  /// Takes some system calls, so it is for status reports only.
  virtual process_usage usage() const { return {}; }

  /// Returns the bytes of memory that this node's replica may use, or `nullopt` if they are unknown. The result may change, and
  /// must never affect replicated state. Takes some system calls.
  virtual std::optional<uint64_t> memory_limit() const { return std::nullopt; }

  /// Makes the freed parts of the calling thread's memory available to other threads. Allocators keep them apart, so a state that
  /// one thread loads and another one frees would otherwise count twice. Thread-safe.
  virtual void share_freed_memory() {}

  /// Replaces a message from another node of this process by the copy that a link between hosts would deliver. Returns its size
  /// in bytes, or the error that such a link would report.
  virtual caf::expected<size_t> copy_like_link(caf::message& content) {
    (void) content;
    return size_t{0};
  }

  /// Creates an empty state machine of the type that the cluster file selects.
  virtual std::unique_ptr<state_machine> make_state_machine() = 0;

  /// Returns whether an actor may have a thread of its own, which the simulator does not allow.
  virtual bool has_threads() const { return true; }

  /// Creates the worker for a state machine that may block; by default, a thread. `on_entered` runs in that thread, when a paused
  /// task can be resumed. Throws `std::system_error` if no thread is available.
  virtual std::unique_ptr<worker> make_worker(std::function<void()> on_entered);

  /// Called once by the node's replica. A real process then enforces the tracker's limits, and writes its note after a crash.
  virtual void watch_operations(const std::shared_ptr<operation_tracker>& /*tracker*/) {}
  /// Returns the memory of this host that outlasts the process, or null if the replica needs none. Thread-safe.
  virtual shared_pages* pages() { return nullptr; }
  /// Returns a number that changes when an operator installs another program, or 0.
  virtual uint64_t program_id() const { return 0; }
  /// Returns the same object to all replicas of a process.
  virtual retry_gate& retries() { return retries_; }

  virtual spdlog::logger& log() = 0;
  /// Returns whether roles should report events; by default, whether the log level is debug. Each `event_reporter` asks once.
  virtual bool wants_events();
  /// Receives an event from an `event_reporter`. By default, writes it to the debug log.
  virtual void report(const event& reported);

  /// Logs `why` and stops the node, by default with its process. Thread-safe. In the simulator, and in a program with its own
  /// handler for fatal errors, this function returns. The caller must then return too, and gets no further message.
  virtual void fatal(const std::string& why) = 0;

  paxos_hooks& hooks() { return hooks_; }

  /// Returns a flag that is false while the node runs, but is no member. The node actor sets it, and any thread may read it.
  const std::shared_ptr<std::atomic<bool>>& is_member() const { return is_member_; }

private:
  paxos_hooks hooks_;
  retry_gate retries_;
  std::shared_ptr<std::atomic<bool>> is_member_ = std::make_shared<std::atomic<bool>>(true);
};

using environment_ptr = std::shared_ptr<environment>;

/// Returns a callback that logs the progress of a slow startup step once per second. `host` must outlive the callback.
progress log_progress(environment& host, std::string label);

} // namespace synod
