// Client sockets, in the thread of the actors.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/actors/role/diagnostics/log_throttle.hpp"
#include "synod/actors/role/sockets.hpp"
#include "synod/actors/transport/listener.hpp"
#include "synod/actors/transport/loop_scheduler.hpp"
#include "synod/actors/transport/tls_stream.hpp"

#include <uv.h>

#include <caf/all.hpp>

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

namespace spdlog {
class logger;
}

namespace synod {

/// The client sockets of a gateway or an HTTP port. Runs in the loop of the actors (loop_scheduler.hpp), so a command passes from
/// its socket to the roles without a thread switch. A `listener` accepts the connections and runs their TLS handshakes in another
/// thread.
///
/// Bounds: one turn reads `turn_bytes` in total and `read_bytes` per client. Clients whose read was deferred come first in the
/// next turn. So clients cannot starve the roles or each other.
///
/// Bounds for unauthenticated clients (socket_server_trust.cpp):
/// - Each may send `unauthenticated_bytes`, in `unauthenticated_records` TLS records. Its input then ends.
/// - Together they get `unauthenticated_time_per_turn`. Their time is charged to the listener's budget, which slows new
///   connections.
/// - Together they may hold `all_unauthenticated_bytes` of input, and the free part of `max_clients` plus `spare_sockets_for`
///   sockets, but at most `max_unauthenticated`. Above that, the oldest one of the host with the most is closed.
///
/// A client whose certificate has expired or is no longer trusted is disconnected.
class socket_server : public sockets, public loop_handler, public std::enable_shared_from_this<socket_server> {
public:
  static constexpr size_t turn_bytes = 256u << 10;
  static constexpr size_t read_bytes = 64u << 10;
  static constexpr std::chrono::seconds handshake_timeout{30};
  static constexpr size_t unauthenticated_bytes = 32u << 10;
  static constexpr size_t unauthenticated_records = 128;
  static constexpr std::chrono::microseconds unauthenticated_time_per_turn{500};
  static constexpr size_t all_unauthenticated_bytes = 16u << 20;
  static constexpr size_t max_unauthenticated = 8192;

  /// Both functions take the number of open files that the node may have.
  static size_t spare_sockets_for(uint64_t open_files) { return std::clamp<uint64_t>(open_files / 8, 4, max_unauthenticated); }
  /// Returns how many sockets may be in their handshake or on their way to the loop.
  static size_t max_arriving_for(uint64_t open_files) {
    return listener::max_pending_for(open_files) + max_in_transit_for(open_files);
  }

  /// Returns the TLS context for a new client, or null for plain text. Called from any thread.
  using tls_source = std::function<tls_context()>;

  enum class port_kind { client, http };

  /// `system` must have a `loop_scheduler`.
  static std::shared_ptr<socket_server> make(caf::actor_system& system, std::shared_ptr<spdlog::logger> log, tls_source tls = {},
                                             uint64_t open_files = UINT64_MAX, size_t max_clients = max_unauthenticated,
                                             port_kind kind = port_kind::client) {
    return std::shared_ptr<socket_server>{
      new socket_server{system, std::move(log), std::move(tls), open_files, max_clients, kind}};
  }

  /// Binds and listens. Call it once, before `start`.
  caf::error listen(const std::string& host, uint16_t port);
  uint16_t port() const override { return bound().port; }
  const endpoint& bound() const { return listener_.bound(); }
  void events(socket_handler* events) override { events_ = events; }
  void start() override;
  void stop() override;
  void send(uint64_t id, std::string& bytes) override;
  size_t unsent_bytes(uint64_t id) const override;
  bool has_delivered(uint64_t id) const override;
  bool has_ended(uint64_t id) const override;
  std::optional<std::string> listen_again() override;
  void read(uint64_t id, bool on) override;
  void close(uint64_t id) override;
  void finish(uint64_t id) override;
  void set_unauthenticated(uint64_t id, bool is_unauthenticated) override;
  void end_turn_soon() override { turn_ends_soon_ = true; }

private:
  struct accepted_socket {
    uv_tcp_t socket;
    socket_server* owner;
    uint64_t id;
    std::unique_ptr<tls_stream> tls; // null: plain text
    listener::arrival record;
    bool reading = false;
    bool ended = false;        // the client has closed its sending side
    bool is_finishing = false; // the output has ended, and input is discarded
    bool closing = false;
    size_t unsent = 0;
    uint64_t last_read_turn = 0;
    bool is_deferred = false; // a read was deferred to a later turn
    bool is_unauthenticated = false;
    size_t counted_bytes = 0;    // received from an unauthenticated client
    tls_context verified_with{}; // null: the client has no certificate
    std::chrono::sys_seconds verified_until{};
  };

