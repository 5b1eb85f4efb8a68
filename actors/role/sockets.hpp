// The interface between a server and its clients' sockets.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace synod {

/// Callbacks for sockets. They run in the actors' thread, but not as message handlers, so they must not make requests.
/// `on_close` may also run inside a call of `sockets::close` or `sockets::send`. An exception stops the node.
class socket_handler {
public:
  virtual ~socket_handler() = default;
  /// A client connected. Return false to send `refusal` to the client and close the connection.
  virtual bool on_connect(uint64_t id, std::string remote, std::string local, std::string& refusal) = 0;
  /// `bytes` is valid only during the call.
  virtual void on_bytes(uint64_t id, std::string_view bytes) = 0;
  /// The client has closed its sending side. It may still wait for replies.
  virtual void on_end(uint64_t id) = 0;
  /// A buffered write has completed, so `unsent_bytes` has decreased.
  virtual void on_sent(uint64_t id) = 0;
  virtual void on_close(uint64_t id) = 0;
  /// All callbacks of this turn of the loop have run.
  virtual void on_turn_end() = 0;
};

/// A listening socket and its client connections. `socket_server` is the real implementation; the simulator has its own.
/// Connection ids are never reused.
class sockets {
public:
  virtual ~sockets() = default;

  /// Returns the listening port. This is useful if port 0 was requested.
  virtual uint16_t port() const = 0;
  /// Sets the callbacks, without taking ownership. Call it before `start`.
  virtual void events(socket_handler* events) = 0;
  /// Starts accepting clients. Call it once, from any thread.
  virtual void start() = 0;

  // Call the remaining functions only in the actors' thread.
  virtual void stop() = 0;
  /// Sends `bytes` and leaves the string empty. Buffers the part that the socket does not accept immediately,
  /// without a limit, so watch `unsent_bytes`. Drops the bytes if the connection is closed.
  virtual void send(uint64_t id, std::string& bytes) = 0;
  /// Returns how many bytes from `send` are still buffered. After `finish`, this includes those that the client's host lacks.
  virtual size_t unsent_bytes(uint64_t id) const = 0;
  /// Returns whether the client's host has acknowledged all output, and has not reset the connection. A host resets it when the
  /// client closes with unread bytes. May cost a system call.
  virtual bool has_delivered(uint64_t id) const { return unsent_bytes(id) == 0; }
  /// Returns whether the client has closed its sending side, or has reset the connection. Unlike `on_end`, this also works while
  /// reading is paused. May cost a system call.
  virtual bool has_ended(uint64_t /*id*/) const { return false; }
  /// Resets all connections that wait for `on_connect`, in the kernel or in a handshake. Returns the reason if the port cannot be
  /// opened again, or `nullopt`.
  [[nodiscard]] virtual std::optional<std::string> listen_again() = 0;
  /// Resumes or pauses reading from this client.
  virtual void read(uint64_t id, bool on) = 0;
  virtual void close(uint64_t id) = 0;
  /// Ends the output, and discards all further input. Requires that `unsent_bytes` is 0. `on_close` follows when the client
  /// closes its side; call `close` if that takes too long. Closing a socket with unread input would reset it, and the client
  /// could lose replies.
  virtual void finish(uint64_t id) { close(id); }
  /// Marks a client as unauthenticated from `on_connect` until it has logged in. Unauthenticated clients may send only 32 KiB,
  /// and they share a budget of memory and CPU time. They have no timeout, but the oldest of too many is closed. Marking a
  /// client again allows a further 32 KiB.
  virtual void set_unauthenticated(uint64_t /*id*/, bool /*is_unauthenticated*/) {}
  /// Requests a call of `on_turn_end` after the other ready actors have run, so that replies can be sent together.
  virtual void end_turn_soon() = 0;
};

} // namespace synod
