// Accepts incoming connections from other nodes and tools.
#pragma once

#include "synod/actors/node/transport/link_handshake.hpp"
#include "synod/actors/node/transport/refused_peers.hpp"
#include "synod/actors/role/log_throttle.hpp"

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
/// Bounds: `max_pending` incomplete handshakes, each for `handshake_timeout`. A further connection evicts the oldest handshake of
/// the host that has the most.
class peer_listener {
public:
  /// Returns how many handshakes may be incomplete if the node may have this many open files.
  static size_t max_pending_for(uint64_t open_files) { return std::clamp<uint64_t>(open_files / 8, 8, 64); }

  struct options {
    std::shared_ptr<const cluster_keys> keys;
    std::string name;    ///< the name of this node
    std::string process; ///< the random id of this process
    std::shared_ptr<refused_peers> refused;
    std::shared_ptr<spdlog::logger> log;
    std::function<void(peer_connection)> on_accepted; ///< called in the listener's thread after a successful handshake
    size_t max_pending = max_pending_for(UINT64_MAX);
    std::chrono::milliseconds handshake_timeout{3000};
  };

  explicit peer_listener(options opts) : options_{std::move(opts)} {}
  ~peer_listener();
  peer_listener(const peer_listener&) = delete;
  peer_listener& operator=(const peer_listener&) = delete;

  /// Starts to accept connections.
  caf::error open(const endpoint& where);
  /// Returns the bound port.
  uint16_t port() const { return bound_.port; }
  const endpoint& bound() const { return bound_; }
  /// Stops listening, and closes incomplete handshakes.
  void close();

private:
  using clock = std::chrono::steady_clock;

  struct pending_handshake {
    int socket;
    std::string host;
    std::string from;
    clock::time_point deadline;
    std::unique_ptr<link_handshake> handshake;
  };
  using pending_list = std::list<pending_handshake>; // the oldest first

  void run();
  void accept_all();
  void on_out_of_descriptors();
  void evict_handshake();
  bool continue_handshake(pending_handshake& pending);
  bool send(pending_handshake& pending);
  void refuse(pending_handshake& pending, const std::string& why);
  void drop_expired();
  int milliseconds_to_wait() const;

  options options_;
  int listener_ = -1;
  int wake_ = -1;
  endpoint bound_;
  std::thread thread_;
  pending_list pending_;
  bool accepts_ = true; // false during a pause after running out of descriptors
  log_throttle accept_failures_;
};

} // namespace synod
