// Opens outgoing connections to other nodes.
#pragma once

#include "synod/actors/transport/cluster_keys.hpp"
#include "synod/actors/transport/tcp.hpp"

#include <caf/all.hpp>

#include <chrono>
#include <string>

namespace synod {

/// Timeouts for the three steps of connecting: TCP, the TLS handshake, and receiving the handle of the other node actor.
constexpr std::chrono::milliseconds connect_limit{1000};
constexpr std::chrono::milliseconds handshake_limit{3000};
constexpr std::chrono::milliseconds node_actor_limit{3000};

/// Connects to one peer and replies with the peer's node actor. Each connector has its own thread, so a slow peer delays no
/// other. A repeated request reuses an open link to the same address. The link stays open when the connector stops.
///
/// Errors: caf::sec::invalid_argument with the reason if the handshake is refused, otherwise caf::sec::cannot_connect_to_node.
using connector_actor =
  caf::typed_actor<caf::replies_to<caf::connect_atom, std::string, uint16_t>::with<caf::strong_actor_ptr>>; // host, port

/// `name`: the name of this node; empty for a tool. `expected`: the name of the other node; empty: every node is accepted.
/// A caller that tries only once needs the patient `lookup`.
connector_actor spawn_connector(caf::actor_system& system, std::shared_ptr<const cluster_keys> keys, const std::string& name,
                                const std::string& expected = {}, name_lookup lookup = name_lookup::limited);

} // namespace synod
