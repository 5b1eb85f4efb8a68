// Lets a node that starts with --join learn the configurations of a running cluster.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/messages/message.hpp"
#include "synod/messages/node.capnp.h"

#include <caf/all.hpp>

namespace synod {

/// The state that a joining node takes from a member's hello.
struct join_info {
  configurations all;
  std::string origin; ///< see `cluster::origin`
};

/// Asks the other nodes of the cluster file in turn until one answers. Calls `on_failure` after each failed attempt. Returns an
/// error if the cluster does not match the file, or has already used this node's name or id. Blocks without a time limit.
caf::expected<join_info>
fetch_join_info(const cluster& file, const std::string& self,
                const std::function<void(const node_description& member, const std::string& why)>& on_failure);

/// Fetches the hello of the node at `where` without becoming its peer. Blocks.
caf::expected<message<schema::Hello>> request_hello(caf::scoped_actor& asker, const cluster& file, const endpoint& where);

} // namespace synod
