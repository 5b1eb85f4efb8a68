// A connection that uses a client actor in this process instead of a socket.
#pragma once

#include "connection.hpp"

#include "synod/actors/client/client.hpp"

#include <uv.h>

#include <map>
#include <memory>
#include <unordered_map>
#include <vector>

namespace synod::bench {

class client_connection;

/// Sends requests from the load's libuv loop to client actors, and passes their responses back to the thread of that loop.
class actor_bridge {
public:
  actor_bridge(uv_loop_t& loop, caf::actor_system& system);
  ~actor_bridge();
  actor_bridge(const actor_bridge&) = delete;
  actor_bridge& operator=(const actor_bridge&) = delete;

  /// Sends a request. Returns its number, which `client_connection::on_reply` receives with the reply.
  uint64_t ask(client_connection& by, const session_actor& to, bool read, const operation_writer& operations);
  /// Closes the libuv handle, so that the loop can stop. Later responses are not delivered.
  void close();

private:
  class requester;
  struct inbox;

  void on_wake();

  uv_async_t wake_{};
  std::shared_ptr<inbox> inbox_;
  caf::actor requester_; // the sender of all requests
  std::unordered_map<uint64_t, client_connection*> pending_;
  uint64_t last_ = 0;
};

/// Sends commands to a client actor. Each `flush` sends the writes as one request and the reads as one query.
class client_connection : public connection {
public:
  client_connection(owner& of, actor_bridge& by, session_actor to) : owner_{of}, bridge_{by}, to_{std::move(to)} {}

  void connect() override;
  bool connected() const override { return connected_; }
  void append(const command& command, clock::time_point due) override;
  void flush() override;
  size_t in_flight() const override { return in_flight_; }
  std::deque<sent> unanswered() const override;
  void close() override { connected_ = false; }

  void on_reply(uint64_t number, const caf::message& content);
  void on_capacity() { owner_.on_capacity(*this); }

private:
  struct batch {
    operation_writer operations{};
    std::vector<clock::time_point> due{};
  };
  struct pending_request {
    bool read;
    std::vector<clock::time_point> due; // one per command
  };

  void send(bool read, batch& what);

  owner& owner_;
  actor_bridge& bridge_;
  session_actor to_;
  bool connected_ = false;
  batch reads_, writes_; // to be sent
  std::map<uint64_t, pending_request> pending_;
  size_t in_flight_ = 0;
};

} // namespace synod::bench
