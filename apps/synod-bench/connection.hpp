// The interface between the load generator and a server.
#pragma once

#include "command_source.hpp"

#include <chrono>
#include <deque>
#include <optional>
#include <string>

namespace synod::bench {

/// The connection of one client. Sends commands and reports the results to its owner, in the thread of the `load`.
class connection {
public:
  using clock = std::chrono::steady_clock;

  struct sent {
    bool read;
    clock::time_point due;
  };

  class owner {
  public:
    virtual ~owner() = default;
    /// Called after the first connect and after each reconnect.
    virtual void on_connected(connection& conn) = 0;
    /// Called for each reply. `error` is the text of an error reply.
    virtual void on_answered(bool read, clock::time_point due, const std::optional<std::string>& error) = 0;
    /// Called after all received replies were reported. The pipeline may have capacity for more commands.
    virtual void on_capacity(connection& conn) = 0;
    /// An established connection was lost. The connection reconnects after a pause.
    virtual void on_lost(const std::string& why, const std::deque<sent>& unanswered) = 0;
    /// Connecting failed. The connection retries after a pause.
    virtual void on_unreachable(const std::string& why) = 0;
    /// Reports an error that aborts the benchmark.
    virtual void fail(const std::string& why) = 0;
  };

  virtual ~connection() = default;

  virtual void connect() = 0;
  virtual bool connected() const = 0;
  /// Queues a command for the next `flush`. Its latency is measured from `due`.
  virtual void append(const command& command, clock::time_point due) = 0;
  virtual void flush() = 0;
  virtual size_t in_flight() const = 0;
  /// Returns the commands in flight.
  virtual std::deque<sent> unanswered() const = 0;
  /// Closes the connection without reconnecting.
  virtual void close() = 0;
};

} // namespace synod::bench
