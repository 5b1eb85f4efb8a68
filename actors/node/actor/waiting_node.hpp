// The actor that represents a node until its roles may start.
#pragma once

#include "synod/actors/node/actor/node_manager.hpp"
#include "synod/actors/node/links/admission.hpp"
#include "synod/actors/role/environment.hpp"

namespace synod {

/// The problem of a waiting node that a member of its cluster dials. Such a node must not bootstrap.
constexpr const char* known_to_cluster_code = "known-to-cluster";

/// The running members of a cluster dial a node at the latest after this time. A member that usually waits for that node's dial
/// starts its own after `absence_warning_delay`, in its next tick.
constexpr std::chrono::seconds max_dial_delay = absence_warning_delay + std::chrono::seconds{2};

struct waiting_options {
  admission rule;
  link_table::transport links;
  environment_ptr host;
  service_hooks service;
  std::function<void(const initial_cluster&)> on_found; ///< called at most once; the caller then stops the actor
  /// Set if the directory is unusable only because of failed reads. Repeats them, and returns their error. Blocks.
  std::function<caf::error()> reread{};
};

/// For how long reads must fail before they count as a bad block, and not as an outage.
constexpr std::chrono::seconds max_read_outage{60};

/// Spawns an actor that polls the peers of `rule`, all at once, with pauses of up to half a second. In place of the node actor,
/// it reports the awaited nodes to peers, synod-ctl and the HTTP port.
///
/// Once `reread` succeeds, the actor stops the process, so that the next start uses the directory. Until `max_read_outage` has
/// passed, it does not give up such a directory, even if a majority serves.
caf::actor spawn_waiting_node(waiting_options options);

} // namespace synod
