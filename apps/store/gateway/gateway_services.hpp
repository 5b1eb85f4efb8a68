// The interface through which connections use their gateway.
#pragma once

#include "synod/apps/store/gateway/info_sections.hpp"
#include "synod/apps/store/gateway/reply_queue.hpp"
#include "synod/apps/store/gateway/shared_parts.hpp"
#include "synod/apps/store/gateway/transaction.hpp"

namespace synod {

/// The few things for which a connection needs the session, the node or other connections. Implemented by `gateway`, and by tests
/// that run a `connection` without actors.
class gateway_services {
public:
  virtual ~gateway_services() = default;

  /// Returns false if the node is cut off. Connections then refuse commands that need a majority.
  virtual bool accepts_commands() const = 0;
  /// Returns false if the session has too much in flight. The `submit` functions require true.
  virtual bool can_submit(route way) const = 0;
  /// Returns whether a logged command that is submitted now leaves the gateway in this turn.
  virtual bool sends_at_once() const = 0;
  virtual void submit(ticket origin, arguments command, route way) = 0;
  virtual void submit_versions(ticket origin, arguments keys, route way) = 0;
  virtual void submit_transaction(ticket origin, const transaction& whole) = 0;

  // For local commands.

  /// Fetches the node's status for a client's INFO. Returns false until it has arrived; the connection is then resumed.
  virtual bool await_status(uint64_t client_id, status_scope needed) = 0;
  /// Returns the gateway's part of these INFO sections, or of all sections if the list is empty.
  virtual info_sections info(arguments sections) const = 0;
  virtual int64_t wall_clock_us() const = 0;
  /// Counts a client with the right password against max-clients. Returns false if that limit is reached.
  virtual bool admit(uint64_t client_id) = 0;
  /// Returns the clients of this gateway in any order. The views are valid until a connection changes.
  virtual std::vector<client_view> clients() const = 0;
  /// Disconnects a client at the end of this turn of the event loop.
  virtual void disconnect_client(uint64_t id) = 0;
};

} // namespace synod
