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
  std::unique_ptr<tls_stream> tls{};  ///< null: plain text
  std::string early_bytes{};          ///< plain text that arrived together with the handshake
  std::function<bool()> is_revoked{}; ///< returns true once the secret of this connection was deleted; may be empty
};

} // namespace synod
