// Connections with other processes of the cluster.
#pragma once

#include "synod/actors/transport/peer_connection.hpp"

#include <caf/all.hpp>

#include <chrono>
#include <functional>

/// CAF's remote actors over connections that Synod has opened and checked (link_handshake.hpp). An actor of another process is
/// used like a local one: handles to it can be sent in messages, monitored and linked. Each pair of processes has one connection.
/// When the connection closes, monitors of its remote actors receive a down message with the reason. Requests to these actors
/// fail with caf::sec::request_receiver_down.
namespace synod::remote_link {

using when_connected = std::function<void(const caf::strong_actor_ptr& other)>;

/// Takes a connection that the other process has opened, and gives that process a handle to `published`. From any thread.
void accept(caf::actor_system& system, peer_connection with, caf::strong_actor_ptr published);
/// Takes a connection that this process has opened. Calls `then` once, in the loop, with the other process's published actor,
/// or with null if the connection closes first. `then` is destroyed without a call if the loop has stopped. From any thread.
void connect(caf::actor_system& system, peer_connection with, when_connected then);

/// Closes the connection over which `actor` is reached, if it is an actor of another process. From any thread.
void close_of(const caf::strong_actor_ptr& actor);
/// Returns whether `actor` is a remote actor that has stopped or become unreachable. From any thread.
bool is_gone(const caf::strong_actor_ptr& actor);
/// Returns an upper limit for the time since the last byte from the process of `actor`, or 0 without a direct link. In the loop.
std::chrono::milliseconds silence_of(const caf::strong_actor_ptr& actor);

} // namespace synod::remote_link
