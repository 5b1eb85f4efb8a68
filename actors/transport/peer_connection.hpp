// A connected socket, handed from the handshake to the loop.
#pragma once

#include "synod/actors/transport/tls_stream.hpp"

#include <functional>
#include <memory>
#include <string>

namespace synod {

/// A connection with a client or with another process of the cluster. The function that receives it must close the socket.
struct peer_connection {
  int socket;
  std::unique_ptr<tls_stream> tls{}; ///< null: plain text
  std::string early_bytes{};         ///< plain text that arrived together with the handshake
  /// Returns why the link must end, for example because its secret was deleted, or `nullopt`. Called often. May be empty.
  std::function<std::optional<std::string>()> why_revoked{};
  /// The node that the other side's certificate has proved, or an empty name for a client. `nullopt`: the link uses the secret.
  std::optional<std::string> certified_node{};
};

} // namespace synod
