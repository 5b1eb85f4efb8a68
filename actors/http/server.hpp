// HTTP/1.1 on top of `sockets`.
#pragma once

#include "synod/actors/role/sockets.hpp"

#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <vector>

namespace synod::http {

struct request {
  std::string method;
  std::string path;
  std::map<std::string, std::string> parameters; ///< of the query, decoded
  std::string authorization;
  std::string host;
  std::string origin;
  std::string token;  ///< the header Synod-Token
  std::string remote; ///< "HOST:PORT" of the client
};

struct response {
  unsigned status = 200;
  std::string body{};
  const char* content_type = "text/plain; charset=utf-8";
  std::string headers{}; ///< further lines, each with its CRLF
  bool closes = false;   ///< ends the connection
};

inline response plain_response(unsigned status, const std::string& line, std::string headers = {}) {
  return {.status = status, .body = line + "\n", .headers = std::move(headers)};
}

/// Parses requests with Boost.Beast, and passes them to a handler, one at a time for each connection. A bad request gets a 4xx
/// status, and ends its connection. Requests have no body.
///
/// Bounds: a request has at most `max_header_bytes`. It must arrive within `request_timeout`, and its response must be read
/// within that time. A connection ends after `max_requests`, or when it has been idle for `idle_timeout`. Clients are
/// unauthenticated for the sockets, which limit their number, memory and CPU time, until `trust` is called. At most
/// `max_trusted` are trusted.
class server : private socket_handler {
public:
  using time_point = std::chrono::steady_clock::time_point;
  /// Must lead to one call of `respond` for this client, during the call or later.
  using handler = std::function<void(uint64_t client, const request& received)>;

  static constexpr size_t max_header_bytes = 8u << 10;
  static constexpr size_t max_requests = 100;
  static constexpr size_t max_unauthenticated_bytes = 16u << 10; ///< of all requests; the sockets end the input at twice as much
  static constexpr std::chrono::seconds request_timeout{10};
  static constexpr std::chrono::seconds idle_timeout{75};
  static constexpr std::chrono::seconds linger_time{1}; ///< for the client to close after the last response

  /// `transport` must outlive the server.
  server(sockets& transport, size_t max_trusted, std::function<time_point()> now, handler on_request);

  /// Does nothing if the client has disconnected.
  void respond(uint64_t client, const response& reply);
  /// Exempts a client that has logged in from the limits for unauthenticated clients.
  void trust(uint64_t client);
  /// Applies the time limits. Call it about twice per second.
  void on_tick();

  size_t connections() const { return clients_.size(); }
  uint64_t bad_requests() const { return bad_requests_; }

private:
  struct connection {
    std::string remote;
    time_point deadline;
    std::string input{};
    size_t requests = 0;
    size_t received_bytes = 0;
    bool is_trusted = false;
    bool awaits_response = false;
    bool omits_body = false;   // of that response
    bool is_last = false;      // no further request is read
    bool has_ended = false;    // the client has closed its sending side
    bool is_finishing = false; // see `sockets::finish`
    bool is_served = false;    // `serve` is running
  };

  bool on_connect(uint64_t id, std::string remote, std::string local, std::string& refusal) override;
  void on_bytes(uint64_t id, std::string_view bytes) override;
  void on_end(uint64_t id) override;
  void on_sent(uint64_t id) override { serve(id); }
  void on_close(uint64_t id) override { clients_.erase(id); }
  void on_turn_end() override {}

  connection* find(uint64_t id);
  void serve(uint64_t id);
  bool step(uint64_t id, connection& client);
  bool start_request(uint64_t id, connection& client);
  void refuse(uint64_t id, connection& client, unsigned status, const std::string& why);

  sockets& transport_;
  size_t max_trusted_;
  std::function<time_point()> now_;
  handler on_request_;
  std::map<uint64_t, connection> clients_;
  uint64_t bad_requests_ = 0;
};

} // namespace synod::http