  /// Charges the time of its scope to the budget, if the connection is still unauthenticated at the end. Nested timers do
  /// nothing.
  class unauthenticated_timer {
  public:
    explicit unauthenticated_timer(accepted_socket& connection);
    ~unauthenticated_timer();
    unauthenticated_timer(const unauthenticated_timer&) = delete;
    unauthenticated_timer& operator=(const unauthenticated_timer&) = delete;

  private:
    accepted_socket& connection_;
    std::optional<std::chrono::nanoseconds> started_;
  };

  static size_t max_in_transit_for(uint64_t open_files) { return std::clamp<uint64_t>(open_files / 64, 1, 64); }

  socket_server(caf::actor_system& system, std::shared_ptr<spdlog::logger> log, tls_source tls, uint64_t open_files,
                size_t max_clients, port_kind kind);
  void begin();
  void on_polled() override;
  void on_turn_end() override;
  void on_loop_end() override { stop(); }
  void end_turn();
  void on_closed();
  void pass_to_loop(peer_connection arrived, const listener::arrival& record);
  void adopt(peer_connection arrived, const listener::arrival& record);
  void discard(accepted_socket& connection);
  void start_reading(accepted_socket& connection);
  uv_buf_t read_buffer(accepted_socket& connection);
  void on_read(accepted_socket& connection, ssize_t size, const uv_buf_t& buffer);
  void decrypt(accepted_socket& connection, std::string_view bytes);
  void write(accepted_socket& connection, std::string& bytes);
  void end(accepted_socket& connection);
  static void end_tls(accepted_socket& connection);
  void close_with_warning(accepted_socket& connection, const std::string& why);

  // socket_server_trust.cpp
  void count_unauthenticated_input(accepted_socket& connection, size_t bytes);
  void forget_unauthenticated(accepted_socket& connection);
  void evict_unauthenticated();
  void check_later(std::chrono::milliseconds delay);
  void check_certificates();
  bool verify(accepted_socket& connection, const tls_context& context);

  caf::actor_system& system_;
  std::shared_ptr<spdlog::logger> log_;
  tls_source tls_;
  log_throttle warnings_;
  loop_scheduler* loop_ = nullptr; // null until the server has started
  uv_timer_t timer_;               // for `check_certificates`
  int open_handles_ = 0;           // the timer and the client sockets
  bool stopping_ = false;
  bool turn_ends_soon_ = false;
  socket_handler* events_ = nullptr;
  std::unordered_map<uint64_t, accepted_socket*> accepted_;
  uint64_t next_id_ = 1;
  std::vector<char> buffer_;
  uint64_t turn_ = 1;
  size_t read_budget_bytes_ = turn_bytes; // bytes that this turn may still read
  bool has_deferred_ = false;             // this turn has deferred a read
  bool serves_only_deferred_ = false;     // the previous turn has deferred a read

  size_t max_sockets_;
  handshake_queue eviction_order_;                  // of the unauthenticated clients
  std::map<uint64_t, size_t> unauthenticated_;      // received bytes by id
  size_t unauthenticated_total_bytes_ = 0;          // their sum
  std::chrono::nanoseconds unauthenticated_time_{}; // in this turn
  bool is_timing_ = false;
  std::vector<uint64_t> unverified_; // clients whose certificates must be verified again

  uint64_t generation_ = 0; // of the listening socket; changes only while the listener has no thread
  size_t max_in_transit_;
  std::atomic<size_t> in_transit_; // connections on their way from the listener; at the maximum until the start
  listener listener_;              // declared last, because its thread uses other members
};

} // namespace synod
