// Functions for TCP sockets. All created sockets are non-blocking and close-on-exec.
#pragma once

#include "synod/actors/role/cluster.hpp"

#include <caf/expected.hpp>

#include <sys/socket.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

namespace synod {

/// Returns the numeric IP address and the port.
endpoint endpoint_of(const sockaddr_storage& address);

/// Returns the canonical form of an IP address, and 127.0.0.1 for localhost. Returns other host names unchanged.
std::string plain_host(const std::string& host);

/// Returns whether `host` is a wildcard address (0.0.0.0, ::, ::ffff:0.0.0.0), which other hosts cannot connect to.
bool is_any_address(const std::string& host);

struct listening_socket {
  int socket;
  endpoint bound; ///< with a numeric address, and a port other than 0
};

/// Whether the host must have an address at the time when a socket is bound to it.
enum class local_address { required, may_appear_later };

caf::expected<listening_socket> listen_at(const endpoint& where, int backlog, local_address rule = local_address::required);

/// Returns an error if `where` cannot be bound now. Does not reserve the address, so `listen_at` may still fail.
caf::error try_bind(const endpoint& where);

struct accepted_connection {
  int socket = -1; ///< -1 if no connection was accepted
  endpoint from{};
  bool out_of_descriptors = false;
};

accepted_connection accept_at(int listener);

/// The sent bytes that the peer's kernel has acknowledged.
struct acknowledged {
  uint64_t bytes = 0;
  bool all = true; ///< no bytes are in flight or unsent
};

acknowledged acknowledged_on(int socket);

/// Returns whether the connection was reset or has timed out. Requires that this side has not ended its output.
bool is_reset(int socket);

/// Returns whether the peer has ended its output or has reset the connection, even if earlier bytes are unread.
bool has_peer_closed(int socket);

/// Makes a later close reset the connection and discard undelivered bytes.
void drop_unsent(int socket);

/// Makes the socket refuse further bytes while the kernel holds `bytes` that it has not started to send.
void limit_unsent(int socket, int bytes);

/// Acknowledges the received bytes now, instead of with the next reply.
void acknowledge_now(int socket);

/// Returns each numeric address of the host, with the port. Waits at most `limit` for the name server.
caf::expected<std::vector<endpoint>> resolve(const endpoint& where, std::chrono::milliseconds limit);

/// A caller that repeats its attempts can limit the wait for the name server.
enum class name_lookup : uint8_t { patient, limited };

/// Returns a connected socket, or the error. Blocks for at most `limit` per address of the host, after name resolution.
/// `turn` selects the address that is tried first.
caf::expected<int> connect_to(const endpoint& where, std::chrono::milliseconds limit, name_lookup lookup = name_lookup::patient,
                              size_t turn = 0);

} // namespace synod
