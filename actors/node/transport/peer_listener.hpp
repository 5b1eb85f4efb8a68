// Accepts incoming connections from other nodes and tools.
#pragma once

#include "synod/actors/node/transport/link_handshake.hpp"
#include "synod/actors/node/transport/rejected_peers.hpp"
#include "synod/actors/role/internal/log_throttle.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <thread>
#include <vector>

namespace spdlog {
class logger;
}

namespace synod {

/// Accepts connections from other processes and runs their handshakes (link_handshake.hpp). Uses its own thread, so that
/// strangers cannot delay the roles.
///
/// Bounds: `max_waiting` incomplete handshakes, each for `wait_limit`. A further connection evicts the oldest handshake of the
/// host that has the most.
class peer_listener {
public:
  /// Returns how many handshakes may be incomplete if the node may have this many open files.
  static size_t room(uint64_t open_files) { return std::clamp<uint64_t>(open_files / 8, 8, 64); }

  struct options {
    std::shared_ptr<const cluster_keys> keys;
    std::string name;    ///< the name of this node
    std::string process; ///< the random id of this process
    std::shared_ptr<rejected_peers> refused;
    std::shared_ptr<spdlog::logger> log;
    std::function<void(peer_connection)> on_accepted; ///< called in the listener's thread after a successful handshake
    size_t max_waiting = room(UINT64_MAX);
    std::chrono::milliseconds wait_limit{3000};
  };

  explicit peer_listener(options opts) : options_{std::move(opts)} {}
  ~peer_listener();
  peer_listener(const peer_listener&) = delete;
  peer_listener& operator=(const peer_listener&) = delete;

  /// Starts to accept connections. Returns an error, or an empty string.
  std::string open(const endpoint& where);
  /// Returns the bound port.
  uint16_t port() const { return port_; }
  /// Stops listening, and closes incomplete handshakes.
  void close();

private:
  using clock = std::chrono::steady_clock;

  struct waiting {
    int socket;
    std::string host;
    std::string from;
    clock::time_point until;
    std::unique_ptr<link_handshake> handshake;
  };
  using waiting_list = std::list<waiting>; // the oldest first

  void run();
  void accept_all();
  void do_without_descriptors();
  void make_room();
  bool go_on(waiting& x);
  bool send(waiting& x);
  void end(waiting& x, const std::string& why);
  void drop_late();
  int milliseconds_to_wait() const;

  options options_;
  int listener_ = -1;
  int wake_ = -1;
  uint16_t port_ = 0;
  std::thread thread_;
  waiting_list waiting_;
  bool accepts_ = true; // false during a pause after running out of descriptors
  log_throttle told_;
};

} // namespace synod
