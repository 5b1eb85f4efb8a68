// Keeps a client outside the cluster connected to the replicas.
#pragma once

#include "synod/actors/node/config/credentials.hpp"

#include <caf/all.hpp>
#include <spdlog/logger.h>

namespace synod {

struct replica_finder_options {
  cluster config;
  std::shared_ptr<credentials> secrets; ///< loaded, and polling
  std::string machine;                  ///< the state machine that the nodes must have; empty: any
  std::string types;                    ///< the text of the client's `layout`; empty: any
  caf::actor client;                    ///< receives a `peer` message for each replica that is reached or lost
  std::shared_ptr<spdlog::logger> log;
  std::chrono::nanoseconds timeout; ///< for the first replica
  std::function<void(const std::string& why)>
    give_up; ///< called when another cluster has replaced the one that was reached first
  /// Called once in the loop: without an error when the first replica is reached, or else after the timeout or when all nodes
  /// have refused. The actor keeps trying in any case. May be empty.
  std::function<void(const caf::error& problem)> on_outcome;
  /// Gets whether some replica answers, four times a second in the loop. May be empty.
  std::function<void(bool is_connected)> on_contact;
  /// Asked every five seconds in the loop, for secrets that have no file. May be empty.
  std::function<std::vector<std::string>()> present_secrets;
};

/// Spawns an actor that connects to each node with a replica, and reconnects after a loss. A node passes the client's messages on
/// to its replica. The actor also asks the nodes for their members, so that it finds nodes that the cluster file lacks.
/// While no replica answers, it reads the file again every five seconds, because all members may have changed.
///
/// Bound: one link and one thread for each replica of the cluster file and of the latest configuration, and for each seed.
caf::actor spawn_replica_finder(caf::actor_system& system, replica_finder_options options);

} // namespace synod
