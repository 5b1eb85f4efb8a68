// The interface through which connections use their gateway.
#pragma once

#include "synod/actors/client/client_session.hpp"
#include "synod/actors/redis/gateway/client_state.hpp"
#include "synod/actors/redis/gateway/command_statistics.hpp"
#include "synod/actors/redis/gateway/gateway_commands.hpp"
#include "synod/actors/redis/gateway/master_choice.hpp"
#include "synod/actors/redis/gateway/transaction.hpp"
#include "synod/actors/redis/waiting/subscriptions.hpp"
#include "synod/actors/redis/waiting/waiters.hpp"

#include <string>
#include <vector>

namespace synod {

/// A setting of the gateway, for CONFIG GET.
struct setting {
  std::string name;
  std::string value;
};

/// The reason why a client was denied access.
enum class denial : uint8_t { wrong_password, no_login, no_permission };

/// Implemented by `gateway`, and by tests that run a `connection` without actors.
class gateway_services {
public:
  virtual ~gateway_services() = default;

  // The `submit` functions return false and submit nothing if too much is in flight. The connection then retries later.

  /// Submits a command to be decided in a slot.
  virtual bool submit(ticket origin, arguments command) = 0;
  virtual bool submit_transaction(ticket origin, const transaction& whole) = 0;
  /// Submits a read-only command, which needs no slot.
  virtual bool submit_read(ticket origin, arguments command) = 0;
  /// Requests the versions of keys. If `decided` is set, the request is decided in a slot, after all earlier commands.
  virtual bool submit_versions(ticket origin, arguments keys, bool decided) = 0;

  /// Returns whether a command that is submitted now leaves the gateway in this turn.
  virtual bool sends_at_once() const = 0;

  virtual waiters& waiting() = 0;
  virtual subscriptions& subscribed() = 0;
  /// Makes sure that the gateway gets the notifications from now on. `present` is a position that was just read.
  virtual void follow_notifications(const position& present) = 0;
  /// Returns whether all messages up to this position were delivered. Otherwise the connection will be resumed.
  virtual bool await_messages(uint64_t client_id, const position& up_to) = 0;
  /// Calls `connection::confirm` with the ticket when the cluster has counted all subscriptions, or after a short time.
  virtual void confirm_when_counted(ticket origin) = 0;

  /// Returns false if requests have been unanswered for some seconds. Connections then refuse commands that need a majority.
  virtual bool has_majority() const = 0;
  /// Returns whether the state machine has key versions, which WATCH needs.
  virtual bool can_watch() const = 0;
  /// Returns the users that may log in, or null if clients need no password.
  virtual const user_table* users() const = 0;
  /// Counts a client with the right password against max-clients. Returns false if that limit is reached.
  virtual bool admit(uint64_t client_id) = 0;
  /// Counts bytes that a user without the right to write puts into the log. Returns false if the command must wait instead.
  virtual bool may_log_read(size_t bytes) = 0;
  /// Counts and logs a denial. `user` is empty or a name from the users file, never text from the client.
  virtual void report_denied(denial why, std::string_view user, const std::string& client) = 0;
  virtual const gateway_commands& commands() const = 0;
  virtual command_statistics& statistics() = 0;
  /// Returns the time of the socket event or message that is being handled. Reads no clock.
  virtual client_state::time_point now() const = 0;
  virtual int64_t wall_clock_us() const = 0;
  /// Logs a warning with the client's address, rate-limited for each `warning`. `warning` must be a string literal.
  virtual void warn(std::string_view warning, const std::string& client) = 0;
  /// Report an event about a client's command. `reason` must not contain keys, values or passwords.
  virtual void report_refused(uint64_t client_id, const char* reason) = 0;
  virtual void report_delayed(uint64_t client_id, const char* reason) = 0;
  /// Fetches the node's status for a client's INFO. Returns false until it has arrived; the connection then retries.
  virtual bool await_status(uint64_t client_id) = 0;
  /// Returns whether that status shows that a read would time out.
  virtual bool status_lacks_majority() const = 0;
  /// Returns the gateway's part of these INFO sections, or of all sections if the list is empty.
  virtual std::string info(arguments sections) const = 0;
  virtual const std::vector<setting>& settings() const = 0;

  virtual const master_choice& masters() const = 0;
  /// Returns the names that SENTINEL MASTERS lists.
  virtual const std::vector<std::string>& master_names() const = 0;
  /// Returns whether the node has just started and may turn ready in a moment. SENTINEL then waits, and the connection retries.
  virtual bool is_starting() const = 0;
  /// Returns whether the node stays unready, and has therefore disconnected its clients.
  virtual bool stays_unready() const = 0;

  /// Returns the clients of this gateway in any order. The views are valid until a connection changes.
  virtual std::vector<client_view> clients() const = 0;
  /// Disconnects a client at the end of this turn of the event loop.
  virtual void disconnect_client(uint64_t id) = 0;
};

} // namespace synod
