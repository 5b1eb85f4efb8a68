// Simulated TCP connections between Redis clients and gateways.
#pragma once

#include "synod/actors/role/sockets.hpp"
#include "synod/apps/simulation/world/network.hpp"

#include <map>
#include <memory>
#include <set>
#include <string>

namespace synod::simulation {

/// Carries byte streams over the links of `network`, in order and with delay. Bytes sent during a cut arrive after the repair.
/// When a gateway's process stops, its clients see their connections close, unless the host has lost power.
class tcp {
public:
  /// A client's end of a connection.
  class client_end {
  public:
    virtual ~client_end() = default;
    virtual void on_connected(uint64_t connection) = 0;
    virtual void on_bytes(uint64_t connection, std::string_view bytes) = 0;
    /// The connection was closed or refused.
    virtual void on_closed(uint64_t connection) = 0;
  };

  /// A gateway can send `socket_buffer_bytes` to a client that does not read before the socket is full.
  tcp(timeline& time, network& over, size_t socket_buffer_bytes)
    : timeline_{time}, network_{over}, socket_buffer_bytes_{socket_buffer_bytes} {}

  /// Returns the sockets for the gateway of `node`. Their callbacks run on the strand `on`.
  std::shared_ptr<sockets> listen(uint32_t node, strand& on);
  /// Returns sockets to which no client connects.
  std::shared_ptr<sockets> listen_without_clients(uint32_t node, strand& on);
  /// Closes the connections of a stopped process. With `silently`, the clients are not notified.
  void on_stop(uint32_t node, bool silently);
  /// While `on`, the host drops the packets of its clients. They retransmit with growing pauses, even after they have closed.
  void suspend(uint32_t node, bool on);
  /// Returns whether the host has an open connection that was established before `time`. Its backlog counts too.
  bool has_connection_older_than(duration time, uint32_t node) const;

  /// Connects the participant `from` to the gateway of `node`. Returns the connection's number, which is never 0.
  uint64_t connect(uint32_t from, uint32_t node, client_end& client);
  /// Returns the address by which the gateway knows the client.
  static std::string address_of(uint32_t from, uint64_t connection);
  void write(uint64_t connection, std::string bytes);
  void close(uint64_t connection);
  /// Half-closes the connection: the client stops writing and continues to read.
  void end_writing(uint64_t connection);
  /// Sets the time that the client needs to read each chunk of bytes.
  void slow_down(uint64_t connection, duration read_delay);
  /// Returns whether a running process has accepted the connection, and has not closed it.
  bool has_server(uint64_t connection) const;

private:
  class listener;

  static constexpr std::chrono::milliseconds first_retransmission{200}, last_retransmission{3200};

  struct connection {
    uint32_t from = 0;
    uint32_t node = 0;
    client_end* client = nullptr;     // null: the client has closed it
    std::shared_ptr<listener> server; // null: not established, or closed
    bool is_accepted = false;         // the gateway knows it
    bool reads_enabled = true;        // the gateway has reading enabled
    std::string held;                 // arrived, not read by the gateway
    bool ended = false;               // end of file follows `held`
    bool has_end_arrived = false;     // at the gateway's host
    size_t unread_bytes = 0;          // sent to the client, not read by it
    duration read_delay{0};
    duration read_until{0};
    duration established_at{0};
    std::vector<std::function<void()>> dropped; // packets that the client will retransmit
  };

  void transmit(uint64_t number, std::function<void()> arrive);
  void retransmit_after(duration pause, uint64_t number);
  void accept(uint64_t number);
  void answer_connect(uint64_t number, bool is_open);
  void arrive(uint64_t number, std::string bytes);
  void arrive_end(uint64_t number);
  void deliver(uint64_t number, std::string bytes);
  void read_by_client(uint64_t number, const std::string& bytes);
  void close_client(uint64_t number);
  void end_client(uint64_t number);
  void forget(uint64_t number);

  timeline& timeline_;
  network& network_;
  size_t socket_buffer_bytes_;
  std::map<uint32_t, std::shared_ptr<listener>> listeners_;
  std::map<uint64_t, connection> connections_;
  std::set<uint32_t> suspended_;
  uint64_t next_ = 1;
};

} // namespace synod::simulation
