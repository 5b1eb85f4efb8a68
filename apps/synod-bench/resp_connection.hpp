// A connection to a server that speaks the Redis protocol.
#pragma once

#include "connection.hpp"
#include "options.hpp"

#include <hiredis/read.h>
#include <sys/socket.h>
#include <uv.h>

#include <vector>

namespace synod::bench {

/// A TCP or TLS connection in a libuv loop. Reconnects after a pause whenever the connection is lost, until `close` is called.
class resp_connection : public connection {
public:
  /// All connections read into `buffer`. It must outlive the connection, like `settings` and `target`.
  resp_connection(owner& of, uv_loop_t& loop, std::vector<char>& buffer, const options& settings, const options::endpoint& target,
                  const sockaddr_storage& to);
  ~resp_connection() override;
  resp_connection(const resp_connection&) = delete;
  resp_connection& operator=(const resp_connection&) = delete;

  void connect() override;
  bool connected() const override { return connected_; }
  void append(const command& command, clock::time_point due) override;
  void flush() override;
  size_t in_flight() const override { return in_flight_.size(); }
  std::deque<sent> unanswered() const override { return in_flight_; }
  void close() override;

private:
  uv_stream_t* stream() { return reinterpret_cast<uv_stream_t*>(&socket_); }
  uv_handle_t* handle() { return reinterpret_cast<uv_handle_t*>(&socket_); }
  void on_connected(int status);
  void decrypt(std::string_view bytes);
  void log_in();
  void become_ready();
  void on_bytes(const char* bytes, size_t size);
  void on_reply();
  void lose(const std::string& why);
  void connect_later();

  owner& owner_;
  uv_loop_t& loop_;
  std::vector<char>& buffer_;
  const options& settings_;
  const options::endpoint& target_;
  std::string name_;
  std::optional<tls_stream> tls_;
  sockaddr_storage to_;
  uv_tcp_t socket_{};
  uv_connect_t connecting_{};
  uv_write_t write_{};
  uv_timer_t reconnect_timer_{};
  redisReader* reader_ = nullptr;
  std::optional<std::string> error_; // of the reply that is being read
  std::deque<sent> in_flight_;       // in the order of their replies
  // With `options::waits`, a group of commands is complete when the WAIT after it has its reply.
  size_t ungrouped_ = 0; // commands since the last WAIT
  std::deque<size_t> group_sizes_;
  std::vector<std::optional<std::string>> group_errors_; // for each reply of the first group so far
  std::string next_out_;                                 // to be sent
  std::string out_;                                      // being written
  bool writing_ = false;
  bool logs_in_ = false;   // the reply to AUTH is pending
  bool connected_ = false; // and logged in
  bool closed_ = false;
};

} // namespace synod::bench
