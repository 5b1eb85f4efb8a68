// The main functions of synod-node and synod-dev, also for programs with their own roles or state machines.
#pragma once

#include "synod/actors/role/registry.hpp"

namespace synod {

/// Runs one node with the roles and state machines of `known`, as the command line specifies, until SIGTERM, SIGINT or SIGHUP.
/// Returns an exit status after --help or bad arguments. Once the node is starting, exits the process instead of returning.
int run_node(const registry& known, int argc, char** argv);

/// Like `run_node`, but runs all nodes of a cluster in this process, with the options of synod-dev.
int run_dev(const registry& known, int argc, char** argv);

} // namespace synod
