// The start of a connection, before it reaches the loop.
#pragma once

#include "synod/actors/transport/peer_connection.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace synod {

/// The steps of one side of a handshake, without a socket: the owner moves the bytes. Each implementation limits the bytes that
/// it accepts.
class handshake {
public:
  virtual ~handshake() = default;

  /// Continues with bytes from the socket.
  virtual void receive(std::string_view bytes) = 0;
  /// Removes and returns the bytes for the socket. They must also be sent after a refusal.
  virtual std::string take_output() = 0;

  virtual bool is_complete() const = 0;
  /// Returns why the handshake has failed, as a sentence about the other side, or `nullopt` if it has not failed.
  virtual const std::optional<std::string>& refusal() const = 0;
  /// Returns the name of the other node, or an empty string for a tool or a client. It is only a claim until the handshake is
  /// complete.
  virtual std::string other_node() const { return {}; }
  /// Returns the connection after a complete handshake. This object must not be used afterwards.
  virtual peer_connection finish(int socket) = 0;
};

} // namespace synod
