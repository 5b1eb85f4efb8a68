// Whether a cluster can spare a node.
#pragma once

#include "synod/messages/message.hpp"
#include "synod/messages/node.capnp.h"

#include <optional>
#include <set>
#include <string>
#include <vector>

namespace synod {

/// Returns why the node `name` must not stop now, or `nullopt` if it may. `reached` has the status of every node that has just
/// answered, and may include that node.
///
/// A node may stop if a ready replica and a ready leader remain, and both reach a quorum of the remaining acceptors. An acceptor
/// counts if its node is ready and not about to stop, and its disk can take a vote. Each role with a port must also run on
/// another ready node. The answer describes one moment, so two callers may both get a yes.
///
/// The remaining nodes must also serve after their own restart, so one of their replicas needs a snapshot from which the log
/// continues. A node in a crash loop (`crash_count`) does not count, unless the node `name` is in one too.
///
/// A slow disk does not count if it takes more than three times as long as that of the node `name`. Nodes with equally slow
/// disks may therefore stop.
std::optional<std::string> why_not_stop(const std::string& name, const std::vector<message<schema::NodeStatus>>& reached);

/// Returns the roles that have ports, according to the programs of these nodes.
std::set<std::string> client_roles(const std::vector<message<schema::NodeStatus>>& reached);

} // namespace synod
