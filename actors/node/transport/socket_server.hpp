// Client sockets, in the thread of the actors.
#pragma once

#include "synod/actors/node/transport/loop_scheduler.hpp"
#include "synod/actors/node/transport/tls_stream.hpp"
#include "synod/actors/role/cluster.hpp"
#include "synod/actors/role/log_throttle.hpp"
#include "synod/actors/role/sockets.hpp"

#include <uv.h>

#include <caf/all.hpp>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

namespace spdlog {
class logger;
}

namespace synod {

/// The listening socket and the client sockets of a gateway. Runs in the loop of the actors (loop_scheduler.hpp), so a command
/// passes from its socket to the roles without a thread switch.
///
/// Bounds: one turn reads `turn_bytes` in total and `read_bytes` per client, and accepts `turn_clients` connections. Clients
/// whose read was deferred come first in the next turn. So clients cannot starve the roles or each other. A step of a TLS
/// handshake counts as `handshake_cost_bytes`, because its signature may take a millisecond. A client that does not complete its
/// handshake within `handshake_timeout` is disconnected.
class socket_server : public sockets, public loop_handler, public std::enable_shared_from_this<socket_server> {
public:
  static constexpr size_t turn_bytes = 256u << 10;
  static constexpr size_t read_bytes = 64u << 10;
  static constexpr int turn_clients = 64;
  static constexpr size_t handshake_cost_bytes = 32u << 10;
  static constexpr std::chrono::seconds handshake_timeout{30};

  /// Returns the TLS context for a new client, or null for plain text.
  using tls_source = std::function<tls_context()>;

  /// `system` must have a `loop_scheduler`.
  static std::shared_ptr<socket_server> make(caf::actor_system& system, std::shared_ptr<spdlog::logger> log,
                                             tls_source tls = {}) {
    return std::shared_ptr<socket_server>{new socket_server{system, std::move(log), std::move(tls)}};
  }
  ~socket_server() override;

  /// Binds and listens. Call it once, before `start`.
  caf::error listen(const std::string& host, uint16_t port);
  uint16_t port() const override { return bound_.port; }
  const endpoint& bound() const { return bound_; }
  void events(socket_events* events) override { events_ = events; }
  void start() override;
  void stop() override;
  void send(uint64_t id, std::string& bytes) override;
  size_t unsent_bytes(uint64_t id) const override;
  void read(uint64_t id, bool on) override;
  void close(uint64_t id) override;
  void end_turn_soon() override { turn_ends_soon_ = true; }

private:
  struct accepted_socket {
    uv_tcp_t socket;
    socket_server* owner;
    uint64_t id;
    bool reading = false;
    bool ended = false; // the client has closed its sending side
    bool closing = false;
    size_t unsent = 0;
    uint64_t last_read_turn = 0;
    bool is_deferred = false;          // a read was deferred to a later turn
    std::unique_ptr<tls_stream> tls{}; // null: plain text, or no byte has arrived
  };

  socket_server(caf::actor_system& system, std::shared_ptr<spdlog::logger> log, tls_source tls)
    : system_{system}, log_{std::move(log)}, tls_{std::move(tls)}, uses_tls_{tls_ && tls_()}, buffer_(read_bytes) {}
  void begin();
  void on_polled() override;
  void on_turn_end() override;
  void on_loop_end() override { stop(); }
  void end_turn();
  void on_closed();
  void accept_all();
  void accept_later(int why);
  void accept(int descriptor);
  void discard(accepted_socket& connection);
  void start_reading(accepted_socket& connection);
  uv_buf_t read_buffer(accepted_socket& connection);
  void on_read(accepted_socket& connection, ssize_t size, const uv_buf_t& buffer);
  void decrypt(accepted_socket& connection, std::string_view bytes);
  void write_encrypted(accepted_socket& connection);
  void write(accepted_socket& connection, std::string& bytes);
  void end(accepted_socket& connection);

  caf::actor_system& system_;
  std::shared_ptr<spdlog::logger> log_;
  tls_source tls_;
  bool uses_tls_;
  log_throttle tls_failures_;
  std::map<uint64_t, std::chrono::steady_clock::time_point> handshake_deadlines_; // by client, so the earliest one is first
  loop_scheduler* loop_ = nullptr;                                                // null until the server has started
  uv_poll_t listener_;
  uv_timer_t pause_;     // resumes accepting after an error
  int open_handles_ = 0; // the listener, the timer and the client sockets
  int listener_fd_ = -1;
  bool accepts_ = false; // false during the pause after an error
  log_throttle accept_failures_;
  bool stopping_ = false;
  bool turn_ends_soon_ = false;
  endpoint bound_;
  socket_events* events_ = nullptr;
  std::unordered_map<uint64_t, accepted_socket*> accepted_;
  uint64_t next_id_ = 1;
  std::vector<char> buffer_;
  uint64_t turn_ = 1;
  size_t read_budget_bytes_ = turn_bytes; // bytes that this turn may still read
  bool has_deferred_ = false;             // this turn has deferred a read
  bool serves_only_deferred_ = false;     // the previous turn has deferred a read
};

} // namespace synod
