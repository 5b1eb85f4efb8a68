// Accepts connections and runs their handshakes, outside the loop.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/actors/role/diagnostics/log_throttle.hpp"
#include "synod/actors/transport/handshake.hpp"
#include "synod/actors/transport/handshake_queue.hpp"
#include "synod/actors/transport/time_budget.hpp"

#include <caf/error.hpp>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>

namespace spdlog {
class logger;
}

namespace synod {

/// Serves one port, for nodes or for clients, until a connection's handshake is complete. Uses its own thread, so that
/// unauthenticated peers cannot delay the roles. Refusals are only logged, because an unauthenticated peer can claim any name.
///
/// Bounds: at most `max_pending` handshakes are incomplete, each for `timeout`. Further connections wait in the kernel's backlog.
///
/// Honest clients never fail, however many arrive at once. So a flood is assumed only after `flood_failures` failed connections
/// within `flood_window`, or when the oldest handshake in a full queue has used a sixth of `timeout`. For `flood_duration` after
/// that:
/// - The thread pauses when `budget` is used up.
/// - New connections evict handshakes (handshake_queue.hpp), so that the backlog stays short for other hosts.
class listener {
public:
  static constexpr size_t flood_failures = 32;
  static constexpr std::chrono::seconds flood_window{10}, flood_duration{60};

  /// A connection that has completed its handshake. Its receiver reports the outcome with `on_proved` or `on_failed`.
  struct arrival {
    endpoint from;
    std::chrono::nanoseconds cost; ///< charged to `budget` so far
    std::chrono::steady_clock::time_point accepted_at{};
  };

  /// Returns how many handshakes may be incomplete at one port if the node may have this many open files.
  static size_t max_pending_for(uint64_t open_files) { return std::clamp<uint64_t>(open_files / 16, 4, 1024); }

  struct options {
    const char* port_name; ///< "node" or "client", for the log
    std::function<std::unique_ptr<handshake>()> make_handshake;
    std::function<void(peer_connection, arrival)> on_accepted;
    std::shared_ptr<spdlog::logger> log;
    size_t max_pending = max_pending_for(UINT64_MAX);
    std::chrono::milliseconds timeout{3000};
    std::shared_ptr<const cluster> config{}; ///< only the names of these nodes are logged; may be null
    std::function<bool()> is_paused{};       ///< returns true while `on_accepted` must not be called; may be empty
    /// Set this if a late answer is as bad as none. The thread then also accepts while it pauses, up to 32 connections per
    /// millisecond. So a flooding host loses connections, and other hosts do not wait behind it in the backlog.
    bool is_urgent = false;
  };

  /// The functions in `opts` are called in the listener's thread.
  explicit listener(options opts);
  ~listener();
  listener(const listener&) = delete;
  listener& operator=(const listener&) = delete;

  /// Starts to accept connections.
  caf::error open(const endpoint& where);
  /// Returns the bound address, after `open`.
  const endpoint& bound() const { return bound_; }
  /// Accepts connections at the same address again, after `close`.
  caf::error reopen();
  // These three functions are safe from any thread.
  time_budget& budget() { return budget_; }
  /// Refunds the cost of a connection that has proved who it is, and prefers its host from now on.
  void on_proved(const arrival& proved);
  /// Counts a connection that has ended without such a proof.
  void on_failed();

  /// Stops listening, and closes incomplete handshakes.
  void close();

private:
  using clock = std::chrono::steady_clock;

  struct pending_handshake {
    int socket;
    arrival record;
    clock::time_point deadline;
    std::unique_ptr<handshake> steps;
    size_t reads = 0;
    bool is_answered = false; // this side has sent something
  };

  caf::error accept_from(int socket);
  void run();
  bool wait_for_budget();
  bool sleep(clock::duration time);
  bool poll_sockets(bool& has_callers);
  bool watch(int operation, int socket, uint64_t id, uint32_t events);
  bool accept_some(size_t at_most);
  bool may_accept();
  void on_out_of_descriptors();
  void evict();
  void read_outcomes();
  bool is_flooded() const { return clock::now() < flooded_until_; }
  bool serve_some();
  void serve(uint64_t id);
  std::optional<std::string> exchange_bytes(uint64_t id, pending_handshake& with);
  void refuse(uint64_t id, const std::string& why);
  void drop(uint64_t id);

  options options_;
  int socket_ = -1;
  int wake_ = -1;
  int epoll_ = -1;
  endpoint bound_;
  time_budget budget_;
  std::atomic<size_t> failures_ = 0;   // since window_start_
  std::mutex mutex_;                   // for proved_hosts_
  std::set<std::string> proved_hosts_; // not passed to queue_ so far
  std::thread thread_;

  // used only by the thread
  std::map<uint64_t, pending_handshake> pending_; // by id, so the earliest deadline is first
  uint64_t next_id_ = 2;                          // 0 and 1 identify `wake_` and `socket_`
  handshake_queue queue_;
  clock::time_point window_start_{};
  clock::time_point flooded_until_{};
  clock::time_point paused_at_{}; // when the budget was last used up
  log_throttle warnings_;
};

} // namespace synod
