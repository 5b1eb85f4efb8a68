// Lets a node that starts with --join learn the configurations of a running cluster.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/messages/message.hpp"
#include "synod/messages/node.capnp.h"

#include <caf/all.hpp>

namespace synod {

/// Asks the other nodes of the cluster file in turn until one answers, and returns its hello. Calls `on_failure` after each
/// failed attempt. Returns an error if the file names no other node. Blocks without a time limit.
caf::expected<message<schema::Hello>>
wait_for_hello(const cluster& file, const std::string& self,
               const std::function<void(const node_description& member, const std::string& why)>& on_failure);

/// Fetches the hello of the node at `where` without becoming its peer. Blocks.
caf::expected<message<schema::Hello>> request_hello(caf::scoped_actor& asker, const cluster& file, const endpoint& where);

} // namespace synod
