// A client at the port of a role.
#pragma once

#include "synod/actors/role/user_table.hpp"

#include <functional>
#include <memory>

namespace synod {

/// The result of `client_connection::log_in`.
enum class login_result {
  accepted,
  refused,          ///< the user or the password is wrong
  too_many_clients, ///< the port has reached its option `max-clients`
};

/// A TCP connection that `basic_role::listen` has accepted. The role sees plain text, also if the cluster file demands TLS.
///
/// Copies share the connection, which closes when no copy and no waiting read is left. Use a connection only in
/// the handlers of its role. After it has closed, reads and writes do nothing.
class client_connection {
public:
  static constexpr size_t max_line_bytes = 64u << 10;   ///< a longer line closes the connection
  static constexpr size_t max_buffer_bytes = 16u << 20; ///< a longer `read`, or more unsent output, closes the connection
  static constexpr int max_failed_logins = 3;           ///< the last one closes the connection, after the role's handler

  /// Calls `on_line` once, with the next line, without its LF or CRLF. If the client closes first, drops the callback and closes
  /// the connection. Throws `std::logic_error` if another read is waiting.
  ///
  /// Input is read only on demand, and only while the client reads its output. Check a count from a client, because each
  /// connection may buffer that much.
  void read_line(std::function<void(std::string)> on_line) const;
  /// Like `read_line`, but for exactly `count` bytes.
  void read(size_t count, std::function<void(std::string)> on_bytes) const;
  /// Sends `bytes`, without waiting.
  void write(std::string bytes) const;
  /// Drops the waiting read, and closes the connection after its output. A client that reads nothing for 60 s loses the rest.
  void close() const;
  /// Returns false after `close`, or after a read or write has noticed that the client is gone. Without either, that takes a
  /// minute, and requires that at most `max_line_bytes` of input are unread.
  bool is_open() const;
  /// Returns the client's HOST:PORT.
  const std::string& address() const;

  /// Checks a login against the cluster's `users-file`, and ends an earlier login. Without that file, accepts any login.
  /// Before its login, a client may send 32 KiB, and the node closes the oldest of too many such clients.
  login_result log_in(std::string_view user, std::string_view password) const;
  /// Returns the client's rights, or `nullopt` if it has no valid login. Without a `users-file`, returns all rights.
  /// **Check them for each request**: the port refuses no client by itself, and the file may change.
  std::optional<user_rights> rights() const;

private:
  friend class role_port;
  struct shared_state;

  explicit client_connection(std::shared_ptr<const shared_state> state) : state_{std::move(state)} {}

  std::shared_ptr<const shared_state> state_;
};

} // namespace synod
